/* Discrete-event simulation of a job trace. */
#include "core/replay/replay.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "base/text.h"
#include "core/gpu/gpu_model_match.h"
#include "core/job/charge.h"
#include "core/job/job_time.h"
#include "core/job/share_time.h"
#include "core/plan/predict_inventory.h"
#include "core/sched/bookings/sched_bookings.h"
#include "core/sched/node/dominant_share.h"
#include "core/replay/event_queue.h"
#include "core/replay/layout_schedule.h"
#include "core/replay/time_slicing.h"
#include "core/replay/virtual_gpu.h"
#include "core/sched/extension/time_extension.h"
#include "core/sched/moves/moves.h"
#include "core/sched/preemption_backoff.h"

/* In an inventory, boot time 0 means unknown, so the simulated server starts one day after boot. */
#define BOOT_US CLOCK_DAY
#define KNOWN_REQUESTS 32u

/* Fractions of a GPU in ppm, times the µs for which they were held. */
struct holding {
    double share, compute, mem;
};

/* The state of a pending or running job. */
struct running {
    int64_t left_us; /* remaining run time at `counted_us`, as in the trace */
    int64_t counted_us;
    double slowdown;         /* on the slices of the current attempt */
    double contention;       /* the further slowdown by the other jobs on a shared GPU */
    int64_t since_us;        /* when its time limit began; a move keeps it */
    int64_t earlier_us;      /* from then until the start of this attempt */
    bool moving;             /* it is being stopped for a move, or waits for its new slice */
    struct holding held;     /* by the attempts that have ended */
    bool overtime;           /* it has no --time, and this attempt has run for its nominal length */
    int64_t queued_bound_us; /* its bound_us while it is pending */
    struct share_time share; /* stated_us is 0 unless its limit allows for its neighbors */
    double loss;             /* for that, since share.ran_us */
    uint64_t attempt;
    int64_t estimate_us; /* first start estimate; 0: none */
};

/* A request of the trace, adapted to the simulated GPUs. */
struct known_request {
    struct request asked, adapted;
    bool possible;
};

struct world {
    const struct trace *trace;
    const struct replay_policy *policy;
    struct replay_result *result;
    struct sched *queue;
    struct inventory inv;
    struct running *running; /* one per job of the trace */
    struct event_queue ends, overtimes, stops;
    struct time_slicing slicing;
    size_t next; /* index of the next job to submit */
    int64_t origin_us;
    struct layout_schedule layouts;
    int64_t last_change_us; /* when a job last arrived or ended */
    struct now now;
    struct known_request known[KNOWN_REQUESTS]; /* a ring of the latest */
    size_t known_count;
};

void replay_result_done(struct replay_result *r)
{
    free(r->jobs);
    memset(r, 0, sizeof *r);
}

/* ---- jobs ------------------------------------------------------------------ */

static int64_t boot_of(const struct world *w, int64_t wall_us)
{
    return wall_us - w->origin_us + BOOT_US;
}

int64_t replay_time_limit_us(const struct replay_policy *p, const struct trace_job *job)
{
    int64_t limit_us = job->limit_us ? job->limit_us : p->max_time_us;
    if (p->enforce_time && p->max_time_us && limit_us > p->max_time_us)
        return p->max_time_us;
    if (p->enforce_time || !limit_us)
        return limit_us;
    int64_t needs_us = llrint((double)job->run_us * slice_slowdown_worst(&job->slow));
    if (job->limit_us)
        return needs_us > limit_us ? needs_us : limit_us;
    return (needs_us + limit_us - 1) / limit_us * limit_us;
}

/* Suffices on the slowest slice, also beyond max_time: work that never ends would cost nothing. */
static int64_t rerun_limit_us(const struct replay_policy *p, const struct trace_job *job)
{
    int64_t needs_us = llrint((double)job->run_us * slice_slowdown_worst(&job->slow));
    return MAX_OF(needs_us, p->max_time_us);
}

static int64_t limit_of(const struct world *w, size_t job)
{
    if (w->result->jobs[job].rerun)
        return rerun_limit_us(w->policy, &w->trace->jobs[job]);
    return replay_time_limit_us(w->policy, &w->trace->jobs[job]);
}

/* The nominal length of a job without --time; 0 for any other job. */
static int64_t soft_nominal_us(const struct world *w, size_t job)
{
    if (w->trace->jobs[job].limit_us || w->result->jobs[job].rerun)
        return 0;
    return w->policy->default_time_us;
}

