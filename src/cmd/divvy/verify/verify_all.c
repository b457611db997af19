#include "cmd/divvy/verify/verify_all.h"

#include <errno.h>
#include <string.h>

#include "base/strv.h"
#include "client/command/interrupt.h"
#include "cmd/divvy/gpus/gpu_changes.h"
#include "cmd/divvy/verify/doctor_bundle.h"
#include "cmd/divvy/verify/verify_features.h"
#include "cmd/divvy/verify/verify_filter.h"
#include "cmd/divvy/verify/verify_pause.h"
#include "cmd/divvy/verify/verify_record.h"
#include "cmd/divvy/verify/verify_report.h"
#include "cmd/divvy/verify/verify_run.h"
#include "cmd/divvy/verify/verify_summary.h"
#include "cmd/divvy/verify/verify_torch.h"
#include "core/gpu/unmanaged/unmanaged_process.h"
#include "core/gpu/unmanaged/outside_users.h"
#include "core/health/cuda_start.h"
#include "core/messages/mig_obstacle.h"

#define BUNDLE_STEM "divvy-verify"

struct run {
    struct verify_client v;
    struct verify_report report;
    struct facts facts;            /* as they were at the start */
    bool new_host;                 /* every GPU is in pool off */
    struct verify_finding skipped; /* why GPUs were not tested */
    json_t *mig_trials;            /* an array; see host/driver/recording/mig_trial.h */
    char **without_cuda;           /* UUIDs of the GPUs on which CUDA did not start */
};

static void run_done(struct run *r)
{
    verify_client_done(&r->v);
    verify_report_done(&r->report);
    facts_done(&r->facts);
    verify_finding_done(&r->skipped);
    strv_free(r->without_cuda);
    json_decref(r->mig_trials);
}

/* ---- choosing GPUs ---- */

static bool is_new_host(const struct inventory *inv)
{
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (inv->gpus[i].pool != POOL_OFF)
            return false;
    return true;
}

/* Why the GPU is not for Divvy's jobs, or NULL. */
static const char *other_purpose(const struct run *r, const struct inventory_gpu *c)
{
    if (c->gpu.vgpu)
        return "it is under the vGPU manager";
    return c->pool == POOL_QUEUE || r->new_host ? NULL : "it is not in pool queue";
}

/* Why the GPU cannot be tested now, or NULL. */
static const char *obstacle(const struct run *r, const struct inventory_gpu *c)
{
    if (other_purpose(r, c))
        return other_purpose(r, c);
    for (size_t i = 0; i < strv_count(r->without_cuda); i++)
        if (text_same(r->without_cuda[i], c->gpu.uuid))
            return CUDA_START_FAILURE;
    if (c->gpu.health == GPU_LOST)
        return "it is lost; see divvy doctor";
    if (inventory_gpu_closed_next(c, CLOSED_POOL) != GPU_OPEN)
        return c->quarantined ? c->quarantine : "it accepts no jobs; divvy gpus shows why";
    bool used = !inventory_gpu_free(c) || (c->pool == POOL_OFF && c->gpu.process_count);
    used |= unmanaged_process_on(&c->gpu, NULL) != NULL;
    return used ? "it is in use" : NULL;
}

/* Slices of an administrator's layout, or of another program, are tested as they are. */
static bool may_change(const struct inventory_gpu *c)
{
    for (size_t i = 0; i < c->gpu.slice_count; i++)
        if (c->slices[i].adopted)
            return false;
    bool has_fixed_slices = c->gpu.mig_now && (c->gpu.slices_fixed || gpu_changes_forbidden(c));
    return !c->has_layout && !has_fixed_slices;
}

/* Lower is better: less has to be changed and restored. */
static int cost_of(const struct inventory_gpu *c)
{
    return (c->gpu.process_count > 0) * 4 + (c->gpu.slice_count > 0) * 2 + c->gpu.mig_now;
}

/* The best GPU to change, of the model of `like` if that is given, other than `except`; or NULL. */
static const struct inventory_gpu *best_gpu(const struct run *r, const struct inventory *inv,
                                            const struct inventory_gpu *like,
                                            const struct inventory_gpu *except)
{
    const struct inventory_gpu *best = NULL;
    for (const struct inventory_gpu *c = inv->gpus; c < inv->gpus + inv->gpu_count; c++)
        if (c != except && !obstacle(r, c) && may_change(c) &&
            (!like || text_same(c->gpu.gpu_model.name, like->gpu.gpu_model.name)) &&
            (!best || cost_of(c) < cost_of(best)))
            best = c;
    return best;
}

