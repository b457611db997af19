/* Rules about individual GPUs: lost, inaccessible, faulty, throttled or blocked. */
#include <inttypes.h>
#include <string.h>

#include "base/macros.h"
#include "core/sharing/outside_use.h"
#include "base/cleanup.h"
#include "doctor/rules/rules.h"
#include "core/messages/health.h"

#define LOG "sudo dmesg | grep -iE 'nvrm|xid' | tail"
#define COMPUTE_PROHIBITED 2u
#define COMPUTE_EXCLUSIVE 3u
/* NVML's clocks event reasons. */
#define SLOW_HEAT (0x20u | 0x40u)
#define SLOW_BRAKE 0x80u

static const struct gpu *gpu_at(const struct facts *f, size_t i)
{
    return &f->inv.gpus[i].gpu;
}

static bool is_lost(const struct facts *f, size_t i)
{
    return gpu_at(f, i)->health == GPU_LOST;
}

static void gpu_lost(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, is_lost, &s))
        return;
    struct finding *x = finding_add(ret, "%s %s fallen off the bus", s.names.buf,
                                    ONE_OR_MORE(s.count, "has", "have"));
    finding_why(x, "The driver has lost the connection (Xid 79); check cooling, power and the "
                   "slot. nvidia-smi then hides the healthy GPUs too. If a reboot does not bring "
                   "it back, power-cycle the machine.");
    finding_next(x, LOG);
    finding_next_reboot(f, x);
}

static bool is_unresponsive(const struct facts *f, size_t i)
{
    return gpu_at(f, i)->health == GPU_UNRESPONSIVE && !gpu_at(f, i)->switch_since_boot_us;
}

static void gpu_switching(const struct facts *f, struct findings *ret)
{
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct gpu *c = gpu_at(f, i);
        if (!c->switch_since_boot_us)
            continue;
        struct finding *x =
            finding_add(ret, "a MIG mode change or reset of gpu%u has not ended", c->ordinal);
        finding_why(x,
                    "That normally takes seconds. Here, %s. If it hangs, close the "
                    "programs that have the GPU open, and reboot if that does not help.",
                    c->health_detail);
        finding_next(x, LOG);
    }
}

static void gpu_hangs(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, is_unresponsive, &s))
        return;
    struct finding *x = finding_add(ret, "the driver does not respond for %s", s.names.buf);
    finding_why(x, "Programs that query all GPUs, such as nvidia-smi, may also hang.");
    if (!facts_is_running(f, "nvidia-persiste")) {
        finding_why(x, "Without persistence mode a healthy GPU can be slow to start.");
        finding_next(x, "sudo systemctl start nvidia-persistenced");
    }
    finding_next(x, LOG);
    finding_next(x, "sudo reboot");
}

static bool needs_reset(const struct facts *f, size_t i)
{
    return gpu_at(f, i)->health == GPU_RESET_REQUIRED;
}

static void reset_required(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, needs_reset, &s))
        return;
    struct finding *x = finding_add(ret, "%s %s to be reset before anything else works",
                                    s.names.buf, ONE_OR_MORE(s.count, "has", "have"));
    finding_why(x, "The driver requires this after a fault. A reset terminates no program: it is "
                   "refused while one is running.");
    finding_next_reset(f, x, s.words.buf, s.numbers.buf);
}

static bool is_hidden(const struct facts *f, size_t i)
{
    return gpu_at(f, i)->health == GPU_HIDDEN;
}

static void gpus_filtered(const struct facts *f, struct findings *ret)
{
    if (!f->filtered_gpus)
        return;
    struct finding *x = finding_add(ret, "only jobs can open %s", f->filtered_gpus);
    finding_why(x, "This server reserves these GPUs for its queue, so nvidia-smi and CUDA do not "
                   "see them in this session. Start your program with divvy run; divvy gpus and "
                   "divvy top show the GPUs.");
    finding_next(x, "divvy run --gpus 1 -- nvidia-smi -L");
}

/* A scheduler or container normally hides some GPUs. It is a problem only if all are hidden. */
static void gpus_closed(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, is_hidden, &s) || s.count != f->inv.gpu_count || f->session.in_job ||
        f->filtered_gpus)
        return;
    struct finding *x = finding_add(ret, "you may not open any GPU here");
    if (f->daemon == FACT_YES) {
        finding_why(x, "On this machine only jobs can open GPUs, each the ones allocated to it.");
        finding_next(x, "divvy run --gpus 1 -- nvidia-smi -L");
    } else {
        finding_why(x, "The permissions of /dev/nvidia0, or a device cgroup, block this session.");
        finding_next(x, "ls -l /dev/nvidia*");
    }
}

