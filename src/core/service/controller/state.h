/*
 * state.h - what the controller knows about one service.
 *
 * A `struct replica` follows one job. It is *active* while it fills its number, which includes
 * back-off, and *leaving* once it is being drained or stopped for good. A number has at most two
 * active records: the incumbent, and a successor that will replace it. Number 0 is the endpoint.
 *
 * Times are on the boot clock. The `seen` members are observations, which the caller refreshes
 * before each decision. Everything else is changed only by controller.h, and is stored.
 */
#ifndef DIVVY_CORE_SERVICE_CONTROLLER_STATE_H
#define DIVVY_CORE_SERVICE_CONTROLLER_STATE_H

#include <jansson.h>

#include "base/clock.h"
#include "base/err.h"
#include "core/service/service_view.h"

#define REPLICA_ENDPOINT 0u

enum replica_job {
    REPLICA_JOB_ENDED = 0, /* or there is none */
    REPLICA_JOB_PENDING,
    REPLICA_JOB_STARTING,
    REPLICA_JOB_RUNNING,
    REPLICA_JOB_ENDING,
};

/* Whether a replica has to leave its GPU, in order of urgency. */
enum move_urgency {
    MOVE_NONE = 0,
    MOVE_IF_ROOM, /* only once its successor is ready */
    MOVE_SOON,    /* likewise if a successor can start; otherwise without one */
    MOVE_NOW,     /* its GPU is unhealthy */
};

enum gpu_activity { GPU_ACTIVITY_UNKNOWN = 0, GPU_ACTIVITY_IDLE, GPU_ACTIVITY_BUSY };

/* Of the last requests that clients sent. One has ended when it has a status, or can get none. */
struct request_outcomes {
    uint32_t ended, failed;
};

struct replica_observation {
    enum replica_job job;
    bool no_room;   /* the job is pending, and the scheduler has passed it over */
    bool blameless; /* it is ending because of its GPU, a shutdown or a cancellation */
    bool exited;    /* the server has exited or cannot run, though its job may not have ended yet */
    bool irreplaceable; /* its pending successor could not start in its place */
    bool yields;        /* it is to leave its place to another service; set by yield_choose */
    bool beyond_limit;  /* its last reason to move was the limit on service GPUs */
    enum move_urgency move;
    uint32_t gpu; /* ordinal of its first GPU, once placed */

    bool passing;             /* enough readiness checks in a row have passed */
    uint32_t ready_failures;  /* in a row */
    bool slow;                /* the last of them timed out, and was not refused */
    uint32_t alive_failures;  /* in a row */
    int64_t alive_failing_us; /* when the first of them was seen */
    uint32_t open;            /* requests */
    int64_t open_since_us;    /* a request has waited for the GPU since then; 0: none does */
    bool drain_seen;          /* `open` was counted after its links were removed */
    /* Since when the endpoint has reported each kind of enum endpoint_silence; 0: it does not. */
    int64_t silent_us, trial_us, probe_us;
    int64_t worked_us; /* when its GPU or CPU was last busy while it was silent */

    /* Its clients' requests, as the endpoint reports them. */
    struct request_outcomes outcomes;
    bool asked;         /* it has been sent one, which may not have ended */
    int64_t failing_us; /* since when it is avoided for several failures in a row; 0: it is not */
    uint32_t probe_failures; /* in a row, since then; a full server's 503 is none */

    /* Every sample of its GPUs between the two times showed this. */
    enum gpu_activity activity;
    int64_t activity_from_us, activity_until_us;
};

/* Why a replica is started, drained or stopped. */
enum replica_cause {
    CAUSE_NONE = 0,
    CAUSE_UPDATE,
    CAUSE_MOVE,
    CAUSE_SCALE,
    CAUSE_SLEEP,
    CAUSE_YIELD, /* it sleeps early, for another service */
    CAUSE_EXITED,
    CAUSE_LOAD_TIMEOUT,
    CAUSE_HUNG,    /* liveness checks fail, and its GPU is not busy */
    CAUSE_STALLED, /* it answers no requests */
    CAUSE_REFUSED, /* its job could not be submitted */
    CAUSE_FAILING, /* it fails its clients' requests, and the probe too */
    CAUSE_COUNT,
};

#define REPLICA_NOTE_SIZE 768
#define REPLICA_NOTE_FACTS_SIZE 1024