/* Prefers two of one model, as jobs usually get. */
static bool choose_pair(const struct run *r, const struct inventory *inv,
                        const struct inventory_gpu *ret[2])
{
    for (size_t i = 0; i < inv->gpu_count; i++)
        if ((ret[0] = best_gpu(r, inv, &inv->gpus[i], NULL)) &&
            (ret[1] = best_gpu(r, inv, ret[0], ret[0])))
            return true;
    return (ret[0] = best_gpu(r, inv, NULL, NULL)) && (ret[1] = best_gpu(r, inv, NULL, ret[0]));
}

/* ---- loans ---- */

/* An idle GPU may be kept for a job that waits for several. */
static int take(struct run *r, struct verify_loan *l, struct err *e)
{
    int code = verify_other_jobs_pending(&r->v, e);
    return code < 0 ? code : code > 0 ? -EBUSY : verify_loan_take(l, e);
}

static void give_back(struct run *r, struct verify_loan *l)
{
    struct verify_finding *f = &r->report.findings[VERIFY_RESTORED];
    struct err e = ERR_INIT;
    if (verify_loan_return(l, &e) < 0)
        verify_finding_recordf(f, VERIFY_BROKEN, "gpu%u was in pool %s and mode %s: %s", l->gpu,
                               gpu_pool_name(l->pool), gpu_mode_name(l->mode), e.text);
    else if (l->taken)
        verify_finding_recordf(f, VERIFY_PROVED, "gpu%u", l->gpu);
}

/* Without the right to borrow, or without divvyd, no other GPU can be tested either. */
static bool is_fatal(int code)
{
    return code == -EACCES || code == -EHOSTDOWN;
}

static void skip_without_cuda(struct run *r, const struct inventory_gpu *c)
{
    strv_add(&r->without_cuda, c->gpu.uuid);
    verify_finding_recordf(&r->skipped, VERIFY_NOT_PROVED, "gpu%u: " CUDA_START_FAILURE,
                           c->gpu.ordinal);
}

/* Records why the GPU is not tested. Other GPUs do not make up for one that has a fault. */
static void skip(struct run *r, const struct inventory_gpu *c, const char *reason)
{
    struct verify_finding *kernel = &r->report.findings[VERIFY_KERNEL];
    auto_free char *why = text_fmt("gpu%u: %s", c->gpu.ordinal, reason);
    if (other_purpose(r, c)) {
        verify_finding_inapplicable(&r->skipped, why);
    } else if (verify_check_cuda_quarantine(c, kernel)) {
        skip_without_cuda(r, c);
    } else {
        verify_finding_record(&r->skipped, VERIFY_NOT_PROVED, why);
        if (c->quarantined || c->gpu.health != GPU_OK)
            verify_finding_unenforced(kernel, why);
    }
}

/* divvyd checks CUDA when a GPU enters pool queue, and may disable it before it is borrowed. */
static void skip_refused(struct run *r, const struct inventory_gpu *c, const char *reason)
{
    AUTO(inventory) struct inventory now = {};
    (void)client_refresh_inventory(r->v.client, &now, NULL); /* otherwise `c` is used */
    const struct inventory_gpu *later = inventory_gpu_by_uuid(&now, c->gpu.uuid);
    skip(r, later ? later : c, reason);
}

static int test_gpu(struct run *r, const struct inventory_gpu *planned, struct err *e)
{
    AUTO(inventory) struct inventory now = {};
    AUTO(verify_loan) struct verify_loan l = {};
    bool lead = best_gpu(r, &r->facts.managed, planned, NULL) == planned;
    int code = client_refresh_inventory(r->v.client, &now, e);
    const struct inventory_gpu *c = inventory_gpu_by_uuid(&now, planned->gpu.uuid);
    if (code < 0 || !c)
        return code;
    if (obstacle(r, c)) {
        skip(r, c, obstacle(r, c));
        return 0;
    }
    verify_loan_init(&l, r->v.client, c);
    code = take(r, &l, e);
    if (code == 0) {
        subcommand_note("testing gpu%u (%s)", l.gpu, c->gpu.gpu_model.name);
        if (!verify_features_gpu(&r->v, &l, c, lead && may_change(c), r->report.findings))
            skip_without_cuda(r, c);
    } else {
        skip_refused(r, c, e->text);
    }
    give_back(r, &l);
    return is_fatal(code) ? code : 0;
}

