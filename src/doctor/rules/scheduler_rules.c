/* Rules about Slurm, Kubernetes and divvyd: each must know its GPUs, and no two may share one. */
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/parse/shell_quote.h"
#include "base/strv.h"
#include "core/messages/markers.h"
#include "doctor/rules/rules.h"
#include "core/gpu/health_cause.h"
#include "core/messages/health.h"

/* True if all GPUs are healthy and visible to the caller, so that counts can be compared. */
static bool all_seen(const struct facts *f)
{
    bool seen = f->driver_queried && !f->driver_code && f->contained == FACT_NO && f->inv.gpu_count;
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct gpu *c = &f->inv.gpus[i].gpu;
        seen = seen && c->health == GPU_OK && (!c->mig_now || (c->known & KNOWN_SLICES));
    }
    return seen && (f->root || f->daemon != FACT_YES);
}

/* ---- Slurm ---- */

static void slurm_device(const struct facts *f, struct findings *ret)
{
    if (!f->slurm.known || !f->slurm.missing || f->contained != FACT_NO)
        return;
    struct finding *x =
        finding_add(ret, "slurmd does not start: gres.conf names %s, which does not exist",
                    f->slurm.missing[0]);
    finding_why(x, "A GPU is missing, the slices have changed, or the driver is not loaded.");
    finding_next(x, "ls -l /dev/nvidia*");
    finding_next(x, "sudo slurmd -G");
}

/* Unknown if Slurm has no GPUs on this node, or detects GPUs that the caller may not see. */
static struct slurm_gpu_count slurm_count(const struct facts *f)
{
    if (!f->slurm.gpus.configured || (f->slurm.gpus.autodetect && !all_seen(f)))
        return (struct slurm_gpu_count){ .match = SLURM_GPUS_UNKNOWN };
    return slurm_compare_gpus(&f->slurm.gpus, &f->inv);
}

static void slurm_too_many(const struct facts *f, struct findings *ret)
{
    struct slurm_gpu_count count = slurm_count(f);
    if (count.match != SLURM_GPUS_TOO_MANY)
        return;
    struct finding *x = finding_add(ret,
                                    "Slurm drains this node: slurm.conf specifies %" PRIu64
                                    " GPUs, but slurmd finds %" PRIu64,
                                    f->slurm.gpus.configured, count.found);
    finding_why(x,
                "It reports 'gres/gpu count reported lower than configured'. Slices are lost in a "
                "reboot; re-create them, or correct the node's Gres=. To see what slurmd finds:");
    finding_next(x, "sudo slurmd -G");
}

static void slurm_too_few(const struct facts *f, struct findings *ret)
{
    struct slurm_gpu_count count = slurm_count(f);
    if (count.match != SLURM_GPUS_TOO_FEW || f->daemon == FACT_YES)
        return;
    struct finding *x = finding_add(ret, "Slurm uses only %" PRIu64 " of %" PRIu64 " GPUs",
                                    f->slurm.gpus.configured, count.found);
    finding_why(x, "The node's Gres= in slurm.conf limits it.");
    finding_next(x, "scontrol show node $(hostname -s) | grep -i gres");
}

/* ---- Kubernetes ---- */

static bool is_gpu_or_slice(const struct facts *f, const char *uuid)
{
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct gpu *c = &f->inv.gpus[i].gpu;
        if (strcmp(c->uuid, uuid) == 0)
            return true;
        for (size_t k = 0; k < c->slice_count; k++)
            if (strcmp(c->slices[k].uuid, uuid) == 0)
                return true;
    }
    return false;
}

static void restart_plugin(struct finding *x)
{
    finding_why(x,
                "Delete the device plugin's pod on this node; its replacement rescans the GPUs:");
    finding_next(x, "kubectl get pods -A -o wide | grep device-plugin");
}

static void kubelet_gone(const struct facts *f, struct findings *ret)
{
    if (!f->kubelet.known || !all_seen(f))
        return;
    for (size_t i = 0; f->kubelet.devices && f->kubelet.devices[i]; i++) {
        const char *uuid = f->kubelet.devices[i];
        if (is_gpu_or_slice(f, uuid))
            continue;
        struct finding *x = finding_add(ret, "Kubernetes offers %s, which no longer exists", uuid);
        finding_why(x, "Pods that get it do not start.");
        restart_plugin(x);
        return;
    }
}