struct replica {
    uint32_t number;
    uint32_t version;
    uint64_t serial; /* increases with each start in the service, and names its directory */
    uint64_t job_id; /* 0 in back-off */
    enum replica_state state;
    int64_t since_us;
    enum replica_cause cause; /* of its last drain or stop */
    bool successor;           /* an incumbent has the same number */
    bool replacement;         /* it was started as a successor, and has not been ready yet */
    bool failed;              /* STOPPING: it starts again afterwards */
    bool held; /* it last failed more requests than the old version; outlasts its restarts */
    /*
     * It has lost its place and is not ready again, nor has it failed twice. If it is leaving, a new
     * record is about to take its part.
     */
    bool returning;
    uint32_t failures; /* in a row */
    uint32_t excused;  /* blameless ends in a row */
    int64_t retry_us;  /* BACKOFF */
    int64_t ready_us;  /* when this job first became ready; 0: it has not */
    int64_t load_us;   /* how long that took */

    /* Stored for the caller. */
    uint32_t last_gpu; /* 1 + the ordinal of the GPU that its number last ran on; 0: none */
    bool cancelled;    /* after its last failure, its job had to be cancelled */
    char note[REPLICA_NOTE_SIZE]; /* its last failure, or why it moved */
    uint32_t note_public_bytes;   /* the rest of the note is its server's output; 0: unknown */
    /* The public part as a reason, in JSON; "": only its text is known. */
    char note_facts[REPLICA_NOTE_FACTS_SIZE];
    bool moved;  /* the note says why it moved */
    bool silent; /* CAUSE_STALLED: by its endpoint's evidence, not its GPU's */

    struct replica_observation seen;
};

enum service_sleep {
    SLEEP_AWAKE = 0,
    SLEEP_ASKING, /* the links are removed, and the endpoint has yet to confirm that it is idle */
    SLEEP_ASLEEP,
};

struct endpoint_observation {
    uint32_t open, held; /* requests */
    int64_t idle_since_us;
    int64_t used_us; /* when a request was last open, also at an earlier endpoint; 0: never */
    uint64_t sleep_confirmed; /* the last sleep request that it has answered with these counts */
};

struct controller_state {
    struct replica *replicas;
    size_t count, alloc;
    uint64_t last_serial;
    uint64_t restarts; /* of failed replicas, since the service was created */

    uint32_t version, previous_version, last_version;
    int64_t version_wall_us, previous_wall_us; /* when the first two were made; 0: unknown */
    uint32_t proven_version;                   /* the last that is known to load; 0: none */
    uint32_t endpoint_version;
    bool trial;      /* `version` has yet to show that it works, and `previous_version` works */
    bool unjudged;   /* the update does not wait for its new replicas' requests */
    bool gap;        /* the update may stop the only ready replica */
    int64_t load_us; /* the last loading time; 0: unknown */

    enum service_sleep sleep;
    int64_t sleep_since_us;  /* of this sleep state, or of a replica's last becoming ready */
    uint64_t sleep_request;  /* increases with each SLEEP_ASKING */
    uint32_t sleepers;       /* bit N: replica N went to sleep, and has not been ready since */
    bool yielding;           /* this sleep is for another service (yield.h) */
    int64_t yield_failed_us; /* when it last gave that up, because requests stayed open; 0: never */

    struct endpoint_observation seen;
};

void controller_state_done(struct controller_state *s);

bool replica_is_leaving(const struct replica *r);
/* Not leaving, and not the endpoint. */
bool replica_is_active(const struct replica *r);
/* READY or UNREADY. */
bool replica_has_loaded(const struct replica *r);
/* "update", "load-timeout", as in stored data. */
const char *replica_cause_name(enum replica_cause cause);
/* The other active record with its number, or NULL. */
struct replica *replica_partner(const struct controller_state *s, const struct replica *r);
/* The active replicas with another number that have loaded on its GPU. */
uint32_t replica_gpu_mates(const struct controller_state *s, const struct replica *r);
/* NULL: there is none. */
struct replica *controller_state_endpoint(const struct controller_state *s);
/* Replicas in that state, without the endpoint. */
uint32_t controller_state_count(const struct controller_state *s, enum replica_state state);

/* A replica's CPU time, and when it was read. Starts as all zeros. */
struct replica_cpu {
    int64_t used_us, read_us;
};

/* A generating server keeps a CPU busy (5% counts), also on a slice that reports no utilization. */
bool replica_uses_cpu(struct replica_cpu *last, int64_t used_us, int64_t now_us);

/* The stored form. New reference. */
json_t *controller_state_to_json(const struct controller_state *s);
/* -EINVAL. The caller calls controller_state_done in any case. */
int controller_state_from_json(json_t *json, struct controller_state *ret, struct err *e);

#endif
