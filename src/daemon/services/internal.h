/*
 * internal.h - private state of the services module. Include it only within services/.
 */
#ifndef DIVVY_DAEMON_SERVICES_INTERNAL_H
#define DIVVY_DAEMON_SERVICES_INTERNAL_H

#include "daemon/services/services.h"

#include "core/service/controller/controller.h"
#include "core/service/controller/replica_count.h"
#include "daemon/daemon.h"
#include "daemon/jobs/jobs.h"
#include "daemon/queue/replica_jobs.h"
#include "host/servicedir/endpoint_files.h"
#include "host/servicedir/replica_status.h"
#include "host/servicedir/servicedir.h"

#define AVOID_GPU_FAILURES 2u /* of a replica in a row, before another GPU is tried */

/* What this divvyd has seen and done for one job of a service. Not stored. */
struct replica_runtime {
    uint64_t serial;
    sd_event_source *watch;       /* on its directory; NULL: it is polled */
    bool stale;                   /* read its status again */
    bool missing;                 /* there was no status file */
    bool ended;                   /* according to its job directory; that may not be saved yet */
    struct replica_status status; /* of the endpoint: only `loaded` and `error` */
    bool published;
    char problem[ERR_TEXT_MAX]; /* why it is not published */
    bool drain_requested;
    bool launched;              /* it was allowed to start loading */
    uint64_t gated_by;          /* the job on its shared GPU whose loading it waits for; 0: none */
    int64_t gated_since_us;     /* 0: it has not had to wait */
    uint64_t peak_bytes;        /* of GPU memory, at the last sample */
    int64_t grew_us;            /* when that last grew, or the replica was launched */
    uint64_t cycles;            /* services.cycles when it was first seen pending */
    struct reason_clause moves; /* why it has to move; REASON_NONE: it never had to */
    int64_t used_us;            /* when it was first seen to have served a request; 0: not yet */
    struct replica_cpu cpu;
};

/* Where a replica was last ready, or is to start. A number has at most one of each kind. */
struct service_place {
    uint32_t number;
    struct placement placement; /* owned */
    bool promised;              /* its predecessor, or another model, is leaving it to this one */
    int64_t unready_us;         /* since when its replica has not been ready; 0: it is */

    /* Not stored. */
    int64_t charged_us; /* it stands idle, and is paid for until then; 0: it does not */
    uint64_t cycles;    /* services.cycles when that began */
};

/* The identity that a service's jobs are submitted with. */
struct service_owner {
    struct api_caller caller; /* `groups` is owned */
    char name[SERVICE_USER_SIZE];
};

/* Whether the service could start a replica, as last checked. Not stored. */
struct service_outlook {
    bool cannot_start;        /* as in service_goal */
    bool disk_full;           /* that is the cause, and it has no replica */
    int64_t unknown_since_us; /* since when a start has had no expected time; 0: it has one */
    int64_t due_us;           /* of the next check */
    struct reason reason;     /* why it cannot start */
};

/* The move of a replica to a GPU with fewer replicas of its service. Not stored. */
struct service_spreading {
    uint64_t mover;          /* the serial of the replica that is being replaced; 0: none */
    int64_t due_us;          /* of the next check */
    int64_t failed_until_us; /* a replica has failed on another GPU, so none moves before this */
};

/* What has become of the owner since their last command. Not stored. */
struct owner_rights {
    char problem[320]; /* why nothing may start; "": it may */
    size_t dropped_groups;
    int64_t check_boot_us; /* when to check again; 0: at once, for a new identity */
};

struct service {
    struct daemon *daemon;
    char *dir;

    /* Stored. */
    struct service_spec spec;
    struct service_spec *previous; /* NULL: none */
    struct controller_state state;
    struct service_owner owner;
    struct replica_scaling scaling;
    bool stopped, removing;
    char account[JOB_ACCOUNT_MAX + 1], qos[JOB_QOS_MAX + 1]; /* as last resolved */
    int64_t applied_wall_us;
    char applied_by[SERVICE_USER_SIZE];
    enum service_state shown;
    int64_t shown_wall_us;
    struct service_place *places;
    size_t place_count, place_alloc;