/* With the MIG strategy "none", the whole GPU is registered instead of its slices. */
static bool is_registered(const struct facts *f, size_t i)
{
    const struct gpu *c = &f->inv.gpus[i].gpu;
    bool all = c->mig_now;
    for (size_t k = 0; k < c->slice_count; k++)
        all = all && (!c->slices[k].uuid[0] || strv_has(f->kubelet.devices, c->slices[k].uuid));
    return all || strv_has(f->kubelet.devices, c->uuid);
}

static bool is_left_out(const struct facts *f, size_t i)
{
    return !is_registered(f, i) && !facts_is_managed(f, &f->inv.gpus[i].gpu);
}

static void kubelet_misses(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!f->kubelet.known || !f->kubelet.devices || !all_seen(f) ||
        !gpu_selection_find(f, is_left_out, &s))
        return;
    struct finding *x = finding_add(ret, "Kubernetes does not offer %s", s.names.buf);
    finding_why(
        x,
        "The device plugin considers %s unhealthy, or has not rescanned since the slices changed.",
        ONE_OR_MORE(s.count, "it", "them"));
    restart_plugin(x);
}

/* ---- Divvy ---- */

static void daemon_down(const struct facts *f, struct findings *ret)
{
    if (f->daemon == FACT_NO && f->personal) {
        struct finding *own = finding_add(ret, "your personal queue is not running");
        finding_why(own, "Pending jobs wait for it. It does not start by itself after a reboot.");
        finding_next(own, "divvy start");
    }
    if (f->daemon != FACT_NO || f->configured != FACT_YES)
        return;
    struct finding *x = finding_add(ret, "divvyd is not running");
    finding_why(x, "Running jobs continue, and new ones do not start. If its log reports a damaged "
                   "database, sudo divvy backup restore brings back the newest copy.");
    finding_next(x, "sudo systemctl start divvyd");
    finding_next(x, "journalctl -u divvyd -n 20");
}

static void daemon_of_other_version(const struct facts *f, struct findings *ret)
{
    if (!f->other_version)
        return;
    struct finding *x = finding_add(ret, "divvyd is version %.20s and this command " DIVVY_VERSION,
                                    f->other_version);
    finding_why(x, "Commands can fail until both are the same. If this command is the older one, "
                   "correct your PATH. Otherwise restart divvyd; running jobs continue.");
    if (f->personal)
        finding_next(x, "divvy start");
    else
        finding_next(x, "sudo systemctl restart divvyd");
}

static void config_changed(const struct facts *f, struct findings *ret)
{
    if (!f->config_warning)
        return;
    struct finding *x = finding_add(ret, "divvy.yaml differs from the configuration in force");
    finding_why(x, "divvyd says: %s.", f->config_warning);
    finding_next(x, "sudo divvyd --check");
    finding_next(x, "sudo divvy reload");
}

static void shim_unavailable(const struct facts *f, struct findings *ret)
{
    if (!f->shim_warning)
        return;
    struct finding *x = finding_add(ret, "the CUDA shim cannot be used");
    finding_why(x, "divvyd says: %s.", f->shim_warning);
    finding_next(x, "sudo divvy verify --all");
}

/* Each warning is "PROBLEM; run: COMMAND". */
static void departed_owner(const struct facts *f, struct findings *ret)
{
    for (char **w = f->departed; w && *w; w++) {
        const char *command = strstr(*w, MARKER_COMMAND);
        struct finding *x = finding_add(ret, "%.*s", command ? (int)(command - *w) : INT_MAX, *w);
        finding_why(x, "Services and bookings need their owner's rights for as long as they exist. "
                       "It resumes once these are back. Remove it only if they are gone for good.");
        finding_next(x, "%s", command ? command + strlen(MARKER_COMMAND) : "divvy status");
    }
}

#define FAILED_STARTS_SHOWN 5

static void start_failed(const struct facts *f, struct findings *ret)
{
    size_t users = strv_count(f->failed_starts);
    if (!users)
        return;
    struct finding *x = finding_add(ret, "jobs are waiting because they could not start");
    for (size_t i = 0; i < users && i < FAILED_STARTS_SHOWN; i++)
        finding_why(x, "%s%s.", i ? "And " : "divvyd says: ", f->failed_starts[i]);
    if (users > FAILED_STARTS_SHOWN)
        finding_why(x, "divvy status lists all %zu users.", users);
    finding_why(x, "They are tried again for a day, and start by themselves once that is fixed.");
    finding_next(x, "divvy queue");
}

