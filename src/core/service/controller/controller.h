/*
 * controller.h - decides what happens next to a service's replicas and its endpoint.
 *
 * The controller is level-triggered. It looks only at the stored state, the latest observations and
 * the time, so a restarted divvyd continues where the last one stopped:
 *
 *     refresh every `seen`;
 *     while ((step = controller_next(&state, &goal, now_us, &wake_us)).kind) {
 *         submit or cancel a job if the step says so;
 *         controller_apply(&state, &step, now_us);
 *     }
 *     store the state; link the ready replicas; only then send signals;
 *     come back at wake_us
 *
 * It guarantees:
 *
 *   - A replica that has been ready is stopped only after it was drained, unless it has failed.
 *   - An update replaces one replica at a time. It halts at the first that does not become ready,
 *     or that fails more requests than the old ones. The new one starts first. Only if the queue
 *     has no room for it does the old one make room, unless that would not help. The only ready
 *     replica does so only with `gap`. A draining replica delays only a successor without room.
 *   - While a version is on trial, a replica that loses its GPU starts again with its own version.
 *   - Clients' failed requests alone restart no replica. Failed checks or probes restart none that
 *     is working on its GPU, and slow readiness checks never take more than half of the replicas
 *     out of service.
 *   - A service sleeps only if no request is open after the links were removed, and, unless it
 *     yields, none is held.
 *   - It sleeps only if it can be expected to wake: a replica of its version has loaded, none is
 *     failing to start, and the caller knows no obstacle. So a failure stays visible, and a service
 *     that waits for a GPU keeps its place in the queue.
 *
 * lifecycle.c describes a replica's states, and rollout.c its replacement. A new decision needs a
 * scenario in tests/unit/core/service/; tests/model/model_service.c checks the guarantees.
 */
#ifndef DIVVY_CORE_SERVICE_CONTROLLER_CONTROLLER_H
#define DIVVY_CORE_SERVICE_CONTROLLER_CONTROLLER_H

#include "core/service/controller/state.h"

#define BACKOFF_FIRST_US (5 * CLOCK_SECOND)
#define BACKOFF_MAX_US (5 * CLOCK_MINUTE)
#define BACKOFF_RESET_US (10 * CLOCK_MINUTE) /* ready for so long: earlier failures are forgotten */
#define EXCUSED_MAX 8u                       /* further blameless ends in a row count as failures */
#define STALLED_US (5 * CLOCK_MINUTE)        /* requests open and the GPU idle for so long: hung */
#define ROOM_WAIT_US (CLOCK_SECOND / 2)      /* a successor is pending for so long: no room */
#define DRAIN_MIN_US (CLOCK_SECOND / 10)     /* for a connect() that has already followed a link */
#define LAST_REQUEST_US CLOCK_HOUR          /* a WebSocket must not keep another's place for ever */
#define SLEEP_ANSWER_US (10 * CLOCK_SECOND) /* no answer from the endpoint: stay awake */
#define YIELD_PAUSE_US CLOCK_MINUTE         /* asleep for another service to start, at most */
#define YIELD_RETRY_US (10 * CLOCK_MINUTE)  /* after requests have outlasted the drain time */

/* What the spec and the owner's commands ask for now. */
struct service_goal {
    uint32_t replicas;      /* while awake */
    bool endpoint;          /* if not, it is stopped after the last replica */
    bool endpoint_removed;  /* the spec has none, so it does not wait for the replicas */
    bool affinity;          /* clients stay at their replica until it leaves */
    int64_t sleep_after_us; /* 0: never */
    int64_t load_limit_us;
    int64_t drain_us;
    bool drain_stated; /* so it also limits a replica whose successor does not need its place */
    uint32_t ready_failures; /* in a row, before a replica is unready */
    uint32_t alive_failures; /* in a row, before it may be hung; 0: there is no liveness check */
    int64_t alive_period_us; /* the longest time that one liveness check and its pause take */
    /* With a loaded replica: that could not be started again. Without: none can start in time. */
    bool cannot_start;
    bool may_yield;  /* its spec lets it sleep early for another service */
    bool yield;      /* it is to do so now; see yield.h */
    bool holds_back; /* room is being made for another service, so it queues no further replica */
};

enum service_step_kind {
    STEP_NOTHING = 0,
    STEP_START,   /* submit a job. `replica` is a record in back-off, or NULL for a new one */
    STEP_LOADING, /* its job runs */
    STEP_READY,
    STEP_UNREADY,
    STEP_HOLD,      /* the update stops at this replica, which keeps running */
    STEP_RELEASE,   /* it continues */
    STEP_END_TRIAL, /* the version works */
    STEP_DRAIN,
    STEP_STOP,     /* cancel its job; it is not started again */
    STEP_FAIL,     /* cancel its job if that still runs; it is started again */
    STEP_BACK_OFF, /* the job of a failed replica has ended */
    STEP_FORGET,   /* the record has no job any more, and is deleted */
    STEP_ASK_SLEEP,
    STEP_SLEEP,
    STEP_WAKE,
};

