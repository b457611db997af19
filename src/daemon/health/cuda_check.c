/* Decides when CUDA is checked on a GPU, runs the check, and makes jobs wait for its result. */
#include "daemon/health/cuda_check.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/log.h"
#include "base/macros.h"
#include "base/strv.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "daemon/attempts/attempts.h"
#include "daemon/attempts/gpu_faults.h"
#include "daemon/attempts/systemd_units.h"
#include "daemon/children/children.h"
#include "daemon/health/internal.h"
#include "daemon/health/pause_checks.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/stop.h"
#include "host/driver/create_device_nodes.h"

#define LIMIT_US (30 * CLOCK_SECOND)
#define RECHECK_US CLOCK_MINUTE              /* of an error that does not close the GPU */
#define PAUSE_WAIT_US (15 * CLOCK_SECOND)    /* of jobs, for a check that also tries a pause */
#define PAUSE_ROOM_BYTES (UINT64_C(2) << 30) /* for that one's probe */
#define OUTPUT_BYTES 1024
#define END_WAIT_MS 2000
/* A unit of systemd itself. It loads the module, which divvyd's own unit may not. */
#define UVM_UNIT "modprobe@nvidia-uvm.service"

/* A whole GPU, or one of its slices. */
struct target {
    char uuid[GPU_UUID_SIZE];
    uint32_t minor, gi, ci;
    bool context; /* the check creates one */
    bool pause;   /* it tries one */
};

/* ---- one check ---- */

static void set_unknown(struct cuda_check *k, const char *why)
{
    if (k->found.cause)
        gpus_changed(k->daemon);
    k->found = (struct cuda_diagnosis){ .result = CUDA_START_UNKNOWN };
    k->failures = 0;
    k->wait_until_boot_us = 0;
    k->library[0] = '\0';
    text_fit(k->text, sizeof k->text, why);
}

static void announce(const struct gpu_record *m, struct cuda_check *k)
{
    struct allocation part = allocation_of_gpu(&m->last);
    const struct health_record *p = health_record_of(k->daemon, m->row.uuid);
    enum health_state state = cuda_check_state(k);
    struct reason_clause cause = reason_named(REASON_FAULT, NULL, k->text);
    if (state != k->announced)
        health_announce(k->daemon, &part, state == HEALTH_OK ? p->health.state : state,
                        state == HEALTH_OK ? NULL : &cause, true);
    k->announced = state;
}

static char *describe(const struct cuda_check *k, const char *why)
{
    auto_free char *number = k->code > 0 ? text_fmt(" (error %d)", k->code) : text_dup("");
    if (k->found.cause)
        return text_fmt(CUDA_START_FAILURE "%s: %s; %s", number, k->found.cause, k->found.remedy);
    if (k->overruled)
        return text_fmt("the CUDA check fails%s, but an operator has overruled it", number);
    if (k->code > 0)
        return text_fmt("the CUDA check is inconclusive%s%s", number,
                        k->code == CUDA_STUB_LIBRARY ? ": libcuda is the toolkit's stub" : "");
    return text_dup(k->code ? why : "");
}

/* The rest of the line after `label` in the child's output, or NULL. */
static char *reported(const char *output, const char *label)
{
    const char *at = output ? strstr(output, label) : NULL;
    at = at ? at + strlen(label) : NULL;
    return at ? text_fmt("%.*s", (int)strcspn(at, "\n"), at) : NULL;
}

static void read_output(struct cuda_check *k, const char *output, bool denied)
{
    auto_free char *library = reported(output, CUDA_LIBRARY_REPORT);
    auto_free char *init = reported(output, denied ? CUDA_DENIED_REPORT : CUDA_START_REPORT);
    auto_free char *context = reported(output, CUDA_CONTEXT_REPORT);
    int code = init ? (int)strtol(context ? context : init, NULL, 10) : CUDA_NOT_CALLED;
    text_fit(k->library, sizeof k->library, library ? library : "");
    if (k->of_context && code == 0 && !k->creates_context)
        return; /* the GPU is in use, and cuInit alone does not disprove the last result */
    k->overruled = k->overruled && (code == k->code || !init);
    k->code = k->overruled ? k->code : code;
    k->of_context = init ? context && code : k->overruled && k->of_context;
}

