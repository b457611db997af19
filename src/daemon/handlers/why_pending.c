/* Builds the `divvy why` explanation of a pending job, one labelled row at a time. */
#include "base/macros.h"
#include "base/strv.h"
#include "core/job/job_time.h"
#include "core/sched/spare/spare_demand.h"
#include "daemon/handlers/internal.h"
#include "daemon/gpus/gpus.h"
#include "daemon/queue/mig_advice.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "daemon/leases/leases.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/messages/reason.h"

void why_add_reason(struct why_view *v, const char *what, const struct reason *r, struct now now)
{
    AUTO(text) struct text t = TEXT_INIT;
    format_reason(&t, r, now);
    why_view_add(v, what, "%s", t.buf);
    v->terms[v->term_count - 1].facts = reason_to_json(r);
}

void why_add_clause(struct why_view *v, const char *what, const struct reason_clause *c,
                    struct now now)
{
    struct reason r = {};
    reason_add(&r, c);
    why_add_reason(v, what, &r, now);
}

static void add_level(struct text *t, double level)
{
    if (isinf(level))
        text_add(t, "(nothing used)");
    else
        text_addf(t, "%.4g", level);
}

static void why_share(const struct sched_explanation *x, struct why_view *v)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_addf(&t, "%s has level fairness ", x->account);
    add_level(&t, x->account_level);
    if (x->user) {
        text_addf(&t, ", %s in it ", x->user);
        add_level(&t, x->user_level);
    }
    text_addf(&t, "; number %u of %u", x->rank, x->leaves);
    why_view_add(v, "share", "%s", t.buf);
    (void)snprintf(v->terms[v->term_count - 1].brief, sizeof v->terms->brief,
                   "rank %u of %u by recent usage; see divvy shares", x->rank, x->leaves);
}

/* Terms with zero weight are omitted. */
static void why_points(const struct sched_explanation *x, struct why_view *v)
{
    const struct sched_priority_weights *o = &x->order;
    AUTO(text) struct text t = TEXT_INIT;
    const struct term {
        const char *what;
        double weight, value;
    } terms[] = { { "share", o->share, x->factor },
                  { "age", o->age, x->age },
                  { "size", o->size, x->size } };
    for (size_t i = 0; i < ARRAY_LEN(terms); i++)
        if (terms[i].weight > 0 || terms[i].weight < 0)
            text_addf(&t, "%s%s %.4g x %.4f", t.len ? " + " : "", terms[i].what, terms[i].weight,
                      terms[i].value);
    why_view_add(v, "points", "%.4f%s%s", x->points, t.len ? " = " : "", t.len ? t.buf : "");
    v->terms[v->term_count - 1].redundant = o->share > 0 && fabs(o->age) + fabs(o->size) <= 0;
}

static void why_terms(const struct sched_explanation *x, struct now now, struct why_view *v)
{
    why_view_add(v, "class", "%s, tier %u", x->qos, x->tier);
    struct why_term *qos = &v->terms[v->term_count - 1];
    qos->redundant = text_same(x->qos, QOS_DEFAULT);
    (void)snprintf(qos->brief, sizeof qos->brief, "%.56s, priority %u", x->qos, x->tier);
    why_share(x, v);
    why_points(x, v);
    if (x->inside != ACCOUNT_POLICY_LAS)
        return;
    struct reason_clause c = { .code = REASON_ATTAINED,
                               .length_us = (int64_t)x->attained_gpu_us,
                               .count = x->level + 1 };
    why_add_clause(v, "service", &c, now);
}

static void why_sooner(const struct sched_explanation *x, struct why_view *v)
{
    if (x->short_limit_us <= 0)
        return;
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "--time of at most ");
    text_add_duration(&t, x->short_limit_us);
    text_add(&t, " (now, before others that wait)");
    strv_add(&v->sooner, t.buf);
}

/* The job's request, had it asked for `--gpu-mem` of this size. */
static struct request as_share(const struct job *j, uint64_t mem_bytes)
{
    struct request share = j->request;
    share.kind = REQUEST_BY_SIZE;
    share.mem_bytes = mem_bytes;
    share.auto_mem = false;
    share.owner = share_owner_of(j->uid);
    share.mps_uid = j->uid;
    share.batch = j->daemon->config.dominant_charge && !j->daemon->personal && !j->attached;
    return share;
}