static void disk_full(const struct facts *f, struct findings *ret)
{
    if (!f->disk_shortage)
        return;
    struct finding *x = finding_add(ret, "%s", f->disk_shortage);
    finding_why(x, "While it is full, jobs cannot be submitted or started. Free some space, and "
                   "cancel any job whose output is filling it.");
    finding_next(x, "df -h --output=target,avail,iavail");
}

static void daemon_warns(const struct facts *f, struct findings *ret)
{
    for (char **text = f->daemon_faults; text && *text; text++) {
        struct finding *x = finding_add(ret, "divvyd reports a failure");
        finding_why(x, "It says: %s.", *text);
        finding_next(x, "divvy status");
    }
}

static void daemon_without_driver(const struct facts *f, struct findings *ret)
{
    if (f->in_maintenance)
        return;
    if (!f->daemon_error || !f->driver_queried || f->driver_code)
        return; /* a driver rule reports the cause */
    struct finding *x = finding_add(ret, "the driver works, but divvyd cannot reach it");
    finding_why(x, "divvyd says: %s.", f->daemon_error);
    finding_next(x, "sudo systemctl restart divvyd");
}

#define CRASH_DAYS 7 /* for which a crash is reported */

/* Counts the recent crashes of the same process and signal as crash `i`, from index `from` on. */
static size_t count_crashes(const struct facts *f, size_t i, size_t from)
{
    size_t count = 0;
    for (const struct crash *c = f->crashes + from; c < f->crashes + f->crash_count; c++)
        count += f->now_wall_us - c->wall_us < CRASH_DAYS * CLOCK_DAY &&
                 text_same(c->process, f->crashes[i].process) &&
                 text_same(c->signal, f->crashes[i].signal);
    return count;
}

static void crashed(const struct facts *f, struct findings *ret)
{
    for (size_t i = f->crash_count; i-- > 0;) {
        const struct crash *c = &f->crashes[i];
        size_t count = count_crashes(f, i, 0);
        if (!count || count_crashes(f, i, i + 1))
            continue; /* it is old, or a later crash stands for it */
        char when[32] = "";
        struct tm tm;
        if (gmtime_r(&(time_t){ c->wall_us / CLOCK_SECOND }, &tm))
            (void)strftime(when, sizeof when, "%F %T UTC", &tm); /* fits */
        struct finding *x = finding_add(ret, "%s crashed with %s", c->process, c->signal);
        if (count == 1)
            finding_why(x, "This happened at %s.", when);
        else
            finding_why(x, "This happened %zu times in %d days, last at %s.", count, CRASH_DAYS,
                        when);
        finding_why(x, "It is a bug in Divvy or in a library that it loads, such as the driver's. "
                       "Report it with the support bundle and any core dump, then clear the list:");
        finding_next(x, "sudo divvy doctor --bundle snapshot.tar");
        finding_next(x, "sudo coredumpctl list 'divvy*'");
        AUTO(text) struct text file = TEXT_INIT;
        shell_quote_arg(&file, f->crash_log);
        finding_next(x, "sudo rm %s", file.buf);
    }
}

/* True if the GPU's fault has its own finding. */
static bool has_own_finding(const struct inventory_gpu *c)
{
    return !health_accepts_jobs(c->health.state) && c->health.cause != FAULT_MANUAL &&
           !health_cause_is_cuda(&c->part);
}

/* Why the GPU fails the CUDA check, or NULL. */
static const char *cuda_failure(const struct inventory_gpu *c)
{
    if (c->quarantined && text_starts(c->quarantine, CUDA_START_FAILURE))
        return c->quarantine;
    return !c->quarantined && health_cause_is_cuda(&c->part) ? c->health_reason : NULL;
}