struct service_step {
    enum service_step_kind kind;
    struct replica *replica;  /* points into the state; NULL for a step of the whole service */
    enum replica_cause cause; /* STEP_WAKE: CAUSE_YIELD if it has failed to yield */
    bool returns;             /* STEP_DRAIN, STEP_STOP: the next step starts it again elsewhere */
    /* STEP_START */
    uint32_t number, version;
    bool successor;
    uint64_t job_id; /* set by the caller; 0 if the submission was refused */
};

/* With STEP_NOTHING, *ret_wake_us is when a step may next be due by time alone, or INT64_MAX. */
struct service_step controller_next(const struct controller_state *s,
                                    const struct service_goal *goal, int64_t now_us,
                                    int64_t *ret_wake_us);
/*
 * Records the step. Invalidates pointers to records. Returns the one that it concerned, or NULL if
 * there is none any more. A started job is taken to be pending, and a cancelled one to be ending.
 */
struct replica *controller_apply(struct controller_state *s, const struct service_step *step,
                                 int64_t now_us);

/* ---- commands ---- */

/*
 * The spec has changed; `replaces` if the replicas must be replaced for that. Returns true if the
 * old spec is now the one for `undo`. It is not if it was itself still on trial.
 */
bool controller_update(struct controller_state *s, bool replaces, bool gap);
/* The caller swaps the spec with the previous one. */
void controller_undo(struct controller_state *s, bool gap);
/* It is judged only if it interrupts an update that is. */
void controller_restart(struct controller_state *s, bool gap);
/* The update in progress continues, whatever becomes of its new replicas' requests. */
void controller_force(struct controller_state *s);
/* Wakes the service, and ends every back-off. */
void controller_resume(struct controller_state *s, int64_t now_us);
/* No more than so many replicas are wanted now, so further ones will not be waking. */
void controller_limit_sleepers(struct controller_state *s, uint32_t replicas);
/* The cause of refused submissions may be gone: forgets them, and ends their back-off. */
void controller_retry_refused(struct controller_state *s, int64_t now_us);
/*
 * Call after loading the state. `rebooted`: its times are from an earlier boot. A drain begins
 * again, because the links may not have been removed yet.
 */
void controller_recover(struct controller_state *s, bool rebooted, int64_t now_us);

/* ---- queries ---- */

/* True while an active replica has another version than the service. */
bool controller_is_updating(const struct controller_state *s);
/* The replica at which an update has halted, because it fails to start or is held; or NULL. */
const struct replica *controller_update_blocker(const struct controller_state *s);
/* True while old replicas remain that the new ones' requests may keep. */
bool controller_is_judging(const struct controller_state *s);
/* The new replica that keeps them, because it is held or has had too few requests; or NULL. */
const struct replica *controller_awaited_replica(const struct controller_state *s, int64_t now_us);
/* What its requests are compared with. */
struct request_outcomes controller_old_outcomes(const struct controller_state *s);
/*
 * True if the successor of `old` waits for the room of a draining replica. That one must have the
 * same version, or a drain that an earlier update has left would delay `undo` for an hour.
 */
bool controller_awaits_drain(const struct controller_state *s, const struct replica *old);
/* When a draining replica stops at the latest. 0: its service may go on using its place. */
int64_t controller_drain_end_us(const struct controller_state *s, const struct service_goal *goal,
                                const struct replica *r);
/* The service's only ready replica, if it has exactly one; otherwise NULL. */
const struct replica *controller_only_ready(const struct controller_state *s);
/* While no active replica has a GPU: the one whose job has been pending longest. Else NULL. */
const struct replica *controller_first_waiting(const struct controller_state *s);
/* True if the replica went to sleep, and has not been ready since. */
bool controller_has_slept(const struct controller_state *s, const struct replica *r);
/* True if a replica has been loading since that time, or longer. */
bool controller_is_loading_since(const struct controller_state *s, int64_t since_us);
/*
 * The state to report. Never SERVICE_REMOVING, which only the caller knows. A service that is
 * waking is still SERVICE_SLEEPING: a request gets the same as before, and only waits less.
 */
enum service_state controller_shown_state(const struct controller_state *s,
                                          const struct service_goal *goal);
/* True if the service sleeps at times, and a request that finds no link can expect an answer. */
bool controller_would_wake(const struct controller_state *s, const struct service_goal *goal);

#endif