/* `why` explains an output without a result. */
static void take_result(const struct gpu_record *m, struct cuda_check *k, const char *output,
                        const char *why)
{
    struct now now = clock_now();
    bool had_cause = k->found.cause;
    /* Elsewhere, a job's user may have access that the check lacks. */
    bool denied = k->daemon->private_root && output && strstr(output, CUDA_DENIED_REPORT);
    auto_free char *pause = reported(output, CUDA_PAUSE_REPORT);
    if (k->pause.is_running)
        pause_checks_take_result(k->daemon, m, pause);
    read_output(k, output, denied);
    struct cuda_observation o = { .code = k->code,
                                  .uvm_loaded = driver_uvm_is_loaded(k->daemon->paths.driver_root),
                                  .vgpu_host = m->last.vgpu,
                                  .passed_before = k->passed,
                                  .sandboxed = k->daemon->units,
                                  .of_context = k->of_context,
                                  .jobs_fail = k->jobs_fail,
                                  .denied = denied,
                                  .model = m->last.gpu_model.name };
    k->found = k->overruled ? (struct cuda_diagnosis){ .result = CUDA_START_UNKNOWN }
                            : cuda_start_diagnose(&o);
    bool failed = k->found.result == CUDA_START_FAILED;
    auto_free char *text = describe(k, why);
    if ((k->found.cause || had_cause) && !text_same(text, k->text))
        gpus_changed(k->daemon);
    if (k->found.result == CUDA_START_UNKNOWN && !text_same(text, k->text))
        log_line(LOG_INFO, "gpu%" PRIu32 ": %s", m->row.ordinal, text);
    text_fit(k->text, sizeof k->text, text);
    k->passed = k->passed || k->code == 0;
    k->had_uvm = o.uvm_loaded;
    k->checked_wall_us = now.wall_us;
    k->since_wall_us = had_cause ? k->since_wall_us : now.wall_us;
    k->failures = failed ? k->failures + 1 : 0;
    k->jobs_fail = k->jobs_fail && (k->due || k->found.result == CUDA_START_SUSPECT);
    if (failed) /* the jobs were not at fault */
        k->failed_jobs = (struct cuda_failure_run){};
    k->again_boot_us = now.boot_us + (failed ? cuda_start_retry_us(k->failures) : RECHECK_US);
    if (!k->due || failed)
        k->wait_until_boot_us = 0;
    announce(m, k);
}

void cuda_check_overrule(struct cuda_check *k)
{
    if (!k->found.cause)
        return;
    set_unknown(k, "");
    k->overruled = k->due = true;
    k->jobs_fail = false;
    k->wait_until_boot_us = clock_now().boot_us + FAULTS_CUDA_WAIT_US;
}

static bool is_sick(const struct health_record *p, const struct slice *s)
{
    for (size_t i = 0; i < p->part_count; i++)
        if (p->parts[i].gi == s->gi && p->parts[i].ci == s->ci)
            return !health_accepts_jobs(p->parts[i].health.state);
    return false;
}

static bool overlaps(const struct target *r, uint32_t gi)
{
    return r->gi == NOT_AN_INSTANCE || gi == NOT_AN_INSTANCE || gi == r->gi;
}

/* A job that has been launched may create its context at any moment. */
static bool has_launched_job(const struct daemon *d, const struct gpu *c, const struct target *r)
{
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        if ((j->state != JOB_STARTING && j->state != JOB_RUNNING) || !j->attempt ||
            j->attempt->launch || j->attempt->cuda.delays_launch)
            continue;
        for (size_t n = 0; n < j->attempt->place.count; n++) {
            const struct placement_item *item = &j->attempt->place.items[n];
            if (text_same(item->gpu_uuid, c->uuid) && overlaps(r, item->gi))
                return true;
        }
    }
    return false;
}