/* GPUs with the same failure share a finding. */
static void cuda_does_not_start(const struct facts *f, struct findings *ret)
{
    for (size_t i = 0; i < f->managed.gpu_count; i++) {
        const struct inventory_gpu *c = &f->managed.gpus[i];
        AUTO(text) struct text gpus = TEXT_INIT;
        for (size_t k = 0; cuda_failure(c) && k < f->managed.gpu_count; k++) {
            const char *failure = cuda_failure(&f->managed.gpus[k]);
            if (!failure || !text_same(failure, cuda_failure(c)))
                continue;
            if (k < i)
                break;
            text_addf(&gpus, "%sgpu%u", gpus.len ? ", " : "", f->managed.gpus[k].gpu.ordinal);
        }
        if (!gpus.len)
            continue;
        struct finding *x = finding_add(ret, CUDA_START_FAILURE " on %s", gpus.buf);
        finding_why(x, "%s.", cuda_failure(c));
        if (c->quarantined)
            finding_why(x, "Jobs wait, and start by themselves once divvyd's check passes.");
        finding_next(x, "divvy health");
    }
}

static void quarantined(const struct facts *f, struct findings *ret)
{
    for (size_t i = 0; i < f->managed.gpu_count; i++) {
        const struct inventory_gpu *c = &f->managed.gpus[i];
        if (!c->quarantined || has_own_finding(c) || cuda_failure(c))
            continue;
        struct finding *x = finding_add(ret, "gpu%u takes no jobs", c->gpu.ordinal);
        finding_why(x, "%s. When that is fixed:", c->quarantine);
        if (c->pool == POOL_VGPU)
            finding_next(x, "divvy health clear gpu%u", c->gpu.ordinal);
        else
            finding_next(x, "divvy pool gpu%u queue", c->gpu.ordinal);
    }
}

/* The same GPU as the driver shows it to the caller, or NULL. */
static const struct gpu *seen_by_caller(const struct facts *f, const struct gpu *managed)
{
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct gpu *c = &f->inv.gpus[i].gpu;
        if (c->ordinal == managed->ordinal && c->health != GPU_HIDDEN)
            return c;
    }
    return NULL;
}

#define XID_FALLEN_OFF_BUS 79

/* True if another rule reports this fault, from what the driver tells the caller. */
static bool has_other_rule(const struct facts *f, const struct gpu *gpu, const struct health *h)
{
    const struct gpu *seen = seen_by_caller(f, gpu);
    switch (h->cause) {
    case FAULT_XID:
        return h->number == XID_FALLEN_OFF_BUS && seen && seen->health == GPU_LOST;
    case FAULT_SXID:
    case FAULT_FABRIC:
    case FAULT_RETIRE_PENDING:
        return false;
    case FAULT_NONE:   /* the CUDA check */
    case FAULT_MANUAL: /* a quarantine */
    case FAULT_UNREPORTED:
        return true;
    case FAULT_GONE:
    case FAULT_UNRESPONSIVE:
        if (f->driver_code || f->daemon_error)
            return true;
        return seen ? seen->health != GPU_OK : facts_is_unbound(f, gpu->bus_id);
    default:
        return seen != NULL;
    }
}

static void add_missing_advice(struct finding *x, const struct gpu *gpu)
{
    finding_why(x, "Check that the PCI bus has it. If not, check its power and slot, and "
                   "power-cycle the machine. If it was removed on purpose, make Divvy forget it.");
    finding_next(x, "lspci -D -d 10de:");
    finding_next(x, "divvy pool gpu%u off", gpu->ordinal);
}

/* Reports a fault that divvyd has recorded, unless the GPU's own report of it has a rule. */
static void add_fault(const struct facts *f, const struct gpu *gpu, const char *where,
                      const struct health *h, struct findings *ret)
{
    AUTO(text) struct text t = TEXT_INIT;
    auto_free char *name = text_fmt("gpu%u", gpu->ordinal);
    if (h->state < HEALTH_SUSPECT || has_other_rule(f, gpu, h))
        return;
    format_health(&t, h);
    struct finding *x =
        finding_add(ret, "%s %s", where ? where : name,
                    health_accepts_jobs(h->state) ? "had a fault that should be investigated"
                                                  : "takes no jobs after a fault");
    finding_why(x, "What happened: %s.", t.buf);
    if (h->cause == FAULT_GONE)
        add_missing_advice(x, gpu);
    else if (health_cleared_by(h) == CLEARED_BY_RESET)
        finding_next_reset(f, x, name, gpu->uuid);
    else if (health_cleared_by(h) == CLEARED_BY_REBOOT)
        finding_next(x, "sudo reboot");
    else if (h->cause == FAULT_FABRIC)
        finding_next(x, "divvy health");
    else
        finding_next(x, "divvy health clear gpu%u", gpu->ordinal);
}

