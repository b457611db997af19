/*
 * replica_world.h - a service's controller on an imaginary server with equal slices.
 *
 * The world plays the parts of divvyd, the queue and the servers. A test changes the goal, the
 * world or a job's `seen`, and lets time pass:
 *
 *     struct world w = world_new(2, 2, 3);   // GPUs, slices on each, replicas
 *     world_run(&w, CLOCK_MINUTE);
 *     world_job(&w, 1)->seen.ready_failures = 3;
 */
#ifndef DIVVY_TESTS_REPLICA_WORLD_H
#define DIVVY_TESTS_REPLICA_WORLD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/parse/json_fields.h"
#include "core/service/controller/controller.h"

#define WORLD_GPUS 4
#define WORLD_JOBS 64
#define WORLD_TICK_US (CLOCK_SECOND / 2)
#define SETTLE_US CLOCK_MINUTE

struct world_job {
    uint64_t id; /* 0: the entry is free */
    uint32_t number, version;
    int64_t started_us;
    bool placed, loaded;
    struct replica_observation seen;
};

struct world {
    struct controller_state state;
    struct service_goal goal;
    int64_t now_us, load_us;
    uint32_t gpus, slices;      /* slices on each GPU */
    uint32_t taken[WORLD_GPUS]; /* by other jobs */
    enum move_urgency closed[WORLD_GPUS];
    uint32_t bad_version; /* exits when it has loaded; 0: none */
    bool refuses;         /* the queue accepts no job */
    struct world_job jobs[WORLD_JOBS];
    uint64_t last_id;
    uint32_t fewest_ready; /* since the test last reset it */
    /* Called before each step is recorded, or NULL. */
    void (*check)(struct world *w, const struct service_step *step);
};

static inline struct world world_new(uint32_t gpus, uint32_t slices, uint32_t replicas)
{
    return (struct world){ .state = { .version = 1, .last_version = 1 },
                           .goal = { .replicas = replicas,
                                     .load_limit_us = 30 * CLOCK_MINUTE,
                                     .drain_us = 2 * CLOCK_MINUTE,
                                     .ready_failures = 3,
                                     .alive_failures = 5,
                                     .alive_period_us = 90 * CLOCK_SECOND },
                           .now_us = CLOCK_HOUR,
                           .load_us = 2 * CLOCK_SECOND,
                           .gpus = gpus,
                           .slices = slices };
}

static inline void world_done(struct world *w)
{
    controller_state_done(&w->state);
}