static bool stays_in_mig_mode(const struct inventory_gpu *c)
{
    return c->gpu.mig_now && gpu_changes_mode_fixed(c);
}

/* `f` gets the reason if two GPUs cannot be borrowed. */
static void test_on_pair(struct run *r, struct verify_finding *f)
{
    AUTO(inventory) struct inventory now = {};
    struct verify_finding *all = r->report.findings;
    const struct inventory_gpu *gpus[2] = {};
    struct verify_loan loans[2];
    struct err e = ERR_INIT;
    size_t for_jobs = 0, stay_in_mig = 0;
    int code = client_refresh_inventory(r->v.client, &now, &e);
    for (size_t i = 0; i < now.gpu_count; i++)
        for_jobs += !other_purpose(r, &now.gpus[i]);
    for (size_t i = 0; i < now.gpu_count; i++)
        stay_in_mig += !other_purpose(r, &now.gpus[i]) && stays_in_mig_mode(&now.gpus[i]);
    if (code == 0 && for_jobs < 2) {
        verify_finding_inapplicable(f, "fewer than two GPUs are for Divvy's jobs");
        return;
    }
    if (code == 0 && for_jobs - stay_in_mig < 2) {
        verify_finding_inapplicable(f, "fewer than two GPUs are whole, or can be made whole");
        return;
    }
    if (code < 0 || !choose_pair(r, &now, gpus)) {
        verify_finding_record(f, VERIFY_NOT_PROVED,
                              code < 0          ? e.text
                              : r->without_cuda ? "it needs two idle GPUs on which CUDA starts"
                                                : "it needs two idle GPUs without fixed slices");
        return;
    }
    for (size_t i = 0; i < 2; i++) {
        verify_loan_init(&loans[i], r->v.client, gpus[i]);
        if (code == 0)
            code = take(r, &loans[i], &e);
    }
    if (code < 0)
        verify_finding_record(f, VERIFY_NOT_PROVED, e.text);
    else if (verify_features_pair(&r->v, loans, gpus, &all[VERIFY_PAIR]) && !interrupt_sleep(0))
        verify_features_index(&r->v, loans, gpus, &all[VERIFY_INDEX]);
    for (size_t i = 0; i < 2; i++) {
        give_back(r, &loans[i]);
        verify_loan_done(&loans[i]);
    }
}

static void test_pair(struct run *r)
{
    AUTO(verify_finding) struct verify_finding untested = { .result = VERIFY_NOT_PROVED };
    test_on_pair(r, &untested);
    verify_finding_merge(&r->report.findings[VERIFY_PAIR], &untested);
    verify_finding_merge(&r->report.findings[VERIFY_INDEX], &untested);
}

/* ---- the whole run ---- */

static json_t *begin_mig_trial(struct run *r, const struct gpu *c)
{
    json_t *facts = json_object();
    uint64_t busy = 0;
    for (size_t i = 0; i < r->facts.inv.gpu_count; i++)
        busy += r->facts.inv.gpus[i].gpu.process_count > 0;
    json_put_u64(facts, "gpu", c->ordinal);
    json_put_u64(facts, "other_gpus_in_use", busy);
    json_put_bool(facts, "persistenced", facts_is_running(&r->facts, "nvidia-persiste"));
    json_add(r->mig_trials, facts);
    return facts;
}

static bool can_enable_mig(const struct inventory_gpu *c)
{
    return c->gpu.mig_capable && !c->gpu.mig_now && !gpu_changes_mode_fixed(c);
}

/* The driver's own view of the GPU if it is to be recorded for its model now, or else NULL. */
static const struct gpu *as_lead(struct run *r, const struct inventory_gpu *c)
{
    const struct inventory_gpu *own = inventory_gpu_by_uuid(&r->facts.inv, c->gpu.uuid);
    if (!own || best_gpu(r, &r->facts.managed, c, NULL) != c)
        return NULL;
    return verify_other_jobs_pending(&r->v, NULL) ? NULL : &own->gpu;
}

/* divvyd's view of a GPU from as_lead. */
static const struct inventory_gpu *managed(const struct run *r, const struct gpu *gpu)
{
    return inventory_gpu_by_uuid(&r->facts.managed, gpu->uuid);
}