/* As in `divvy health`, a slice is listed only if its state differs from its GPU's. */
static void unhealthy(const struct facts *f, struct findings *ret)
{
    for (size_t i = 0; i < f->managed.gpu_count; i++) {
        const struct inventory_gpu *c = &f->managed.gpus[i];
        add_fault(f, &c->gpu, NULL, &c->health, ret);
        for (size_t k = 0; c->slices && k < c->gpu.slice_count; k++) {
            AUTO(text) struct text where = TEXT_INIT;
            if (c->slices[k].health.state == c->health.state)
                continue;
            inventory_add_address(&where, c, k + 1);
            add_fault(f, &c->gpu, where.buf, &c->slices[k].health, ret);
        }
    }
}

static void no_pool(const struct facts *f, struct findings *ret)
{
    if (!f->jobs_wait || !f->managed.gpu_count)
        return;
    for (size_t i = 0; i < f->managed.gpu_count; i++)
        if (f->managed.gpus[i].pool == POOL_QUEUE)
            return;
    struct finding *x = finding_add(ret, "jobs are waiting, but no GPU is in pool queue");
    finding_why(x, "A new GPU stays in pool off until an operator assigns it to a scheduler.");
    for (size_t i = 0; i < f->managed.gpu_count; i++)
        if (f->managed.gpus[i].pool == POOL_OFF) {
            finding_next(x, "divvy pool gpu%u queue", f->managed.gpus[i].gpu.ordinal);
            return;
        }
    finding_next(x, "divvy gpus");
}

static bool slurm_has(const struct facts *f, const struct gpu *c)
{
    auto_free char *file = text_fmt("/dev/nvidia%u", c->minor);
    return f->slurm.gpus.configured && (f->slurm.gpus.autodetect || strv_has(f->slurm.files, file));
}

static void two_schedulers(const struct facts *f, struct findings *ret)
{
    for (size_t i = 0; i < f->managed.gpu_count; i++) {
        const struct inventory_gpu *c = &f->managed.gpus[i];
        bool slurm = slurm_has(f, &c->gpu);
        if (c->pool != POOL_QUEUE || !(slurm || strv_has(f->kubelet.devices, c->gpu.uuid)))
            continue;
        const char *other = slurm ? "Slurm" : "Kubernetes";
        struct finding *x =
            finding_add(ret, "Divvy and %s both allocate gpu%u", other, c->gpu.ordinal);
        finding_why(x,
                    "Neither knows the other's jobs, so two jobs can get the same GPU. Assign it "
                    "to %s, or remove it from that scheduler's configuration:",
                    other);
        finding_next(x, "divvy pool gpu%u %s", c->gpu.ordinal, slurm ? "slurm" : "kubernetes");
    }
}

const struct rule scheduler_rules[] = {
    { "slurm-device", SEVERITY_TROUBLE, slurm_device },
    { "slurm-too-many", SEVERITY_TROUBLE, slurm_too_many },
    { "slurm-too-few", SEVERITY_NOTE, slurm_too_few },
    { "kubelet-gone", SEVERITY_TROUBLE, kubelet_gone },
    { "kubelet-misses", SEVERITY_TROUBLE, kubelet_misses },
    { "two-schedulers", SEVERITY_TROUBLE, two_schedulers },
    { "disk-full", SEVERITY_TROUBLE, disk_full },
    { "divvyd-down", SEVERITY_TROUBLE, daemon_down },
    { "divvyd-without-driver", SEVERITY_TROUBLE, daemon_without_driver },
    { "divvyd-other-version", SEVERITY_TROUBLE, daemon_of_other_version },
    { "crashed", SEVERITY_TROUBLE, crashed },
    { "config-changed", SEVERITY_TROUBLE, config_changed },
    { "shim-unavailable", SEVERITY_TROUBLE, shim_unavailable },
    { "departed-owner", SEVERITY_TROUBLE, departed_owner },
    { "start-failed", SEVERITY_TROUBLE, start_failed },
    { "divvyd-warns", SEVERITY_ADVICE, daemon_warns },
    { "cuda-does-not-start", SEVERITY_TROUBLE, cuda_does_not_start },
    { "quarantined", SEVERITY_TROUBLE, quarantined },
    { "unhealthy", SEVERITY_TROUBLE, unhealthy },
    { "no-pool", SEVERITY_TROUBLE, no_pool },
    { NULL },
};