static bool has_pending_remap(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    return (c->known & KNOWN_REMAP) && c->indicators.remap_pending && !c->indicators.remap_failed;
}

static void rows_pending(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, has_pending_remap, &s))
        return;
    struct finding *x = finding_add(ret, "%s %s a reset to replace faulty memory", s.names.buf,
                                    ONE_OR_MORE(s.count, "needs", "need"));
    finding_why(
        x, "Until then a program that accesses the faulty row is terminated (Xid 63, 94 or 95).");
    finding_next_reset(f, x, s.words.buf, s.numbers.buf);
}

static bool has_failed_remap(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    return (c->known & KNOWN_REMAP) && c->indicators.remap_failed;
}

static void rows_failed(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, has_failed_remap, &s))
        return;
    struct finding *x = finding_add(ret, "the memory of %s is worn out", s.names.buf);
    finding_why(x, "There are no spare rows left to replace faulty ones (Xid 64). The GPU must be "
                   "replaced; the vendor will ask for this report.");
    finding_next(x, "sudo nvidia-bug-report.sh");
}

static bool needs_recovery(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    return (c->known & KNOWN_RECOVERY) && c->indicators.recovery != RECOVERY_NONE;
}

static void recovery(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    AUTO(text) struct text t = TEXT_INIT;
    if (!gpu_selection_find(f, needs_recovery, &s))
        return;
    uint32_t action = gpu_at(f, s.first)->indicators.recovery;
    format_fault(&t, FAULT_RECOVERY, action);
    struct finding *x = finding_add(ret, "%s %s not recovered from a fault: %s", s.names.buf,
                                    ONE_OR_MORE(s.count, "has", "have"), t.buf);
    finding_why(x, "The kernel log has the details.");
    finding_next(x, LOG);
    struct health h = { .cause = FAULT_RECOVERY, .number = action };
    if (action == RECOVERY_IMEX_DOMAIN)
        finding_next(x, "systemctl status nvidia-imex");
    else if (health_cleared_by(&h) == CLEARED_BY_REBOOT)
        finding_next_reboot(f, x);
    else
        finding_next_reset(f, x, s.words.buf, s.numbers.buf);
}

static bool is_outside_fabric(const struct facts *f, size_t i)
{
    enum gpu_fabric fabric = gpu_at(f, i)->indicators.fabric;
    return fabric == FABRIC_PENDING || fabric == FABRIC_FAILED;
}

static void fabric_not_ready(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, is_outside_fabric, &s))
        return;
    struct finding *x = finding_add(ret, "%s %s not joined the NVLink fabric", s.names.buf,
                                    ONE_OR_MORE(s.count, "has", "have"));
    finding_why(x,
                "Registration %s, so CUDA fails with 'system not yet initialized' (802). The "
                "fabric manager must run on the host and match the driver's version, %s.",
                gpu_at(f, s.first)->indicators.fabric == FABRIC_FAILED ? "failed"
                                                                       : "is in progress",
                f->inv.driver_version);
    finding_next(x, "systemctl status nvidia-fabricmanager");
    finding_next(x, "sudo systemctl enable --now nvidia-fabricmanager");
}

static bool has_pending_pages(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    return (c->known & KNOWN_RETIRED) && c->indicators.retire_pending;
}

static void pages_pending(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, has_pending_pages, &s))
        return;
    struct finding *x = finding_add(ret, "%s %s a reboot to retire faulty memory pages",
                                    s.names.buf, ONE_OR_MORE(s.count, "needs", "need"));
    finding_why(x, "Until then a program that uses one of these pages can fail.");
    finding_next(x, "nvidia-smi -q -d PAGE_RETIREMENT -i %s", s.numbers.buf);
    finding_next_reboot(f, x);
}

static bool has_errors(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    return (c->known & KNOWN_ECC) && c->indicators.ecc_uncorrected;
}

static void memory_errors(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, has_errors, &s))
        return;
    struct finding *x =
        finding_add(ret, "the memory of %s had errors that could not be corrected", s.names.buf);
    finding_why(x, "Each one terminated a program. An occasional error is normal; repeated errors "
                   "on one GPU mean that it is wearing out.");
    finding_next(x, "nvidia-smi -q -d ECC,ROW_REMAPPER -i %s", s.numbers.buf);
}