/* A GPU that could not be restored is reported as a finding instead of an error. */
static int record_on_loan(struct run *r, unsigned ordinal, const struct gpu *gpu,
                          struct record_task *task, struct err *e)
{
    const struct inventory_gpu *c = managed(r, gpu);
    task->keeps_mode = r->v.keeps_mode;
    task->only_reads = gpu->mig_now ? gpu_changes_forbidden(c) : gpu_changes_mode_fixed(c);
    task->kernel = &r->report.findings[VERIFY_KERNEL];
    int code = verify_loan_register(r->v.client, ordinal, true, e);
    if (code == 0) {
        code = verify_record_gpu(r->v.session, &r->facts, gpu, task, e);
        (void)verify_loan_register(r->v.client, ordinal, false, NULL); /* or at exit */
    }
    if (code != -ENOTRECOVERABLE)
        return code;
    verify_finding_record(&r->report.findings[VERIFY_RESTORED], VERIFY_BROKEN, e->text);
    return 0;
}

typedef void record_fn(struct run *r, unsigned ordinal, const struct gpu *gpu,
                       struct record_task *task);

static void record_driver_calls(struct run *r, unsigned ordinal, const struct gpu *gpu,
                                struct record_task *task)
{
    struct err e = ERR_INIT;
    const char *why = verify_record_obstacle(&r->facts, gpu);
    if (why || record_on_loan(r, ordinal, gpu, task, &e) < 0)
        subcommand_note("the bundle has only a snapshot of gpu%u: %s", ordinal, why ? why : e.text);
}

/* This uses the results that record_driver_calls has left in `task`. */
static void record_mig_trial(struct run *r, unsigned ordinal, const struct gpu *gpu,
                             struct record_task *task)
{
    struct err e = ERR_INIT;
    if (r->report.findings[VERIFY_RESTORED].broken)
        return;
    if (!can_enable_mig(managed(r, gpu)) || verify_record_obstacle(&r->facts, gpu))
        return;
    task->trial = begin_mig_trial(r, gpu);
    (void)record_on_loan(r, ordinal, gpu, task, &e); /* the trial then has fewer facts */
}

/* `tasks` has an entry for each GPU. */
static void record_leads(struct run *r, struct record_task *tasks, record_fn *record)
{
    const struct inventory *inv = &r->facts.managed;
    for (size_t i = 0; i < inv->gpu_count && !interrupt_sleep(0); i++) {
        const struct gpu *gpu = as_lead(r, &inv->gpus[i]);
        if (gpu)
            record(r, inv->gpus[i].gpu.ordinal, gpu, &tasks[i]);
    }
}

/* Where no slice can be created, the check still applies to those of a GPU that was skipped. */
static void explain_skipped_slices(struct run *r)
{
    const struct inventory *inv = &r->facts.managed;
    struct verify_finding *f = &r->report.findings[VERIFY_SLICE];
    if (verify_finding_applies(f))
        return;
    for (const struct inventory_gpu *c = inv->gpus; c < inv->gpus + inv->gpu_count; c++)
        if (c->gpu.slice_count && !other_purpose(r, c) && obstacle(r, c))
            verify_finding_recordf(f, VERIFY_NOT_PROVED, "gpu%u: %s", c->gpu.ordinal,
                                   obstacle(r, c));
}

/* Every row says why it has no result, and the first one of a kernel which GPUs it lacks. */
static void explain_gaps(struct run *r)
{
    struct verify_finding *all = r->report.findings;
    for (enum verify_check i = 0; i < VERIFY_ROW_COUNT; i++) {
        if (i != VERIFY_KERNEL && (all[i].parts || all[i].broken || all[i].missed))
            continue;
        if (i == VERIFY_RESTORED)
            verify_finding_inapplicable(&all[i], "nothing was changed");
        else if (i == VERIFY_KERNEL || !all[VERIFY_RESTORED].parts || r->without_cuda)
            verify_finding_merge(&all[i], &r->skipped);
        if (!all[i].parts && !all[i].broken && !all[i].missed)
            verify_finding_record(&all[i], VERIFY_NOT_PROVED,
                                  "it needs an idle GPU without fixed slices");
    }
}

static size_t count_lost(const struct inventory *inv)
{
    size_t n = 0;
    for (size_t i = 0; i < inv->gpu_count; i++)
        n += inv->gpus[i].gpu.health == GPU_LOST;
    return n;
}