/* Would a context take memory from nobody? That is unknown where processes can be invisible. */
static bool is_idle(const struct daemon *d, const struct gpu *c, const struct target *r)
{
    for (size_t i = 0; i < c->process_count; i++)
        if (overlaps(r, c->processes[i].gi))
            return false;
    return gpu_memory_attributable(c) && !has_launched_job(d, c, r);
}

/* A busy shared GPU is never idle, but may have memory that no share needs. */
static bool should_try_pause(struct daemon *d, const struct gpu_record *m)
{
    if (!pause_checks_due(d, m))
        return false;
    const struct inventory_gpu *c = inventory_gpu_by_uuid(gpus_current_inventory(d), m->row.uuid);
    if (!c || !c->share_count)
        return !m->last.process_count && outside_gpu_is_explained(&m->last) &&
               !has_launched_job(d, &m->last, &(struct target){ .gi = NOT_AN_INSTANCE });
    uint64_t taken_bytes = inventory_committed_bytes(c, INT64_MIN) + inventory_borrowed_bytes(c);
    return taken_bytes + PAUSE_ROOM_BYTES <= sharing_capacity_bytes(&c->gpu);
}

/*
 * In MIG mode CUDA starts only on a slice, so the targets are the healthy slices. Returns false if
 * there is none at index `i`.
 */
static bool target_at(const struct gpu *c, const struct health_record *p, size_t i,
                      struct target *r)
{
    const struct slice *s = c->mig_now ? &c->slices[i] : NULL;
    *r = (struct target){ .minor = c->minor,
                          .gi = s ? s->gi : NOT_AN_INSTANCE,
                          .ci = s ? s->ci : NOT_AN_INSTANCE };
    text_fit(r->uuid, sizeof r->uuid, s ? s->uuid : c->uuid);
    return r->uuid[0] && !(s && is_sick(p, s));
}

static size_t target_count(const struct gpu *c)
{
    return c->mig_now ? c->slice_count : 1;
}

/* Prefers an idle target if a context is to be created. False: the GPU has no target. */
static bool choose_target(const struct gpu *c, const struct health_record *p, struct target *r)
{
    const struct cuda_check *k = &p->cuda;
    for (size_t i = 0; (k->jobs_fail || k->of_context) && i < target_count(c); i++) {
        if (target_at(c, p, i, r) && is_idle(k->daemon, c, r)) {
            r->context = true;
            return true;
        }
    }
    for (size_t i = 0; i < target_count(c); i++)
        if (target_at(c, p, i, r))
            return true;
    return false;
}

/* The target of the running child. False: it is gone. */
static bool find_target(const struct gpu *c, const struct health_record *p, struct target *r)
{
    for (size_t i = 0; i < target_count(c); i++)
        if (target_at(c, p, i, r) && text_same(r->uuid, p->cuda.target))
            return true;
    return false;
}

static void forget_child(struct cuda_check *k)
{
    k->end = sd_event_source_disable_unref(k->end);
    (void)close(k->fd); /* its result was read, or is not needed */
    k->daemon->schedule = k->daemon->schedule || k->pauses_queue;
}

static int on_end(sd_event_source *, int fd, uint32_t, void *user)
{
    struct health_record *p = user;
    struct cuda_check *k = &p->cuda;
    const struct gpu_record *m = gpus_find(k->daemon, p->uuid);
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    struct target now;
    struct err e = ERR_INIT;
    if (subprocess_read_result(fd, &end, &e) == 0)
        (void)children_check_result(&end, "the CUDA check", &e); /* the output has the result */
    forget_child(k);
    if (!m || !find_target(&m->last, p, &now)) {
        k->due = true; /* it left service or was reconfigured meanwhile */
        return 0;
    }
    k->pauses_queue = false;
    take_result(m, k, end.output, e.text);
    return 0;
}