static inline struct world_job *world_find(struct world *w, uint64_t id)
{
    for (struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
        if (j->id == id)
            return j;
    return NULL;
}

/* The oldest record with that number, or NULL. */
static inline struct replica *world_replica(struct world *w, uint32_t number)
{
    for (size_t i = 0; i < w->state.count; i++)
        if (w->state.replicas[i].number == number)
            return &w->state.replicas[i];
    return NULL;
}

static inline struct world_job *world_job(struct world *w, uint32_t number)
{
    const struct replica *r = world_replica(w, number);
    assert_true(r && r->job_id);
    return world_find(w, r->job_id);
}

static inline uint32_t world_count(const struct world *w, enum replica_state state)
{
    return controller_state_count(&w->state, state);
}

static inline uint32_t world_used(const struct world *w, uint32_t gpu)
{
    uint32_t used = w->taken[gpu];
    for (const struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
        used += j->id && j->placed && j->number && j->seen.gpu == gpu;
    return used;
}

/* On the open GPU that has the most room. */
static inline void world_place(struct world *w, struct world_job *j)
{
    uint32_t least = j->number ? w->slices : 0;
    j->placed = !j->number;
    for (uint32_t gpu = 0; gpu < w->gpus; gpu++) {
        uint32_t used = world_used(w, gpu) - (j->placed && j->seen.gpu == gpu);
        if (!w->closed[gpu] && used < least) {
            least = used;
            j->seen.gpu = gpu;
            j->placed = true;
        }
    }
    j->seen.no_room = !j->placed;
    j->seen.job = j->placed ? REPLICA_JOB_RUNNING : REPLICA_JOB_PENDING;
    j->started_us = w->now_us;
}

static inline void world_perform(struct world *w, struct service_step *step)
{
    struct world_job *j = step->replica ? world_find(w, step->replica->job_id) : NULL;
    if (step->kind == STEP_START && !w->refuses) {
        j = world_find(w, 0);
        assert_non_null(j);
        *j = (struct world_job){ .id = step->job_id = ++w->last_id,
                                 .number = step->number,
                                 .version = step->version,
                                 .seen.job = REPLICA_JOB_PENDING };
    } else if ((step->kind == STEP_STOP || step->kind == STEP_FAIL) && j->seen.job) {
        j->seen.job = REPLICA_JOB_ENDING;
    } else if ((step->kind == STEP_FORGET || step->kind == STEP_BACK_OFF) && j) {
        *j = (struct world_job){ .id = 0 };
    }
}

/* A freed slice goes to the pending job with the same number, if there is one. */
static inline void world_hand_over(struct world *w, uint32_t number)
{
    for (struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
        if (j->id && j->number == number && j->seen.job == REPLICA_JOB_PENDING)
            world_place(w, j);
}

/* No place is kept for a replica that moves, so the pending jobs start in their order. */
static inline void world_place_in_order(struct world *w)
{
    for (uint64_t id = 1; id <= w->last_id; id++) {
        struct world_job *j = world_find(w, id);
        if (j && j->seen.job == REPLICA_JOB_PENDING)
            world_place(w, j);
    }
}

/* Performs all steps that are due. Returns when the controller wants to be called again. */
static inline int64_t world_decide(struct world *w)
{
    int64_t wake_us = 0;
    uint32_t freed = 0;
    bool moved = false;
    for (size_t i = 0; i < w->state.count; i++) {
        struct replica *r = &w->state.replicas[i];
        bool yields = r->seen.yields;
        if (r->job_id)
            r->seen = world_find(w, r->job_id)->seen;
        r->seen.yields = yields;
    }
    for (int steps = 0;; steps++) {
        struct service_step step = controller_next(&w->state, &w->goal, w->now_us, &wake_us);
        if (!step.kind)
            break;
        assert_true(steps < 200);
        if (w->check)
            w->check(w, &step);
        if (step.kind == STEP_FORGET || step.kind == STEP_BACK_OFF)
            freed |= 1U << step.replica->number;
        moved = moved || (step.kind == STEP_FORGET && step.cause == CAUSE_MOVE);
        world_perform(w, &step);
        (void)controller_apply(&w->state, &step, w->now_us);
    }
    if (moved)
        world_place_in_order(w);
    for (uint32_t number = 1; freed >> number; number++)
        if (freed >> number & 1U)
            world_hand_over(w, number);
    if (world_count(w, REPLICA_READY) < w->fewest_ready)
        w->fewest_ready = world_count(w, REPLICA_READY);
    assert_true(wake_us > w->now_us);
    return wake_us;
}

static inline void world_advance_job(struct world *w, struct world_job *j)
{
    bool due = j->placed && w->now_us - j->started_us >= (j->number ? w->load_us : 0);
    if (j->seen.job == REPLICA_JOB_ENDING) {
        j->seen.job = REPLICA_JOB_ENDED;
        j->placed = false;
    } else if (j->seen.job == REPLICA_JOB_RUNNING && due && !j->loaded) {
        j->loaded = j->seen.passing = !j->number || j->version != w->bad_version;
        j->seen.job = j->loaded ? REPLICA_JOB_RUNNING : REPLICA_JOB_ENDING;
    }
    j->seen.drain_seen = true;
    j->seen.move =
        j->number && j->seen.job == REPLICA_JOB_RUNNING ? w->closed[j->seen.gpu] : MOVE_NONE;
}

static inline void world_tick(struct world *w)
{
    w->now_us += WORLD_TICK_US;
    for (struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
        if (j->id)
            world_advance_job(w, j);
    (void)world_decide(w);
    for (struct world_job *j = w->jobs; j < w->jobs + WORLD_JOBS; j++)
        if (j->id && j->seen.job == REPLICA_JOB_PENDING)
            world_place(w, j);
}

static inline void world_run(struct world *w, int64_t us)
{
    for (int64_t end_us = w->now_us + us; w->now_us < end_us;)
        world_tick(w);
}

/* Restarts divvyd: only what is stored survives. */
static inline void world_reload(struct world *w)
{
    auto_json json_t *stored = controller_state_to_json(&w->state);
    struct endpoint_observation endpoint = w->state.seen;
    controller_state_done(&w->state);
    assert_int_equal(controller_state_from_json(stored, &w->state, NULL), 0);
    auto_json json_t *again = controller_state_to_json(&w->state);
    assert_true(json_equal(stored, again));
    controller_recover(&w->state, false, w->now_us);
    w->state.seen = endpoint;
}

static inline struct world ready_world(uint32_t gpus, uint32_t slices, uint32_t replicas)
{
    struct world w = world_new(gpus, slices, replicas);
    world_run(&w, SETTLE_US);
    w.fewest_ready = world_count(&w, REPLICA_READY);
    return w;
}

static inline uint32_t ready_with_version(const struct world *w, uint32_t version)
{
    uint32_t count = 0;
    for (const struct replica *r = w->state.replicas; r < w->state.replicas + w->state.count; r++)
        count += r->number && r->state == REPLICA_READY && r->version == version;
    return count;
}

/* Kills the replica's server. Returns the back-off. */
static inline int64_t crash(struct world *w, uint32_t number)
{
    world_job(w, number)->seen.job = REPLICA_JOB_ENDED;
    world_job(w, number)->placed = false;
    (void)world_decide(w);
    const struct replica *r = world_replica(w, number);
    return r->state == REPLICA_BACKOFF ? r->retry_us - w->now_us : 0;
}

#endif