static const char *account_of(const struct world *w, size_t job)
{
    return w->policy->pooled ? "all" : w->trace->accounts.words[w->trace->jobs[job].account];
}

/* Adapts the request to the simulated GPUs; the trace may come from a server with other types. */
static struct request request_of(const struct world *w, size_t job)
{
    const struct gpu_model *any;
    struct request r = w->trace->jobs[job].request;
    if (!gpu_models_matching(&w->inv, r.gpu, &any, 1))
        r.gpu[0] = '\0';
    place_apply_default_type(&w->inv, w->policy->default_gpu, &r);
    return r;
}

static bool possible(const struct world *w, const struct request *r)
{
    const struct inventory *other = layout_schedule_other(&w->layouts);
    return place_possible(&w->inv, r, NULL, NULL) != PLACE_NEVER ||
           (other && place_possible(other, r, NULL, NULL) != PLACE_NEVER);
}

/* A trace has few distinct requests, and whether one is possible takes a search of all GPUs. */
static const struct known_request *look_up_request(struct world *w, size_t job)
{
    const struct request *asked = &w->trace->jobs[job].request;
    for (size_t i = 0; i < w->known_count && i < KNOWN_REQUESTS; i++)
        if (request_same(&w->known[i].asked, asked))
            return &w->known[i];
    struct known_request *k = &w->known[w->known_count++ % KNOWN_REQUESTS];
    k->asked = *asked;
    k->adapted = request_of(w, job);
    k->possible = possible(w, &k->adapted);
    return k;
}

/* The bound_us of a pending job. */
static int64_t share_bound_us(const struct world *w, const struct job_attrs *j)
{
    const struct replay_policy *p = w->policy;
    if (!p->enforce_time)
        return 0;
    if (w->result->jobs[j->id - 1].rerun) /* it runs to its end */
        return 0;
    if (!share_time_applies(j) || !share_time_may_share(&w->inv, &j->request))
        return 0;
    return share_time_bound_us(j->limit_us, p->max_time_us);
}

static void set_time(const struct world *w, size_t job, struct job_attrs *j)
{
    struct job_time_default usual = { .soft = true,
                                      .default_us = soft_nominal_us(w, job),
                                      .longest_us = limit_of(w, job) };
    job_time_on_submitted(j, usual.default_us ? 0 : usual.longest_us);
    if (usual.default_us)
        job_time_on_default(j, &usual, w->now.wall_us);
    job_time_on_bound(j, share_bound_us(w, j));
}

static struct sched_job as_scheduled(const struct world *w, size_t job,
                                     const struct known_request *request)
{
    const struct trace_job *t = &w->trace->jobs[job];
    struct sched_job j = { .id = job + 1,
                           .uid = t->user,
                           .user = w->trace->users.words[t->user],
                           .account = account_of(w, job),
                           .qos = t->qos == UINT32_MAX ? w->policy->default_qos
                                                       : w->trace->qos.words[t->qos],
                           .request = request->adapted,
                           .mem_bytes = t->mem_bytes,
                           .cpu_milli = t->cpu_milli,
                           .nice = t->nice,
                           .attached = t->attached,
                           .resumable = t->resumable,
                           .earlier_run_us = w->running[job].earlier_us,
                           .submit_us = w->now.boot_us };
    j.request.mps_uid = j.request.mps ? j.uid : 0;
    set_time(w, job, &j.facts);
    sched_fit_long_job(w->queue, &w->inv, &j);
    return j;
}

static void submit(struct world *w, size_t job)
{
    const struct trace_job *t = &w->trace->jobs[job];
    const struct known_request *request = look_up_request(w, job);
    w->last_change_us = w->now.boot_us;
    if (!request->possible) {
        w->result->never++;
        return;
    }
    struct sched_job j = as_scheduled(w, job, request);
    if (sched_node_check(w->queue, &j, NULL) < 0) {
        w->result->never++;
        return;
    }
    w->result->capped += limit_of(w, job) < t->limit_us;
    w->result->any_type += t->request.gpu[0] && !text_same(t->request.gpu, j.request.gpu);
    w->running[job].left_us = t->run_us;
    w->running[job].queued_bound_us = j.bound_us;
    sched_add(w->queue, &j);
}

static int64_t scaled_us(int64_t us, double factor)
{
    return factor == 1 ? us : llrint((double)us * factor);
}

static bool offers_slices(const struct inventory *inv)
{
    for (const struct inventory_gpu *c = inv->gpus; c < inv->gpus + inv->gpu_count; c++)
        if (c->pool == POOL_QUEUE && gpu_mode_allows_slices(c->mode) &&
            c->gpu.gpu_model.profile_count)
            return true;
    return false;
}