static int test_everything(struct run *r, struct err *e)
{
    const struct inventory *inv = &r->facts.managed;
    int code = 0;
    auto_free struct record_task *tasks = mem_new((inv->gpu_count + 1) * sizeof *tasks);
    record_leads(r, tasks, record_driver_calls);
    doctor_bundle_stop_recording(); /* divvy-sim conform repeats only what came before */
    record_leads(r, tasks, record_mig_trial);
    for (size_t i = 0; i < inv->gpu_count && code == 0 && !interrupt_sleep(0); i++)
        code = test_gpu(r, &inv->gpus[i], e);
    if (code < 0 || interrupt_sleep(0))
        return code;
    if (count_lost(&r->facts.inv) > count_lost(inv)) /* since before divvyd first saw it */
        verify_finding_unenforced(&r->report.findings[VERIFY_KERNEL],
                                  "a GPU that divvyd does not list is lost; see divvy doctor");
    test_pair(r);
    verify_features_vgpu(inv, &r->report.findings[VERIFY_VGPU]);
    r->report.has_filter = verify_filter(r->v.client, &r->report.findings[VERIFY_OUTSIDE]);
    r->report.has_pause = verify_pause(r->v.client, &r->report.findings[VERIFY_PAUSE]);
    explain_skipped_slices(r);
    explain_gaps(r);
    return 0;
}

static char *new_bundle_path(void)
{
    char *path = text_dup(BUNDLE_STEM ".tar");
    for (unsigned n = 2; access(path, F_OK) == 0; n++) {
        free(path);
        path = text_fmt(BUNDLE_STEM "-%u.tar", n);
    }
    return path;
}

static bool has_idle_gpu(const struct run *r)
{
    for (size_t i = 0; i < r->facts.managed.gpu_count; i++)
        if (!obstacle(r, &r->facts.managed.gpus[i]))
            return true;
    return false;
}

/* Says what MIG does to other programs, if there may be any. False: the user declines. */
static bool announce_mig(const struct run *r, bool (*confirm)(const char *question))
{
    const struct inventory *inv = &r->facts.managed;
    bool enables = false, work = false;
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        enables |= !obstacle(r, c) && can_enable_mig(c);
        work |= gpu_has_outside_work(&c->gpu);
    }
    if (!enables || !inventory_has_outside_users(inv))
        return true;
    subcommand_note("this test enables MIG, and %s", mig_side_effect(inv->driver_version));
    if (!work || !confirm)
        return true;
    return confirm("Programs run outside the queue now. Enable MIG anyway?");
}

int verify_all(const struct session *s, struct client *c, const char *path,
               bool (*confirm)(const char *question))
{
    AUTO(run) struct run r = { .facts = {}, .mig_trials = json_array() };
    AUTO(findings) struct findings found = {};
    auto_free char *bundle = path ? text_dup(path) : new_bundle_path();
    struct err e = ERR_INIT;
    if (verify_record_check_path(bundle, &e) < 0)
        return subcommand_fail(s, &e);
    verify_client_init(&r.v, s, c);
    doctor_bundle_begin();
    doctor_collect(s, &r.facts);
    doctor_diagnose(&r.facts, &found);
    r.new_host = is_new_host(&r.facts.managed);
    r.v.keeps_mode = !announce_mig(&r, confirm);
    const char *question =
        r.v.keeps_mode || gpu_changes_kept(r.facts.managed.gpus)
            ? "All GPUs are in pool off. The idle ones will be tested and restored. Continue?"
            : "All GPUs are in pool off. The idle ones will be tested, partitioned and restored. "
              "Continue?";
    bool uses_pool_off = r.new_host && has_idle_gpu(&r);
    bool asks = uses_pool_off && confirm;
    if (asks && !confirm(question))
        return STATUS_REFUSED;
    if (!r.facts.managed.gpu_count)
        verify_finding_record(&r.skipped, VERIFY_NOT_PROVED, "divvyd lists no GPU");
    r.v.has_torch = r.report.has_torch = verify_torch_is_installed();
    interrupt_catch();
    interrupt_defer(true);
    int code = test_everything(&r, &e);
    if (code < 0 || interrupt_sleep(0)) {
        char **left = r.report.findings[VERIFY_RESTORED].broken;
        for (size_t i = 0; i < strv_count(left); i++)
            subcommand_note("not restored: %s", left[i]);
        if (interrupted && !left)
            subcommand_note("interrupted; the GPUs are as before, and no bundle was written");
        return interrupted ? 128 + interrupted : subcommand_fail(s, &e);
    }
    r.report.bundle = bundle;
    int status = verify_report_print(s, &r.report);
    int written =
        doctor_bundle(s, bundle, &r.facts, &found, verify_report_checks(&r.report), r.mig_trials);
    if (!s->json)
        verify_summary_print(&r.facts, &r.report, status != STATUS_OK);
    return written == STATUS_OK ? status : written;
}