/* The largest share in whole GiB that the GPU has for the job now, if that is less than it asks. */
static uint64_t smaller_share_gib(const struct inventory_gpu *c, const struct job *j)
{
    uint64_t capacity = sharing_capacity_bytes(&c->gpu);
    uint64_t committed = inventory_committed_bytes(c, INT64_MIN);
    if (inventory_gpu_closed(c) != GPU_OPEN || c->holder.kind != HOLDER_NOBODY)
        return 0;
    if (committed >= capacity)
        return 0;
    struct request share = as_share(j, capacity - committed);
    bool fits_already = j->request.kind == REQUEST_GPUS ? inventory_gpu_free(c)
                                                        : j->request.mem_bytes <= share.mem_bytes;
    if (fits_already || !sharing_can_serve(c, &share))
        return 0;
    struct share_terms terms = sharing_terms(c, &share);
    struct compute_load load = inventory_compute_load(c, INT64_MIN);
    return compute_load_conflict(&load, &terms) == COMPUTE_FITS ? share.mem_bytes >> 30 : 0;
}

static bool lacks_only_room(const struct job *j, const struct sched_explanation *x)
{
    if (x->reserved_for && x->reserved_for != j->id) /* another job is next */
        return false;
    return x->why == WHY_RESERVED || x->why == WHY_NO_ROOM;
}

static void why_smaller(struct daemon *d, const struct job *j, const struct sched_explanation *x,
                        struct why_view *v)
{
    const struct inventory *inv = gpus_cached_inventory(d);
    bool may_share = j->request.count == 1 && j->request.kind != REQUEST_SLICES;
    uint64_t most_gib = 0;
    uint32_t ordinal = 0;
    if (!lacks_only_room(j, x) || !may_share || job_share_is_replaced(j))
        return;
    for (size_t i = 0; i < inv->gpu_count; i++) {
        uint64_t gib = smaller_share_gib(&inv->gpus[i], j);
        ordinal = gib > most_gib ? inv->gpus[i].gpu.ordinal : ordinal;
        most_gib = MAX_OF(most_gib, gib);
    }
    if (!most_gib)
        return;
    auto_free char *advice =
        text_fmt("--gpu-mem %" PRIu64 "G%s (free on gpu%u now)", most_gib,
                 j->request.kind == REQUEST_GPUS ? " instead of a whole GPU" : "", ordinal);
    strv_add(&v->sooner, advice);
}

/* Otherwise the rows of the GPUs say "free", and nothing says why the job does not take one. */
static void why_not_whole(const struct sched_explanation *x, struct why_view *v)
{
    static const char *const rules[] = {
        [FREE_GPU_POLICY] =
            "this server sets gpu_mem: smallest; to request one, submit the job with --gpus 1",
        [FREE_GPU_SERVICE] = "it is a replica that moves only to spread its service",
        [FREE_GPU_MPS] = "--mps needs a shared GPU",
        [FREE_GPU_EXACT] = "--exact waits for the requested size",
        [FREE_GPU_RESERVED] = "that GPU is reserved before its time limit would end",
        [FREE_GPU_LIMIT] = "that would exceed a limit",
        [FREE_GPU_NODE] =
            "the CPUs or RAM for a whole GPU are not free; request less with --cpus or --mem",
    };
    if (rules[x->free_gpu])
        why_view_add(v, "free GPU", "the job does not take a free whole GPU, because %s",
                     rules[x->free_gpu]);
}

/* True if the request would fit beside the job that has this GPU to itself, were it shared. */
static bool sharing_would_help(const struct daemon *d, const struct inventory_gpu *c,
                               const struct request *r)
{
    struct inventory_gpu shared = *c; /* borrows */
    shared.mode = sharing_effective_mode(SHARED_GPUS_WITHOUT_MIG, c->mode, &c->gpu);
    if (shared.mode == c->mode || inventory_gpu_closed(c) != GPU_OPEN ||
        !sharing_can_serve(&shared, r))
        return false;
    uint64_t room = sharing_capacity_bytes(&c->gpu) - r->mem_bytes;
    if (c->holder.kind == HOLDER_UNMANAGED)
        return c->gpu.known & KNOWN_MEMORY && c->gpu.mem_used_bytes <= room;
    const struct job *other = c->holder.kind == HOLDER_JOB ? jobs_find(d, c->holder.job_id) : NULL;
    return other && sharing_can_serve(&shared, &other->request) && other->request.mem_bytes <= room;
}

static void why_not_shared(struct daemon *d, const struct job *j, struct why_view *v)
{
    struct request wanted = job_effective_request(j);
    const struct inventory *inv = gpus_cached_inventory(d);
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (sharing_would_help(d, &inv->gpus[i], &wanted)) {
            why_view_add(v, "sharing",
                         "gpu%u has enough memory for this job too, but is not shared. On a shared "
                         "GPU, jobs slow each other down and one job's fault can end the others. "
                         "An operator can share it for new jobs: "
                         "divvy mode gpu%u shared",
                         inv->gpus[i].gpu.ordinal, inv->gpus[i].gpu.ordinal);
            return;
        }
}