static bool exceeds_smallest_fit(const struct world *w, size_t job, const struct placement *place)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    struct request r = w->trace->jobs[job].request;
    if (r.kind != REQUEST_BY_SIZE || !place->count || !offers_slices(&w->inv))
        return false;
    const struct inventory_gpu *gpu = inventory_gpu(&w->inv, place->items[0].ordinal);
    r.gpu[0] = '\0';
    return gpu && request_fits(&r, &gpu->gpu.gpu_model, fits) &&
           charge_dominant_ppm(place) > (uint64_t)(fits[0].dominant_ppm + 1) * place->count;
}

static void plan_overtime(struct world *w, size_t job)
{
    const struct running *run = &w->running[job];
    int64_t nominal_us = soft_nominal_us(w, job);
    if (nominal_us && !run->overtime)
        event_queue_push(&w->overtimes,
                         (struct replay_event){ MAX_OF(run->since_us + nominal_us, w->now.boot_us),
                                                job, run->attempt });
}

static void set_overtime(struct world *w, size_t job, bool overtime)
{
    if (w->running[job].overtime == overtime)
        return;
    struct sched_job j = as_scheduled(w, job, look_up_request(w, job));
    w->running[job].overtime = overtime;
    job_time_on_limit_set(&j.facts, j.limit_us, overtime ? job_nominal_us(&j.facts) : 0);
    j.submit_us = w->trace->jobs[job].submit_us - w->origin_us + BOOT_US;
    sched_change_time_limit(w->queue, &j);
}

static bool may_overrun(const struct world *w, size_t job)
{
    if (w->result->jobs[job].rerun)
        return true;
    return !w->policy->enforce_time && w->result->jobs[job].time_sliced;
}

/* Schedules the end of a running job at its present speed, in place of any earlier one. */
static void plan_end(struct world *w, size_t job)
{
    struct running *run = &w->running[job];
    int64_t limit =
        run->share.stated_us ? share_time_end_us(&run->share, run->loss) : limit_of(w, job);
    int64_t at_us = run->counted_us + scaled_us(run->left_us, run->slowdown * run->contention);
    bool cut = limit && !may_overrun(w, job) && run->since_us + limit < at_us;
    w->result->jobs[job].timed_out = cut;
    event_queue_push(&w->ends, (struct replay_event){ .at_us = cut ? run->since_us + limit : at_us,
                                                      .job = job,
                                                      .attempt = ++run->attempt });
    plan_overtime(w, job);
}

static void count_progress(struct running *run, int64_t now_us)
{
    if (now_us < run->counted_us) /* it is still loading its checkpoint */
        return;
    run->left_us -= scaled_us(now_us - run->counted_us, 1 / (run->slowdown * run->contention));
    run->counted_us = now_us;
}

static void update_speed(struct world *w, size_t job)
{
    struct running *run = &w->running[job];
    double contention = time_slicing_slowdown(&w->slicing, &w->inv, job);
    double loss = run->share.stated_us ? time_slicing_loss(&w->slicing, &w->inv, job) : 0;
    if (contention == run->contention && loss == run->loss)
        return;
    count_progress(run, w->now.boot_us);
    share_time_count(&run->share, w->now.boot_us - run->since_us, run->loss);
    run->contention = contention;
    run->loss = loss;
    if (contention > 1 && !w->result->jobs[job].time_sliced) {
        w->result->load_assumed += !w->trace->jobs[job].used.load_known;
        w->result->jobs[job].time_sliced = true;
    }
    plan_end(w, job);
}

/* Only a job that gets a share keeps its bound. Returns the most that the job can run; 0: no limit. */
static int64_t begin_share_time(struct world *w, size_t job, const struct placement *place)
{
    struct running *run = &w->running[job];
    bool has_share = place->count && place->items[0].kind == ALLOCATION_SHARE;
    run->share = (struct share_time){};
    run->loss = 0;
    if (!run->queued_bound_us || !has_share)
        return limit_of(w, job);
    run->share.stated_us = limit_of(w, job);
    run->share.most_us = MIN_OF(run->queued_bound_us, sched_longest_limit_us(w->queue, job + 1));
    run->share.most_us = MAX_OF(run->share.most_us, run->share.stated_us);
    return run->share.most_us;
}