static bool is_hot(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    return (c->known & KNOWN_SLOWDOWN) && (c->indicators.slowdown & SLOW_HEAT);
}

static void too_hot(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, is_hot, &s))
        return;
    const struct gpu *c = gpu_at(f, s.first);
    struct finding *x =
        finding_add(ret, "%s %s slower than %s could be, because of heat", s.names.buf,
                    ONE_OR_MORE(s.count, "is", "are"), ONE_OR_MORE(s.count, "it", "they"));
    if (c->known & KNOWN_TEMPERATURE)
        finding_why(x, "gpu%u is at %u °C. Check the fans, filters and room cooling.", c->ordinal,
                    c->temperature_c);
    finding_next(x, "nvidia-smi -q -d TEMPERATURE,PERFORMANCE -i %s", s.numbers.buf);
}

static bool is_braked(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    return (c->known & KNOWN_SLOWDOWN) && (c->indicators.slowdown & SLOW_BRAKE);
}

static void power_brake(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, is_braked, &s))
        return;
    struct finding *x = finding_add(ret, "the machine's power supply slows %s down", s.names.buf);
    finding_why(x, "It signals that it cannot deliver more: a supply has failed, is unplugged, or "
                   "is too small.");
    finding_next(x, "nvidia-smi -q -d POWER,PERFORMANCE -i %s", s.numbers.buf);
}

static bool has_compute_mode(const struct facts *f, size_t i, uint32_t mode)
{
    const struct gpu *c = gpu_at(f, i);
    return (c->known & KNOWN_COMPUTE_MODE) && c->settings.compute_mode == mode;
}

static bool is_prohibited(const struct facts *f, size_t i)
{
    return has_compute_mode(f, i, COMPUTE_PROHIBITED);
}

static void compute_prohibited(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, is_prohibited, &s))
        return;
    struct finding *x = finding_add(ret, "CUDA programs are disabled on %s", s.names.buf);
    finding_why(x, "The compute mode is Prohibited. Programs fail with 'all CUDA-capable devices "
                   "are busy or unavailable'.");
    finding_next(x, "sudo nvidia-smi -i %s -c DEFAULT", s.numbers.buf);
}

static bool is_taken(const struct facts *f, size_t i)
{
    const struct gpu *c = gpu_at(f, i);
    return has_compute_mode(f, i, COMPUTE_EXCLUSIVE) && c->process_count;
}

/* Schedulers and MPS set that mode on purpose. */
static void compute_exclusive(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!f->programs_known || facts_is_running(f, "slurmd") || facts_is_running(f, "kubelet") ||
        facts_is_running(f, "nvidia-cuda-mps") || f->daemon == FACT_YES ||
        !gpu_selection_find(f, is_taken, &s))
        return;
    const struct gpu_process *p = &gpu_at(f, s.first)->processes[0];
    struct finding *x =
        finding_add(ret, "%s %s one process at a time, and %s one", s.names.buf,
                    ONE_OR_MORE(s.count, "takes", "take"), ONE_OR_MORE(s.count, "has", "have"));
    finding_why(x,
                "It is pid %d %s. The compute mode is Exclusive_Process, so the next program "
                "gets 'all CUDA-capable devices are busy or unavailable'.",
                (int)p->pid, p->name);
    finding_next(x, "sudo nvidia-smi -i %s -c DEFAULT", s.numbers.buf);
}

#define SUSPECTS_MAX 8u

/* The memory in use for which the driver lists no process, if that keeps jobs away; or 0. */
static uint64_t unlisted_bytes(const struct gpu *c)
{
    uint64_t most = 0;
    if (c->health != GPU_OK || !gpu_memory_attributable(c))
        return 0;
    for (size_t i = 0; i < c->slice_count; i++)
        most = MAX_OF(most, outside_slice_unlisted_bytes(c, &c->slices[i]));
    if (c->mig_now)
        return most;
    uint64_t rest = outside_gpu_used_bytes(c);
    for (size_t i = 0; i < c->process_count; i++) {
        if (!c->processes[i].graphics)
            return 0; /* it may have managed memory, which is not listed */
        rest -= MIN_OF(rest, c->processes[i].mem_bytes);
    }
    return outside_is_large(rest, 0) ? rest : 0;
}

static bool is_listed(const struct gpu *c, pid_t pid)
{
    for (size_t i = 0; i < c->process_count; i++)
        if (c->processes[i].pid == pid)
            return true;
    return false;
}