static void why_spare(struct daemon *d, const struct job *j, const struct sched_explanation *x,
                      struct now now, struct why_view *v)
{
    static const char *const rules[] = {
        [SPARE_WANTED] = "kept, because short jobs are more than twice as many as long ones",
        [SPARE_UNWANTED] = "not kept, because short jobs are at most twice as many as long ones",
        [SPARE_PASSED] = "not kept, because jobs without --time have passed a long job for a week",
        [SPARE_PROMISED] = "not kept until the long job with the reservation has started",
        [SPARE_SINGLE_GPU] = "not kept, because only one GPU accepts jobs",
    };
    struct sched_spare spare = sched_spare(d->sched);
    if (!spare.rule || j->request.kind == REQUEST_NOTHING)
        return;
    bool untimed_is_short =
        j->facts.soft_time && !job_is_longer(&j->facts, d->config.long_jobs.over_us);
    if (sched_leaves_last_gpu(x))
        why_view_add(v, "spare GPU",
                     "one user's jobs leave a GPU to the others, because another "
                     "user has submitted a GPU job in the last 7 days");
    else if (spare.rule == SPARE_WANTED &&
             sched_spare_is_taken(d->sched, gpus_cached_inventory(d), now))
        why_view_add(v, "spare GPU",
                     "none now, because long work or a job without --time holds every GPU");
    else if (d->config.long_jobs.spare_auto && spare.rule != SPARE_SINGLE_GPU)
        why_view_add(v, "spare GPU", "%s (last 7 days: %u short that could use it, %u long)%s",
                     rules[spare.rule], spare.short_jobs, spare.long_jobs,
                     untimed_is_short ? "; a job without --time counts as short at first" : "");
    else if (job_is_longer(&j->facts, d->config.long_jobs.over_us))
        why_view_add(v, "spare GPU", "%s", rules[spare.rule]);
}

static void why_start(const struct sched_explanation *x, struct now now, struct why_view *v)
{
    AUTO(text) struct text where = TEXT_INIT;
    bool reserved = x->why == WHY_RESERVED && !x->start_is_estimate;
    struct reason_clause c = { .code = reserved ? REASON_STARTS : REASON_EXPECTED };
    if (!x->expected_boot_us || !x->expected_placement)
        return;
    bool later = x->expected_boot_us > now.boot_us;
    c.from_wall_us = later ? reason_timestamp(x->expected_boot_us, now) : now.wall_us;
    placement_add_text(&where, x->expected_placement);
    text_fit(c.text, sizeof c.text, where.len ? where.buf : "this server"); /* a job without GPUs */
    why_add_clause(v, "start", &c, now);
}

static void why_place(struct daemon *d, const struct job *j, const struct sched_explanation *x,
                      bool blocked, struct now now, struct why_view *v)
{
    if (blocked)
        why_add_clause(v, "order", &(struct reason_clause){ .code = REASON_NOT_ELIGIBLE }, now);
    else
        why_queue(d, j, x, now, v);
    size_t first_policy_term = v->term_count;
    why_terms(x, now, v);
    for (size_t i = first_policy_term; j->daemon->personal && i < v->term_count; i++)
        v->terms[i].redundant = true;
}

/* Adds earlier preemptions and the result of the last attempt. */
static void why_before(struct daemon *d, const struct job *j, struct now now, struct why_view *v)
{
    struct job_view view = { .attempt = j->attempts };
    const struct job_preempted *p = &view.preempted;
    handlers_show_preempted(d, j->id, &view);
    if (p->times) {
        struct reason_clause c = {
            .code = REASON_MADE_ROOM, .from_wall_us = p->wall_us, .job = p->by, .count = p->times
        };
        text_fit(c.user, sizeof c.user, p->user ? p->user : "");
        why_add_clause(v, "preempted", &c, now);
    }
    struct reason last;
    job_why(j, &last);
    enum reason_code code = last.count ? last.clauses[0].code : REASON_NONE;
    if (!j->reason || !j->reason[0] || code == REASON_PREEMPTED || code == REASON_RECALL_MISSED)
        return;
    if (j->retry_delayed && !j->hold) /* the summary says it */
        return;
    if (last.count) {
        why_add_reason(v, "last try", &last, now);
        v->terms[v->term_count - 1].redundant = code == REASON_HELD_OWNER; /* the hold's cause */
    } else if (!text_starts(j->reason, "preempted for ")) { /* an old record has only this text */
        why_view_add(v, "last try", "%s", j->reason);
    }
}