static void set_bound(struct world *w, size_t job, int64_t bound_us)
{
    struct sched_job j = as_scheduled(w, job, look_up_request(w, job));
    job_time_on_bound(&j.facts, bound_us);
    j.submit_us = boot_of(w, w->trace->jobs[job].submit_us);
    sched_change_time_limit(w->queue, &j);
}

/* Tells the scheduler how much of its time a running job has used before this attempt. */
static void set_earlier_run(struct world *w, size_t job, int64_t earlier_us)
{
    w->running[job].earlier_us = earlier_us;
    struct sched_job j = as_scheduled(w, job, look_up_request(w, job));
    sched_set_lengths(w->queue, &j.facts);
}

static void start(struct world *w, const struct sched_decision *d)
{
    size_t job = (size_t)d->job_id - 1;
    struct running *run = &w->running[job];
    struct replay_job *r = &w->result->jobs[job];
    int64_t limit = begin_share_time(w, job, &d->place);
    struct holder hold = { .kind = HOLDER_JOB,
                           .job_id = d->job_id,
                           .since_boot_us = w->now.boot_us };
    if (!run->moving || !sched_move_member(w->queue, d->job_id))
        run->since_us = w->now.boot_us;
    hold.until_boot_us = limit ? run->since_us + limit : 0;
    w->result->recuts += simulate_job_start(&w->inv, &d->place, &d->plan, &hold);
    w->result->starts++;
    r->share_ppm = charge_dominant_ppm(&d->place);
    r->compute_ppm = charge_compute_ppm(&d->place);
    r->mem_ppm = charge_mem_ppm(&d->place);
    bool part = d->place.count && d->place.items[0].kind != ALLOCATION_GPU;
    text_fit(r->profile, sizeof r->profile, part ? d->place.items[0].profile : "");
    if (r->start_us < 0 && run->estimate_us)
        estimate_accuracy_add(&w->result->estimate_accuracy, w->now.boot_us - run->estimate_us);
    if (r->start_us < 0 && !slice_slowdown_known(&w->trace->jobs[job].slow))
        w->result->no_faster += exceeds_smallest_fit(w, job, &d->place);
    if (r->start_us < 0)
        r->start_us = w->now.wall_us;
    run->slowdown = w->policy->slowdown
                        ? w->policy->slowdown(job, &d->place, w->policy->slowdown_arg)
                        : slice_slowdown_on(&w->trace->jobs[job].slow, &d->place);
    run->contention = 1;
    run->counted_us = w->now.boot_us + (run->moving ? REPLAY_RELOAD_US : 0);
    plan_end(w, job);
    time_slicing_mark_busy(&w->slicing, &w->inv, w->now.boot_us);
    sched_start(w->queue, d->job_id, &d->place, r->share_ppm, w->now.boot_us);
    if (run->moving)
        set_earlier_run(w, job, w->now.boot_us - run->since_us);
    run->moving = false;
    if (limit < run->queued_bound_us)
        set_bound(w, job, limit);
    sched_set_movable(w->queue, d->job_id, w->now.boot_us);
}

/* Frees the job's allocation, and counts the time for which it was held. */
static void release(struct world *w, size_t job)
{
    struct running *run = &w->running[job];
    struct replay_job *r = &w->result->jobs[job];
    int64_t us = w->now.boot_us - run->since_us - run->earlier_us;
    simulate_job_end(&w->inv, job + 1, w->now.boot_us);
    run->attempt++;
    r->held_us += us;
    run->held.share += (double)r->share_ppm * (double)us;
    run->held.compute += (double)r->compute_ppm * (double)us;
    run->held.mem += (double)r->mem_ppm * (double)us;
}

static void report_mean_size(const struct holding *held, struct replay_job *r)
{
    r->share_ppm = (uint64_t)llrint(held->share / (double)r->held_us);
    r->compute_ppm = (uint64_t)llrint(held->compute / (double)r->held_us);
    r->mem_ppm = (uint64_t)llrint(held->mem / (double)r->held_us);
}

static void submit_again(struct world *w, size_t job)
{
    struct replay_job *r = &w->result->jobs[job];
    r->rerun = true;
    r->timed_out = false;
    r->end_us = -1;
    w->running[job] = (struct running){ .left_us = w->trace->jobs[job].run_us,
                                        .held = w->running[job].held,
                                        .attempt = w->running[job].attempt };
    struct sched_job j = as_scheduled(w, job, look_up_request(w, job));
    j.order = w->next + 1; /* behind all jobs so far; its lower ID wins the tie with the next */
    sched_add(w->queue, &j);
}