/* The command line of cmd/check-cuda/main.c. */
static char **command_for(const struct daemon *d, const struct target *r, bool await_uvm)
{
    const char *supervisor = d->paths.supervisor;
    const char *nvml = getenv("DIVVY_NVML");
    const uint32_t numbers[] = { r->minor, r->gi, r->ci, await_uvm, r->context, r->pause };
    auto_free char *program =
        text_fmt("%.*s/divvy-check-cuda", (int)(strrchr(supervisor, '/') - supervisor), supervisor);
    char **words = NULL;
    for (char **option = d->child_options; option && *option; option++)
        if (strcmp(*option, "--nvml") == 0)
            nvml = option[1];
    strv_add(&words, program);
    strv_add(&words, d->paths.driver_root);
    strv_add(&words, d->isolation == ISOLATION_NONE ? "" : d->cgroup_root);
    strv_add(&words, nvml ? nvml : "");
    strv_add(&words, r->uuid);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        auto_free char *number = text_fmt("%" PRIu32, numbers[i]);
        strv_add(&words, number);
    }
    return words;
}

static void start_child(struct daemon *d, const struct gpu_record *m, struct health_record *p,
                        const struct target *r, bool uvm_loaded)
{
    struct cuda_check *k = &p->cuda;
    struct err e = ERR_INIT;
    bool await_uvm = !uvm_loaded && d->units && !m->last.vgpu &&
                     systemd_units_start_other(d, UVM_UNIT, NULL) == 0;
    char **words = command_for(d, r, await_uvm);
    struct subprocess run = {
        .argv = words, .limit_us = LIMIT_US, .keep_bytes = OUTPUT_BYTES, .tied = true, .swept = true
    };
    int code = subprocess_start(&run, &k->fd, &e);
    strv_free(words);
    k->due = false;
    k->creates_context = r->context;
    k->pause.is_running = r->pause;
    k->started_boot_us = clock_now().boot_us;
    text_fit(k->target, sizeof k->target, r->uuid);
    log_line(LOG_TRACE, "gpu%" PRIu32 ": checking that CUDA starts", m->row.ordinal);
    if (code == 0 && (code = sd_event_add_io(d->event, &k->end, k->fd, EPOLLIN, on_end, p)) < 0) {
        (void)err_set(&e, code, "cannot wait for the CUDA check: %s", strerror(-code));
        forget_child(k);
    }
    if (code < 0)
        take_result(m, k, NULL, e.text);
}

/* Waits for the child, because it has a cgroup below the root that is removed next. */
void cuda_check_done(struct cuda_check *k)
{
    if (!k->end)
        return;
    subprocess_stop(k->fd);
    (void)poll(&(struct pollfd){ .fd = k->fd, .events = POLLIN }, 1, END_WAIT_MS); /* or it hangs */
    forget_child(k);
}

/* ---- when to check ---- */

bool cuda_check_is_awaited(const struct cuda_check *k)
{
    return k->wait_until_boot_us && clock_now().boot_us < k->wait_until_boot_us;
}

bool cuda_checks_delay_reconfig(const struct daemon *d)
{
    for (size_t i = 0; i < d->health->count; i++) {
        const struct cuda_check *k = &d->health->list[i]->cuda;
        int64_t wait_us = k->pause.is_running ? PAUSE_WAIT_US : FAULTS_CUDA_WAIT_US;
        if (k->end && clock_now().boot_us < k->started_boot_us + wait_us)
            return true;
    }
    return false;
}

bool cuda_checks_pause_queue(const struct daemon *d)
{
    for (size_t i = 0; i < d->health->count; i++) {
        const struct cuda_check *k = &d->health->list[i]->cuda;
        if (k->pauses_queue && cuda_check_is_awaited(k))
            return true;
    }
    return false;
}

static bool has_pending_jobs(const struct daemon *d)
{
    for (const struct job_counts *c = job_counts_first(d); c; c = c->next)
        if (c->jobs[JOB_PENDING])
            return true;
    return false;
}