    struct owner_rights rights;
    struct replica_runtime **runtimes;
    size_t runtime_count, runtime_alloc;
    bool places_changed;   /* since they were stored */
    bool places_published; /* the scheduler was last given some */
    struct replica_count count;
    int64_t counted_wall_us; /* when `count` was computed; 0: it has to be */
    uint32_t kept_replicas;  /* as last passed to replica_reserve_placements */
    int64_t kept_wall_us;
    int64_t endpoint_idle_us;        /* as in its status, whose clock may differ from ours */
    struct endpoint_control control; /* as last written */
    struct endpoint_status reported; /* its last status */
    int64_t failed_us;               /* when `failing` last changed */
    int64_t next_keep_models_us;
    struct service_outlook outlook;
    struct service_spreading spreading;
    bool yields, holds_back; /* as in service_goal */
    bool endpoint_silent;
    char keys_problem[ENDPOINT_TEXT_SIZE]; /* why the listening endpoint accepts no key, or "" */
    bool control_written;
    bool files_stale; /* the links or other files may not match the state */
    bool files_failed;
    int64_t wake_boot_us, wake_wall_us;
};

struct services {
    struct service **all; /* by name */
    size_t count, alloc;
    uint64_t cycles; /* complete scheduling cycles since loading */
    bool cycle_owed; /* the last one did not count, because slices were being created */
    bool had_snapshot;
    gid_t group;                           /* of the published sockets */
    int64_t poll_boot_us;                  /* when to read all status files again */
    bool ticked;                           /* the controller has run since loading */
    int64_t yield_wake_us, yield_pause_us; /* the next choice is due then, and not made before */
    char *routes_written; /* describes the endpoints' lists of routes; NULL: write them again */
};

/* ---- table.c ---- */

struct service *services_find(const struct daemon *d, const char *name);
/* Adds a service without replicas, taking the spec's contents. */
struct service *services_add(struct daemon *d, struct service_spec *take_spec);
/* The spec that replicas of that version run. */
const struct service_spec *service_spec_of(const struct service *s, uint32_t version);
/* Replicas wanted while it is awake. */
uint32_t service_wanted(const struct service *s);
/* How long before it is needed a replica must start. */
int64_t service_lead_us(const struct service *s);
struct service_goal service_goal(const struct service *s);
/* Finds or creates the runtime of a record. */
struct replica_runtime *replica_runtime(struct service *s, const struct replica *r);
/* Its job, unless that has ended; otherwise NULL. */
struct job *replica_live_job(const struct service *s, const struct replica *r);

/* ---- services.c ---- */

/* Observes the service, and performs and saves all steps that are due. */
void service_reconcile(struct service *s);

/* ---- records.c: the stored form ---- */

int services_read_all(struct daemon *d, struct err *e);
/* Each requires an open transaction. A failure aborts it, so the state is loaded again. */
void service_save(const struct service *s);
void service_save_state(struct service *s);

/* ---- owner_rights.c ---- */

/*
 * The owner's identity without the groups that they have left. The caller frees ret->groups in any
 * case. Fails if the user is gone or may no longer run services.
 */
int service_owner_identity(const struct service *s, struct api_caller *ret, struct err *e);
/* Updates `rights`, and cancels queued jobs that would start with more than the owner has. */
void service_follow_owner(struct service *s, struct now now);

/* ---- adopt.c ---- */

/* Cancels running jobs that their service has no record of. Nothing else would ever end them. */
void services_cancel_strays(struct daemon *d);

/* ---- observe.c ---- */