static void end(struct world *w, const struct replay_event *m)
{
    struct replay_job *r = &w->result->jobs[m->job];
    release(w, m->job);
    sched_end(w->queue, m->job + 1, w->now.boot_us);
    r->end_us = w->now.wall_us;
    if (r->moves)
        report_mean_size(&w->running[m->job].held, r);
    w->last_change_us = w->now.boot_us;
    if (r->timed_out && w->policy->rerun)
        submit_again(w, m->job);
}

/* ---- moves ----------------------------------------------------------------- */

/* The job works no more, but holds its slice while it saves. */
static void begin_move(struct world *w, size_t job)
{
    struct running *run = &w->running[job];
    count_progress(run, w->now.boot_us);
    run->moving = true;
    event_queue_push(&w->stops,
                     (struct replay_event){ w->now.boot_us + REPLAY_STOP_US, job, ++run->attempt });
    sched_mark_leaving(w->queue, job + 1);
    w->result->jobs[job].moves++;
    w->result->moves++;
}

static void begin_moves(struct world *w)
{
    if (!sched_plan_moves(w->queue, &w->inv, w->now, NULL))
        return;
    const struct move_claim *claim = sched_move_claim(w->queue);
    for (size_t i = 0; i < claim->count; i++)
        if (claim->members[i].moves)
            begin_move(w, (size_t)claim->members[i].job_id - 1);
}

static void end_stop(struct world *w, size_t job)
{
    release(w, job);
    sched_requeue(w->queue, job + 1, w->now.boot_us);
}

/* ---- the clock ------------------------------------------------------------- */

static bool outdated(const struct world *w, const struct replay_event *m)
{
    return m->attempt != w->running[m->job].attempt;
}

static int64_t first_us(const struct world *w, struct event_queue *q)
{
    while (q->count && outdated(w, &q->items[0]))
        (void)event_queue_pop(q); /* the job was preempted, or its speed changed */
    return q->count ? q->items[0].at_us : INT64_MAX;
}

static int64_t next_event_us(struct world *w)
{
    int64_t at = MIN_OF(first_us(w, &w->ends), first_us(w, &w->overtimes));
    at = MIN_OF(at, first_us(w, &w->stops));
    if (w->next < w->trace->count) {
        int64_t submitted = boot_of(w, w->trace->jobs[w->next].submit_us);
        at = submitted < at ? submitted : at;
    }
    int64_t change = layout_schedule_next_us(&w->layouts);
    /* Jobs that neither layout has started for a whole day, on an idle server, never start. */
    if (change < at && (at < INT64_MAX || change <= w->last_change_us + CLOCK_DAY))
        at = change;
    int64_t wake = sched_wake_us(w->queue);
    return wake < at && wake > w->now.boot_us ? wake : at;
}

static void advance_to(struct world *w, int64_t at_us)
{
    w->now.boot_us = at_us;
    w->now.wall_us = at_us - BOOT_US + w->origin_us;
    while (first_us(w, &w->ends) <= at_us) {
        struct replay_event m = event_queue_pop(&w->ends);
        end(w, &m);
    }
    while (first_us(w, &w->stops) <= at_us)
        end_stop(w, event_queue_pop(&w->stops).job);
    while (first_us(w, &w->overtimes) <= at_us)
        set_overtime(w, event_queue_pop(&w->overtimes).job, true);
    virtual_gpu_disable_idle_mig(&w->inv, at_us - w->policy->sched.mode_hold_us);
    layout_schedule_advance(&w->layouts, at_us, &w->inv, w->queue);
    for (; w->next < w->trace->count && boot_of(w, w->trace->jobs[w->next].submit_us) <= at_us;
         w->next++)
        submit(w, w->next);
}

/* Records the first start estimate of each pending job. */
static void record_estimates(struct world *w)
{
    struct sched_reservation r;
    (void)sched_estimate_starts(w->queue, &w->inv, w->now);
    for (size_t i = 0; sched_reservation(w->queue, i, &r); i++) {
        struct running *run = &w->running[r.starts_job_id - 1];
        if (!run->estimate_us && r.when_us != INT64_MAX)
            run->estimate_us = r.when_us;
    }
}

static void start_jobs(struct world *w)
{
    struct sched_decision d;
    w->result->cycles++;
    sched_cycle(w->queue, w->now);
    time_slicing_mark_busy(&w->slicing, &w->inv, w->now.boot_us);
    while (sched_next(w->queue, &w->inv, w->now, &d) > 0) {
        start(w, &d);
        sched_decision_done(&d);
    }
    if (w->policy->estimate_starts)
        record_estimates(w);
}