/* Without a device filter, cuInit may open every GPU. */
static bool step_is_running(const struct daemon *d, const struct gpu_record *m)
{
    for (size_t i = 0; d->isolation == ISOLATION_NONE && i < gpus_count(d); i++)
        if (gpus_at(d, i)->changing)
            return true;
    return m->changing;
}

static void start_if_possible(struct daemon *d, const struct gpu_record *m, struct health_record *p)
{
    struct cuda_check *k = &p->cuda;
    struct target r;
    const struct inventory_gpu *c = inventory_gpu_by_uuid(gpus_current_inventory(d), p->uuid);
    if (!c || c->reserved[0]) { /* for maintenance, a new layout or virtual machines */
        k->wait_until_boot_us = 0;
        return;
    }
    if (!choose_target(&m->last, p, &r)) {
        set_unknown(k, "in MIG mode, CUDA is checked once the GPU has a slice");
        k->pauses_queue = false;
        return;
    }
    k->pauses_queue = k->pauses_queue && has_pending_jobs(d);
    if (!k->wait_until_boot_us && (!k->failures || (r.context && !cuda_check_closes_gpu(k))))
        k->wait_until_boot_us = clock_now().boot_us + FAULTS_CUDA_WAIT_US;
    r.pause = !k->found.cause && should_try_pause(d, m);
    if (r.pause)
        k->wait_until_boot_us = clock_now().boot_us + PAUSE_WAIT_US;
    bool uvm_loaded = driver_uvm_is_loaded(d->paths.driver_root);
    /* One child at a time loads the module. */
    if (!step_is_running(d, m) && (uvm_loaded || !cuda_checks_delay_reconfig(d)))
        start_child(d, m, p, &r, uvm_loaded);
}

static bool is_in_the_way(const struct gpu_record *m, const struct health_record *p)
{
    const struct daemon *d = p->cuda.daemon;
    struct target r;
    if (p->cuda.creates_context && find_target(&m->last, p, &r) &&
        has_launched_job(d, &m->last, &r))
        return true;
    return !cuda_checks_delay_reconfig(d) && reconfig_affects_gpu(d, p->uuid);
}

/* A job that uses the GPU shows that the error is the check's own. */
static void drop_suspicion(const struct gpu_record *m, struct cuda_check *k)
{
    bool suspect = k->found.result == CUDA_START_SUSPECT;
    for (size_t i = 0; suspect && k->jobs_fail && m->owners && i < m->last.process_count; i++) {
        if (m->owners[i]) {
            k->jobs_fail = false;
            k->due = true;
        }
    }
}

static void update_gpu(struct daemon *d, const struct gpu_record *m)
{
    struct health_record *p = health_record_of(d, m->row.uuid);
    struct cuda_check *k = &p->cuda;
    bool no_driver = !gpus_have_snapshot(d) || gpus_driver_error(d);
    if (!k->daemon) {
        k->daemon = d;
        k->due = k->pauses_queue = true;
    }
    drop_suspicion(m, k);
    if (no_driver || m->row.pool != POOL_QUEUE || !m->present || m->silent ||
        m->last.health != GPU_OK || !health_accepts_jobs(p->health.state)) {
        if (k->end)
            subprocess_stop(k->fd);
        set_unknown(k, "CUDA is checked when the GPU returns to service");
        k->target[0] = '\0';
        k->due = true;
        k->pauses_queue = no_driver;
    } else if (k->end) {
        if (is_in_the_way(m, p))
            subprocess_stop(k->fd);
    } else if (k->due || (!k->found.cause && should_try_pause(d, m)) ||
               ((k->found.cause || k->overruled) && clock_now().boot_us >= k->again_boot_us)) {
        start_if_possible(d, m, p);
    }
}

/* ---- jobs ---- */

static struct cuda_check *check_of(const struct job *j, size_t item)
{
    return &health_record_of(j->daemon, j->attempt->place.items[item].gpu_uuid)->cuda;
}

static bool awaits_check(const struct job *j)
{
    for (size_t i = 0; i < j->attempt->place.count; i++)
        if (cuda_check_is_awaited(check_of(j, i)))
            return true;
    return false;
}