/* Frees the runtimes that no record has any more. */
void service_prune_runtimes(struct service *s);
/* After keys were added or removed: sets the mode of the published sockets. */
void service_publish_again(struct service *s);
/* Refreshes every `seen`. */
void service_observe(struct service *s, struct now now);
/* After a snapshot: updates the activity of each replica's GPUs. */
void service_sample_gpus(struct service *s);

/* ---- replica_spec.c ---- */

/* The endpoint's --listen, such as "[::1]:8000". The caller frees. */
char *service_listen_text(const struct service_spec *spec);
/* Builds the job of a replica or the endpoint, and checks it as a submission by `owner`. */
int replica_spec_build(struct daemon *d, const struct service_spec *spec,
                       const struct api_caller *owner, uint32_t number, uint64_t serial,
                       struct job_spec *ret, struct err *e);
/* The attributes of a further replica, for replica_jobs.h. They borrow from the service. */
struct job_attrs replica_attrs(const struct service *s, const struct service_spec *spec,
                               uint32_t number);
/* NULL unless a small request can only get whole GPUs, which a mode could share. The caller frees. */
char *replica_warn_whole_gpu(const struct service *s);
/* NULL unless it sleeps, and may then have to wait for a job. The caller frees. */
char *replica_warn_waking(const struct service *s);
/* For the successor of a replica that moves only to be apart from the others. */
struct replica_hints replica_hints_to_spread(const struct service *s);
/* `r` may be NULL, for a further replica. */
struct replica_hints replica_hints_for(const struct service *s, const struct replica *r);

/* ---- steps.c ---- */

/* Performs and records the step. Requires an open transaction. */
void service_perform(struct service *s, struct service_step *step, struct now now);
/* Its last failure, with its server's output, or why it moved; no clause if it has no note. */
void replica_read_note(const struct replica *r, struct reason *ret);

/* ---- places.c ---- */

void service_places_done(struct service *s);
/* The placement of its job, or NULL. */
const struct placement *replica_held_placement(const struct service *s, const struct replica *r);
/* Before the steps: notes where its ready replicas are. */
void service_note_places(struct service *s);
/* After the steps: ends or moves places, charges for the idle ones, and has them kept free. */
void service_keep_places(struct service *s, struct now now);
/* Keeps a placement that other models are leaving to that replica. An empty one ends that. */
void service_promise_place(struct service *s, uint32_t number, const struct placement *placement);
/* NULL: there is none. */
const struct service_place *service_promised_place(const struct service *s);
/* True if a place waits for this replica, even if it has to yield at present. */
bool service_keeps_place_for(const struct service *s, const struct replica *r);
/* When the idle place of this replica lapses; 0: none is kept free. */
int64_t service_place_kept_until_us(const struct service *s, const struct replica *r);

/* ---- spreading.c ---- */

/* Between the observation and the steps: sets seen.move for a replica that is to spread out. */
void service_follow_spread(struct service *s, struct now now);
/* True if the replica replaces another only to be on a GPU with fewer of them. */
bool replica_spreads_out(const struct service *s, const struct replica *r);
/* Warns if one GPU's failure would end several ready replicas, and says what keeps them there. */
void service_warn_shared_gpu(struct service *s, struct now now, struct reason *ret);

/* ---- open_ports.c ---- */

/* Adds a sentence if the service has keys, and a replica's port is open or is expected to be. */
void service_explain_open_ports(struct service *s, struct text *t);

/* ---- outlook.c ---- */

/* Renews s->outlook. It costs a few placement searches. */
void service_check_outlook(struct service *s, struct now now);
/* The same if a check is due. A service that serves needs none until it is about to sleep. */
void service_follow_outlook(struct service *s, struct now now);
/* Sets seen.irreplaceable for the replicas whose successors are pending. */
void service_check_successors(struct service *s);
/* Before `r` drains for a pending successor that needs more than its place: keeps that room. */
void service_keep_room_for_successor(struct service *s, const struct replica *r);

/* ---- yielding.c ---- */