/* Services and displays have every GPU open, and hold no such memory. */
static void list_suspects(const struct facts *f, size_t i, struct text *ret)
{
    size_t count = 0;
    for (size_t n = 0; f->clients && n < f->clients[i].count; n++) {
        const struct gpu_client *k = &f->clients[i].list[n];
        bool is_known = k->kind == GPU_CLIENT_SERVICE || k->kind == GPU_CLIENT_DISPLAY;
        if (!is_known && !is_listed(gpu_at(f, i), k->pid) && ++count <= SUSPECTS_MAX)
            text_addf(ret, "%spid %d %s", ret->len ? ", " : "", (int)k->pid, k->name);
    }
    if (count > SUSPECTS_MAX)
        text_addf(ret, " and %zu more", count - SUSPECTS_MAX);
}

static bool sees_all_processes(const struct facts *f, size_t i)
{
    return f->root && f->contained == FACT_NO && f->clients && f->clients[i].seen;
}

static void add_memory_leak(const struct facts *f, size_t i, struct findings *ret)
{
    AUTO(text) struct text used = TEXT_INIT, suspects = TEXT_INIT;
    uint32_t ordinal = gpu_at(f, i)->ordinal;
    text_add_size(&used, unlisted_bytes(gpu_at(f, i)));
    list_suspects(f, i, &suspects);
    struct finding *x =
        finding_add(ret, "memory of gpu%u is in use, but no process owns it", ordinal);
    finding_why(x, "%s are left over from a program that was killed.", used.buf);
    if (suspects.len) {
        finding_why(x, "Its workers may have survived it. gpu%u is open in %s.", ordinal,
                    suspects.buf);
        finding_why(x, "The memory is freed when its holders end.");
    } else if (sees_all_processes(f, i)) {
        auto_free char *word = text_fmt("gpu%u", ordinal), *number = text_fmt("%u", ordinal);
        finding_why(x, "No program has the GPU open. A reset frees them.");
        finding_next_reset(f, x, word, number);
        return;
    }
    finding_next(x, "sudo fuser -v /dev/nvidia%u", gpu_at(f, i)->minor);
}

static void memory_leak(const struct facts *f, struct findings *ret)
{
    for (size_t i = 0; i < f->inv.gpu_count; i++)
        if (unlisted_bytes(gpu_at(f, i)))
            add_memory_leak(f, i, ret);
}

static void memory_is_ram(const struct facts *f, struct findings *ret)
{
    AUTO(text) struct text size = TEXT_INIT;
    if (!f->gpu_ram_bytes)
        return;
    text_add_size(&size, f->gpu_ram_bytes);
    struct finding *x = finding_add(ret, "Linux uses %s of GPU memory as RAM", size.buf);
    finding_why(x, "Divvy does not offer it for --mem, but the page cache and other jobs' memory "
                   "can spill into a job's GPU. In CDMM mode (driver 580 or later) the driver "
                   "manages it instead; system allocations then do not migrate to the GPU. To "
                   "use it, run this and reboot:");
    finding_next(x, "echo options nvidia NVreg_CoherentGPUMemoryMode=driver | "
                    "sudo tee /etc/modprobe.d/nvidia-cdmm.conf");
}

const struct rule gpu_rules[] = {
    { "cards-closed", SEVERITY_BROKEN, gpus_closed },
    { "fabric-not-ready", SEVERITY_BROKEN, fabric_not_ready },
    { "card-lost", SEVERITY_TROUBLE, gpu_lost },
    { "card-switching", SEVERITY_TROUBLE, gpu_switching },
    { "card-hangs", SEVERITY_TROUBLE, gpu_hangs },
    { "reset-required", SEVERITY_TROUBLE, reset_required },
    { "rows-failed", SEVERITY_TROUBLE, rows_failed },
    { "rows-pending", SEVERITY_TROUBLE, rows_pending },
    { "pages-pending", SEVERITY_TROUBLE, pages_pending },
    { "compute-prohibited", SEVERITY_TROUBLE, compute_prohibited },
    { "memory-leak", SEVERITY_TROUBLE, memory_leak },
    { "recovery", SEVERITY_TROUBLE, recovery },
    { "power-brake", SEVERITY_TROUBLE, power_brake },
    { "gpus-for-jobs", SEVERITY_NOTE, gpus_filtered },
    { "memory-errors", SEVERITY_NOTE, memory_errors },
    { "gpu-memory-is-ram", SEVERITY_ADVICE, memory_is_ram },
    { "too-hot", SEVERITY_NOTE, too_hot },
    { "compute-exclusive", SEVERITY_NOTE, compute_exclusive },
    { NULL },
};