static void name_array_tasks(const struct daemon *d, struct why_term *term, struct now now)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct reason r;
    if (reason_from_json(term->facts, &r, NULL) < 0 || !r.count)
        return;
    jobs_name_array_tasks(d, &r);
    json_decref(term->facts);
    term->facts = reason_to_json(&r);
    format_reason(&t, &r, now);
    free((void *)term->text); /* a view that was not parsed owns it */
    term->text = text_take(&t);
}

static bool is_of_use(const struct inventory_gpu *gpu, const struct request *r)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    return request_fits_gpu(r, &gpu->gpu, fits) || sharing_can_serve(gpu, r);
}

static bool is_whole_for_outside_work(const struct daemon *d, const struct inventory_gpu *gpu)
{
    const struct job *j = gpu->holder.kind == HOLDER_JOB ? jobs_find(d, gpu->holder.job_id) : NULL;
    return j && size_reason_parse(j->size_reason) == SIZE_OUTSIDE_WORK;
}

/* Otherwise nothing says why a small job has a whole GPU. */
static void why_kept_whole(const struct daemon *d, const struct request *r, struct why_view *v)
{
    const struct inventory *inv = gpus_cached_inventory(d);
    AUTO(text) struct text gpus = TEXT_INIT;
    for (const struct inventory_gpu *c = inv->gpus; c < inv->gpus + inv->gpu_count; c++)
        if (is_whole_for_outside_work(d, c) && is_of_use(c, r))
            text_addf(&gpus, "%sgpu%u", gpus.len ? ", " : "", c->gpu.ordinal);
    if (gpus.len)
        why_view_add(v, "MIG",
                     "work outside the queue keeps %s whole, although a slice would suffice for "
                     "the job there. --gpu-mem does not enable MIG for a day after such work, or "
                     "while a GPU is in pool off; with --exact it does",
                     gpus.buf);
}

/* `divvy why` omits the GPUs that could never serve the request. */
static void why_useful_gpus(struct daemon *d, const struct request *r, struct now now,
                            struct why_view *v)
{
    const struct inventory *inv = gpus_cached_inventory(d);
    size_t first_row = v->term_count;
    why_gpus(d, now, v);
    for (size_t i = 0; i < inv->gpu_count && first_row + i < v->term_count; i++)
        v->terms[first_row + i].redundant = !is_of_use(&inv->gpus[i], r);
}

void why_released(struct daemon *d, const struct job *j, struct why_view *v)
{
    struct sched_explanation x;
    struct now now = clock_now();
    struct request home = job_as_scheduled(j).request;
    handlers_explain(d, j, now, &x);
    why_add_reason(v, "waits", &x.reason, now);
    why_place(d, j, &x, false, now, v);
    why_useful_gpus(d, &home, now, v);
    for (size_t i = 0; i < v->term_count; i++)
        name_array_tasks(d, &v->terms[i], now);
}

void why_pending(struct daemon *d, const struct job *j, struct why_view *v)
{
    struct sched_explanation x;
    struct now now = clock_now();
    handlers_explain(d, j, now, &x);
    AUTO(text) struct text asks = TEXT_INIT, summary = TEXT_INIT;
    bool blocked = eligibility_reason(j, &x.reason);
    bool late = !blocked && eligibility_misses_deadline(j, &x, now, &x.reason);
    struct request wanted = job_effective_request(j);
    request_add_text(&asks, &wanted);
    jobs_name_array_tasks(d, &x.reason);
    format_wait_reason(&summary, "", job_label(&j->facts).text, &x.reason, now);
    v->summary = handlers_scratch_copy(d, summary.buf);
    v->facts = reason_to_json(&x.reason);
    why_view_add(v, "asks", "%s", asks.buf);
    if (!late)
        why_start(&x, now, v);
    why_place(d, j, &x, blocked, now, v);
    why_before(d, j, now, v);
    why_useful_gpus(d, &wanted, now, v);
    why_spare(d, j, &x, now, v);
    if (!blocked)
        why_not_whole(&x, v);
    if (!blocked)
        why_not_shared(d, j, v);
    if (!blocked)
        why_kept_whole(d, &wanted, v);
    auto_free char *advice = leases_advice(d, j);
    if (advice)
        why_view_add(v, "lease", "%s", advice);
    why_sooner(&x, v);
    char *without_change = blocked ? NULL : mig_advice_alternative(d, &wanted);
    if (without_change)
        strv_add_take(&v->sooner, without_change);
    if (!blocked)
        why_smaller(d, j, &x, v);
    for (size_t i = 0; i < v->term_count; i++)
        name_array_tasks(d, &v->terms[i], now);
}
