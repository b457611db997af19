/*
 * gpu_owner.h - services of one owner that take turns on one GPU, each in a replica_world.h.
 *
 *     struct gpu_owner o = { .places = 0 };
 *     begin(&o, 2, CLOCK_SECOND);   // room for two, which load for a second
 *     o.busy[2] = true;
 *     run(&o, CLOCK_MINUTE);
 */
#ifndef DIVVY_TESTS_GPU_OWNER_H
#define DIVVY_TESTS_GPU_OWNER_H

#include "lib/replica_world.h"

#include "core/service/controller/yield.h"

#define SERVICES 3

/* Each service has a world of its own, in which the others' replicas take up room. */
struct gpu_owner {
    struct world worlds[SERVICES];
    struct yield_party parties[SERVICES];
    uint32_t places, others; /* of the GPU, and those that other users get first */
    bool busy[SERVICES];     /* requests keep coming */
    bool promised[SERVICES]; /* a place is kept for its waiting replica */
    uint64_t last_id;        /* of all their jobs */
    int64_t waiting_us[SERVICES], longest_wait_us, served_us[SERVICES];
};

static inline void gpu_owner_done(struct gpu_owner *o)
{
    for (size_t i = 0; i < SERVICES; i++)
        world_done(&o->worlds[i]);
}

static inline uint32_t held_by(const struct world *w)
{
    return world_used(w, 0) - w->taken[0];
}

/* Without the replicas that yield, and with the pending ones that do not. */
static inline uint32_t kept_by(const struct world *w)
{
    uint32_t kept = 0;
    for (const struct replica *r = w->state.replicas; r < w->state.replicas + w->state.count; r++)
        kept += r->number && r->seen.job != REPLICA_JOB_ENDED && !r->seen.yields &&
                !(replica_is_leaving(r) && r->cause == CAUSE_YIELD);
    return kept;
}

static inline bool has_room(const struct yield_group *g, size_t wanted)
{
    const struct gpu_owner *o = g->arg;
    uint32_t used = o->others;
    for (size_t i = 0; i < SERVICES; i++) {
        const struct controller_state *s = &o->worlds[i].state;
        const struct replica *r = controller_first_waiting(s);
        if (r)
            used += i != wanted && o->promised[i];
        else if (!g->parties[i].yields && s->sleep != SLEEP_ASLEEP)
            used += kept_by(&o->worlds[i]);
    }
    return used < o->places;
}

static inline void keep_room(const struct yield_group *g, size_t wanted)
{
    ((struct gpu_owner *)g->arg)->promised[wanted] = true;
}

/* Requests end within a tick, so none is open once the links are gone. */
static inline void run_endpoint(struct gpu_owner *o, size_t i)
{
    struct controller_state *s = &o->worlds[i].state;
    bool linked = s->sleep == SLEEP_AWAKE && controller_state_count(s, REPLICA_READY);
    s->seen.open = o->busy[i] && linked;
    s->seen.held = o->busy[i] && !linked;
    s->seen.idle_since_us = o->busy[i] ? o->worlds[i].now_us : s->seen.idle_since_us;
    s->seen.sleep_confirmed = s->sleep_request;
    o->served_us[i] += s->seen.open * WORLD_TICK_US;
    o->waiting_us[i] = s->seen.held ? o->waiting_us[i] + WORLD_TICK_US : 0;
    if (o->waiting_us[i] > o->longest_wait_us)
        o->longest_wait_us = o->waiting_us[i];
}

static inline void tick(struct gpu_owner *o)
{
    struct yield_group g = { o->parties, SERVICES, has_room, o, keep_room };
    for (size_t i = 0; i < SERVICES; i++) {
        struct world *w = &o->worlds[i];
        uint32_t taken = o->others;
        for (size_t k = 0; k < SERVICES; k++)
            taken += k == i ? 0 : held_by(&o->worlds[k]);
        for (size_t k = 0; k < SERVICES && taken + held_by(w) < o->places; k++)
            taken += k != i && o->promised[k] && !held_by(&o->worlds[k]);
        w->taken[0] = taken;
        w->goal.yield = o->parties[i].yields;
        w->goal.holds_back = o->parties[i].holds_back;
        run_endpoint(o, i);
        w->last_id = o->last_id;
        world_tick(w);
        o->last_id = w->last_id;
        o->parties[i].state = &w->state;
        o->parties[i].goal = w->goal;
    }
    assert_true(yield_choose(&g, o->worlds[0].now_us) > o->worlds[0].now_us);
    for (size_t i = 0; i < SERVICES; i++)
        o->promised[i] = o->parties[i].has_turn;
}

static inline void run(struct gpu_owner *o, int64_t us)
{
    for (; us > 0; us -= WORLD_TICK_US)
        tick(o);
}

/* The first `places` services are ready and idle, and the others are asleep. */
static inline void begin(struct gpu_owner *o, uint32_t places, int64_t load_us)
{
    o->places = places;
    for (size_t i = 0; i < SERVICES; i++) {
        struct world *w = &o->worlds[i];
        *w = world_new(1, places, 1);
        w->load_us = load_us;
        w->goal.endpoint = w->goal.may_yield = true;
        w->goal.sleep_after_us = CLOCK_DAY;
        w->state.sleep = i < places ? SLEEP_AWAKE : SLEEP_ASLEEP;
    }
    run(o, load_us + CLOCK_MINUTE);
}

#endif