/*
 * Records in the attempt which of its GPUs is closed by the check. One that is quarantined anyway
 * does not count: an operator's test job runs there, and reports the error itself.
 */
static bool find_failure(struct job *j)
{
    struct attempt *a = j->attempt;
    for (size_t i = 0; i < a->place.count; i++) {
        const struct gpu_record *m = gpus_find(j->daemon, a->place.items[i].gpu_uuid);
        if (!m || m->row.quarantine[0] || !cuda_check_closes_gpu(check_of(j, i)))
            continue;
        a->cuda.ordinal = m->row.ordinal;
        text_fit(a->cuda.failure, sizeof a->cuda.failure, check_of(j, i)->text);
        return true;
    }
    a->cuda.failure[0] = '\0';
    return false;
}

void cuda_checks_prepare_launch(struct job *j)
{
    struct daemon *d = j->daemon;
    struct attempt *a = j->attempt;
    if (!a || !a->launch || !a->place.count || j->tenant)
        return;
    bool waits = find_failure(j) || awaits_check(j);
    bool unloaded = !waits && !driver_uvm_is_loaded(d->paths.driver_root);
    for (size_t i = 0; unloaded && i < a->place.count; i++) {
        struct cuda_check *k = check_of(j, i);
        waits = waits || k->had_uvm;
        k->due = k->due || k->had_uvm;
        k->had_uvm = false;
    }
    if (!waits)
        return;
    a->launch = false;
    a->cuda.delays_launch = true;
    d->schedule = true; /* for another cuda_checks_tick */
}

static void resume_launch(struct job *j)
{
    struct attempt *a = j->attempt;
    struct reason why = {};
    bool failed = j->state == JOB_STARTING && find_failure(j);
    if (j->state == JOB_STARTING && !failed && awaits_check(j))
        return;
    a->cuda.delays_launch = false;
    reason_add(&why, &(struct reason_clause){ .code = REASON_RETRIED });
    faults_add_cuda_failure(j, &why);
    struct stop s = stop_by_rule(STOP_NOT_READY);
    if (!failed || job_stop(j, &s, &why, NULL) == 0) /* a failed write reloads the state */
        attempt_reconcile(j);
}

static void count_failed_job(struct job *j)
{
    const struct placement *p = &j->attempt->place;
    uint64_t program = hash_add(HASH_INIT, &j->uid, sizeof j->uid);
    if (j->name)
        program = hash_add(program, j->name, strlen(j->name));
    j->attempt->cuda.counted = true;
    for (size_t i = 0; i < p->count; i++) {
        struct cuda_check *k = check_of(j, i);
        bool again = i && k == check_of(j, i - 1);
        if (again || k->failures ||
            !cuda_failure_run_add(&k->failed_jobs, program, clock_now().boot_us))
            continue;
        k->due = true;
        k->jobs_fail = k->jobs_fail || cuda_failure_run_is_long(&k->failed_jobs);
    }
}

static void explain_exit(struct job *j)
{
    if (!gpus_have_snapshot(j->daemon) || (!find_failure(j) && awaits_check(j)))
        return;
    j->attempt->cuda.checked = true;
    attempt_reconcile(j);
}

void cuda_checks_tick(struct daemon *d)
{
    for (size_t i = 0; i < jobs_active_count(d); i++) {
        struct job *j = jobs_active(d, i);
        if (faults_awaits_cuda_check(j) && !j->attempt->cuda.counted)
            count_failed_job(j);
    }
    for (size_t i = 0; i < gpus_count(d); i++)
        update_gpu(d, gpus_at(d, i));
    for (size_t i = jobs_active_count(d); i > 0; i--) {
        struct job *j = i <= jobs_active_count(d) ? jobs_active(d, i - 1) : NULL;
        if (j && j->attempt->cuda.delays_launch)
            resume_launch(j);
        else if (j && faults_awaits_cuda_check(j))
            explain_exit(j);
    }
}