/* Forecasts the start of its first replica, if its owner's other services yield. */
enum room service_room_to_wake(struct service *s);
/* The service of the same owner for which room is being made; NULL: none is known. */
const struct service *service_yields_to(const struct service *s);
/* Adds a warning if services.gpus makes it take turns with other models beside an idle GPU. */
void service_warn_turns(const struct service *s, struct reason *ret);
/* True if a new replica could start once its present ones have ended, and no other job is pending. */
bool service_has_room_to_restart(struct service *s);
/* This thread's CPU time, which measures the cost of a forecast also on a busy host. */
int64_t forecast_clock_us(void);
/* Sets every service's `yields`, and has those reconciled for which it has changed. */
void services_choose_yields(struct daemon *d);

/* ---- announce.c ---- */

/* "chat.2" or "chat.endpoint". The caller frees. */
char *replica_name(const char *service, uint32_t number);
/* Such as "the service is idle". */
const char *replica_cause_text(enum replica_cause cause);
/* Adds a sentence on the new replica for whose requests the update waits, with both rates. */
void service_explain_hold(const struct service *s, const struct replica *r, struct reason *ret);
/* Tells viewers that its view has changed. */
void service_mark_changed(const struct service *s);
/* Logs the step, which has just been recorded, and emits its event. `r` may be NULL. */
void service_announce_step(const struct service *s, const struct service_step *step,
                           const struct replica *r, struct now now);
/* The same for a command, such as "scaled to 3 replicas". */
void service_announce(const struct service *s, const char *change, const char *message);

/* ---- files.c ---- */

/* After a commit: makes the links, drain requests and the endpoint's control file match. */
void service_sync_files(struct service *s);
/* The probe that the endpoint may send now, or "". */
const char *service_probe(const struct service *s);
/*
 * The replica, of any service, for whose loading the placed job has to wait; 0: none. The job waits
 * up to 10 minutes for a server that is given a fraction of the memory, because that server counts
 * what others allocate meanwhile as its own, and up to one minute for any other server.
 */
uint64_t replica_load_blocker(const struct job *j, const struct replica_runtime *run);

/* ---- kept_models.c ---- */

/* After a change in the endpoint's directory. `dir` is the service's. */
void service_keep_models(struct service *s, int dir, int64_t now_us);
/* Before an endpoint starts. */
int service_restore_models(const struct service *s, int dir, struct err *e);
/* When the service is deleted. */
void service_forget_models(const struct service *s);

/* ---- routes.c ---- */

/* -EEXIST, -EDQUOT: a service of `uid` with this spec cannot have its port or its model. */
int services_check_port(const struct daemon *d, const struct service_spec *spec, uid_t uid,
                        struct err *e);
/* Writes the list of the services that share its port, if it has a model. */
int service_write_routes(const struct service *s, struct err *e);
/* After a commit: does so for all services, if a list has changed. */
void services_sync_routes(struct daemon *d);

/* ---- view.c ---- */

enum service_state service_shown_state(const struct service *s);
/*
 * While requests fail at every ready replica: until when it is down unless one succeeds. Else 0.
 * That is a minute after the last failure. One client's failures alone do not count.
 */
int64_t service_failing_until_us(const struct service *s);
/* 0: unknown. */
struct replica_wait {
    int64_t expected_wall_us; /* its start */
    int64_t
        retry_wall_us; /* the same, or else its earliest start if no request can wait for that */
};
/* Adds why a replica's job has not started. */
struct replica_wait replica_explain_wait(struct service *s, const struct replica *r,
                                         struct reason *ret);
json_t *service_to_json(struct service *s, const struct api_caller *who);
/* -EPERM unless `who` is the owner or an operator. */
int service_check_manager(const struct service *s, const struct api_caller *who, struct err *e);
/* True for the owner and root, who alone read its variables and choose what it runs. */
bool service_acts_as_owner(const struct service *s, const struct api_caller *who);
/* -ENOENT with a message. */
int services_lookup(const struct daemon *d, const char *name, struct service **ret, struct err *e);

#endif