/* Preempts the job immediately. It keeps its position in the queue. */
static void preempt(struct world *w, size_t job)
{
    struct running *run = &w->running[job];
    release(w, job);
    if (run->earlier_us)
        set_earlier_run(w, job, 0);
    set_overtime(w, job, false);
    if (run->queued_bound_us)
        set_bound(w, job, run->queued_bound_us);
    sched_requeue(w->queue, job + 1, w->now.boot_us);
    count_progress(run, w->now.boot_us);
    if (w->policy->work_lost && !w->trace->jobs[job].resumable)
        run->left_us = w->trace->jobs[job].run_us;
    w->result->jobs[job].preempted++;
    w->result->preemptions++;
}

static void cycle(struct world *w)
{
    struct sched_preemption p;
    start_jobs(w);
    begin_moves(w);
    while (sched_preempt(w->queue, &w->inv, w->now, &p) > 0) {
        sched_record_preemption(w->queue, &p, w->now.boot_us);
        for (size_t i = 0; i < p.count; i++)
            preempt(w, (size_t)p.victims[i] - 1);
        sched_preemption_done(&p);
        start_jobs(w);
        begin_moves(w);
    }
    for (size_t g = 0; g < w->inv.gpu_count; g++)
        for (size_t i = 0; i < w->inv.gpus[g].share_count; i++)
            update_speed(w, w->inv.gpus[g].shares[i].holder.job_id - 1);
}

static void set_account(struct world *w, const char *name)
{
    struct sched_account_config b = { .name = name, .weight = 1, .inside = w->policy->inside };
    sched_set_account(w->queue, &b);
}

static bool has_branch(const struct replay_policy *p, const char *name)
{
    for (size_t i = 0; i < p->branch_count; i++)
        if (strcmp(p->branches[i].name, name) == 0)
            return true;
    return false;
}

static void set_accounts(struct world *w)
{
    const struct replay_policy *p = w->policy;
    const struct trace_names *names = &w->trace->accounts;
    if (p->limits || p->user_limits)
        sched_set_limits(w->queue, p->limits, p->user_limits);
    for (size_t i = 0; i < p->qos_count; i++)
        sched_set_qos(w->queue, &p->qos[i]);
    for (size_t i = 0; i < p->branch_count; i++)
        sched_set_account(w->queue, &p->branches[i]);
    for (size_t i = 0; i < names->count && !p->pooled; i++)
        if (!has_branch(p, names->words[i]))
            set_account(w, names->words[i]);
    if (p->pooled)
        set_account(w, "all");
}

static void world_init(struct world *w, const struct trace *t, const struct inventory *inv,
                       const struct replay_policy *p, struct replay_result *r)
{
    *w = (struct world){ .trace = t, .policy = p, .result = r, .origin_us = t->jobs[0].submit_us };
    w->now = (struct now){ .boot_us = BOOT_US, .wall_us = w->origin_us };
    w->slicing = (struct time_slicing){ t, p->assume_busy };
    w->queue = sched_new(&p->sched);
    w->running = mem_new(t->count * sizeof *w->running);
    simulate_copy_inventory(inv, &w->inv);
    set_accounts(w);
    layout_schedule_init(&w->layouts, inv, &p->night, w->now, &w->inv, w->queue);
}

static void world_done(struct world *w)
{
    sched_free(w->queue);
    inventory_done(&w->inv);
    event_queue_done(&w->ends);
    event_queue_done(&w->overtimes);
    event_queue_done(&w->stops);
    free(w->running);
}

void replay_run(const struct trace *t, const struct inventory *inv, const struct replay_policy *p,
                struct replay_result *ret)
{
    struct world w;
    *ret = (struct replay_result){ .jobs = mem_new(t->count * sizeof *ret->jobs) };
    ret->gpus = (uint32_t)inv->gpu_count;
    for (size_t i = 0; i < t->count; i++)
        ret->jobs[i].start_us = ret->jobs[i].end_us = -1;
    world_init(&w, t, inv, p, ret);
    for (int64_t at; (at = next_event_us(&w)) < INT64_MAX;) {
        advance_to(&w, at);
        cycle(&w);
    }
    for (size_t i = 0; i < t->count; i++) /* still queued, on an empty server */
        ret->over_limit += w.running[i].left_us && ret->jobs[i].end_us < 0;
    ret->never += ret->over_limit;
    world_done(&w);
}
