/*
 * api.h - the HTTP interface of divvyd, on a unix socket.
 *
 * This room speaks HTTP and JSON, knows who is calling (from the kernel, never
 * from the message), decides who may do what, reads bodies strictly, and words
 * the answers. What the answers say comes from the daemon through `struct
 * api_ops`. docs/openapi.yaml describes the interface; routes.c holds the
 * table.
 *
 * The daemon owns the loop. It watches one descriptor and one deadline:
 *
 *     int fd = api_listen("/run/divvy/divvyd.sock", 0666, e);
 *     struct api_config cfg = { .listen_fd = fd, .ops = &ops, .ctx = d, … };
 *     struct api *api;
 *     api_open(&cfg, &api, e);
 *     watch(api_fd(api), EPOLLIN);
 *     on every turn:  api_run(api); …commit…; api_answer_…(); api_run(api) if anything was answered
 *     sleep at most:  api_timeout_us(api, now)
 *
 * Reading ops (job, jobs, inventory, daemon, why) fill views at once. Writing
 * ops (submit, act, set_gpu) get a `struct api_request` and answer when the
 * transaction of that turn is on disk, with exactly one api_answer_…() each:
 * in the op itself or any time later. A client that has left meanwhile makes
 * no difference: the call is still owed, and is then silent.
 *
 * Where the daemon has to find out first who somebody is, `admit_caller` says no, and the
 * request waits until api_recheck_callers finds it let in.
 *
 * Long polls (`GET /v1/jobs/ID/wait`, `GET /v1/events`) are kept here: the daemon calls
 * api_job_changed whenever a job's state changed, api_notify_events when there are new
 * events, and nothing more.
 *
 * Whoever connects costs little: so many connections in all and by user, a
 * request is whole within seconds or dropped, an answer taken within a minute,
 * and the requests and answers that are under way hold 64 MiB at most, 16 MiB
 * of one user.
 *
 * A long list is made once for all who ask for it at the same time (list_cache.c).
 *
 * All calls come from one thread. Nothing here blocks.
 */
#ifndef DIVVY_DAEMON_API_API_H
#define DIVVY_DAEMON_API_API_H

#include "base/text.h"
#include "core/job/job_json.h"
#include "core/proto/job_signal.h"
#include "core/proto/layout_request.h"
#include "core/proto/lease.h"
#include "core/proto/scheduler_offer.h"
#include "core/proto/health_request.h"
#include "core/proto/maintenance_request.h"
#include "core/proto/usage_ledger.h"
#include "core/proto/fairshare_report.h"
#include "core/job/api_views.h"

#define API_BODY_MAX (1024u * 1024u) /* of a request; arguments and environment fit four times */
#define API_WAIT_MAX_US (60 * CLOCK_SECOND) /* one long poll; clients ask again */
#define API_CALLER_GROUPS_MAX 1024

/* The process at the other end, as the kernel says (SO_PEERCRED, SO_PEERGROUPS). */
struct api_caller {
    uid_t uid;
    gid_t gid;
    pid_t pid;
    gid_t *groups; /* supplementary */
    size_t group_count;
    bool is_operator; /* root, the daemon's own user, or in the operators' group */
};                    /* what ops are handed is valid during that call alone */

struct api;
struct api_request; /* one that waits for its answer */
struct api_jobs;    /* a list that is being written */

/* A job, or with `indices` tasks of the array that begins with it. */
struct api_tasks {
    uint64_t id;
    const char *indices; /* NULL: the job, or all of the array */
};
#define API_TASKS_MAX 1000u

/* {"id", "code", "message"} at the end of a list. */
void api_add_failure(json_t *failed, uint64_t id, const struct err *e);

struct api_ops {
    /*
     * Is it known who this is? Asked before each request that may change something,
     * and again whenever api_recheck_callers is called; until it says true the request
     * waits, and nobody else does. NULL: always.
     */
    bool (*admit_caller)(void *ctx, const struct api_caller *who);

    /*
     * Queue a job. The spec is the daemon's from here on (job_spec_done). It has
     * passed job_spec_check, but for `account`, which is NULL when none was
     * named: the daemon fills in the user's own, or refuses. Answer:
     * api_respond_submitted, or api_respond_error.
     */
    void (*submit)(void *ctx, struct api_request *req, const struct api_caller *who,
                   struct job_spec *take_spec);
    /*
     * Queue 1 to JOB_BATCH_MAX jobs in one transaction. The list and its specs are
     * the daemon's from here on; each has passed what `submit`'s has. Answer:
     * api_respond_json with {"ids", "notes", "cards", "refused"} (docs/openapi.yaml).
     */
    void (*submit_many)(void *ctx, struct api_request *req, const struct api_caller *who,
                        struct job_spec *take_specs, size_t count);

    /*
     * Cancel, hold, release or requeue a job that exists and is `who`'s, or
     * anybody's for an operator; ended jobs come here, too (say -EALREADY).
     * `indices` (as in core/job/array.h; borrowed): tasks of the array that begins
     * with this job; NULL: the job, or all of that array. Answer: api_respond_ok
     * (it is told to end, say, it need not be over), or api_respond_error.
     */
    void (*act)(void *ctx, struct api_request *req, const struct api_caller *who, uint64_t id,
                enum job_action what, const char *indices);

    /*
     * The same for many, in their order and in one transaction, so that nothing starts in
     * between. `who` may do that to each. `take_failed`: those that were refused before.
     * Answer: api_respond_json with {"done", "failed"} (docs/openapi.yaml).
     */
    void (*act_many)(void *ctx, struct api_request *req, const struct api_caller *who,
                     const struct api_tasks *items, size_t count, enum job_action what,
                     json_t *take_failed);

    /* Sends what runs of it a signal. As `act` otherwise. */
    void (*signal)(void *ctx, struct api_request *req, const struct api_caller *who, uint64_t id,
                   const struct job_signal *s, const char *indices);

    /*
     * Changes a job that exists, as `act`. `take_change` (core/proto/job_change.h) is the daemon's
     * from here on. Answer: api_respond_ok or api_respond_error.
     */
    void (*change)(void *ctx, struct api_request *req, const struct api_caller *who, uint64_t id,
                   json_t *take_change);
    /* Submits a job of the caller's own once more, with that change, which may be empty. As `submit`. */
    void (*again)(void *ctx, struct api_request *req, const struct api_caller *who, uint64_t id,
                  json_t *take_change);

    /*
     * Pool or mode of a card, or both: -1 leaves it, else enum gpu_pool, enum
     * gpu_mode. `who` is an operator. Answer: api_respond_ok or api_respond_error.
     */
    void (*set_gpu)(void *ctx, struct api_request *req, const struct api_caller *who,
                    uint32_t ordinal, int pool, int mode);

    /*
     * Change layouts. The order is the daemon's from here on (layout_request_done).
     * `who` is an operator. Answer: api_respond_json with the change as it is then
     * (it may go on for long), or api_respond_error.
     */
    void (*change_layout)(void *ctx, struct api_request *req, const struct api_caller *who,
                          struct layout_request *take_order);
    /* Calls the open change off. Answer: api_respond_ok or api_respond_error. */
    void (*stop_layout)(void *ctx, struct api_request *req, const struct api_caller *who);
    /*
     * Begin or end maintenance. `who` is an operator. Answer: api_respond_json with
     * how it stands then, or api_respond_error.
     */
    void (*change_maintenance)(void *ctx, struct api_request *req, const struct api_caller *who,
                               const struct maintenance_request *o);
    /* New reference; never NULL. */
    json_t *(*maintenance)(void *ctx);
    /* Cards are well, or are to be out. `who` is an operator. Answer: api_respond_json, or an error. */
    void (*change_health)(void *ctx, struct api_request *req, const struct api_caller *who,
                          const struct health_request *o);
    /* New reference; never NULL. */
    json_t *(*health)(void *ctx);
    /* Starts a reload of the configuration. 1: started; 0: the file is unchanged. */
    int (*reload)(void *ctx, struct err *e);

    /* A lease (core/proto/lease.h). Answer: api_respond_json with it when its slice is there, or an error. */
    void (*make_lease)(void *ctx, struct api_request *req, const struct api_caller *who,
                       const struct lease_request *o);
    /* Answer: api_respond_ok or api_respond_error. */
    void (*end_lease)(void *ctx, struct api_request *req, const struct api_caller *who,
                      uint64_t id);
    /* All; one, or -ENOENT; what its holder is told and may open. New references. */
    json_t *(*leases)(void *ctx);
    int (*lease)(void *ctx, uint64_t id, json_t **ret, struct err *e);
    int (*grant)(void *ctx, const struct api_caller *who, uint64_t id, json_t **ret, struct err *e);
    /* The caller's own step is kept to the parts of that job. New reference. */
    int (*confine)(void *ctx, const struct api_caller *who, const struct lease_step *step,
                   json_t **ret, struct err *e);
    /* As end_lease. */
    void (*return_lease)(void *ctx, struct api_request *req, const struct api_caller *who,
                         const struct lease_key *key);

    /* Parts that another scheduler may give out at any moment; takes what the offer owns. */
    void (*offer)(void *ctx, struct api_request *req, const struct api_caller *who,
                  struct offer *take);

    /* The last change, and what each card is to keep. New reference; never NULL. */
    json_t *(*layout)(void *ctx);

    /* -ENOENT where there is no such job. Strings must live until the next turn. */
    int (*job)(void *ctx, uint64_t id, struct job_view *ret, struct err *e);

    /*
     * Jobs that have not ended: calls api_jobs_add for each that matches, by
     * ascending id, until it returns false.
     */
    int (*jobs)(void *ctx, const struct job_filter *filter, struct api_jobs *out, struct err *e);
    /*
     * The same where the filter names states of jobs that ended, of which there may be millions,
     * or wants details, which the store has. Answer: api_respond_jobs or api_respond_error.
     */
    void (*ended_jobs)(void *ctx, struct api_request *req, const struct job_filter *filter);

    /* The cards as they are now; borrowed until the next turn. Never NULL on 0. */
    int (*inventory)(void *ctx, const struct inventory **ret, struct err *e);
    /*
     * The same after a look at the driver that began later than this. Answer:
     * api_respond_json with it; where no look succeeds within seconds, with the last one.
     */
    void (*look)(void *ctx, struct api_request *req);

    void (*daemon)(void *ctx, struct daemon_view *ret);

    /* Attempts that ended, in that order. Answer: api_respond_jobs or api_respond_error. */
    void (*history)(void *ctx, struct api_request *req, const struct history_filter *filter);

    /* Fills in the lines of a ledger whose `by` and days are set; ended by the caller. */
    int (*usage)(void *ctx, struct ledger *ret, struct err *e);
    /* The share tree; ended by the caller (fairshare_report_done). */
    void (*shares)(void *ctx, struct fairshare_report *ret);

    /*
     * What happened after the event of that number, as JSON text: 1 and `ret`, which is the
     * room's then. 0: nothing yet, and the request waits; with `over` its time is over, and it is
     * told even that, unless a moment more is needed.
     */
    int (*events)(void *ctx, uint64_t after, bool over, char **ret, size_t *ret_len, struct err *e);

    /* Adds what Prometheus is told, in its text format; `dcgm`: in dcgm-exporter's names, too. */
    void (*metrics)(void *ctx, bool dcgm, struct text *page);

    /* Ended by the caller (why_view_done). -ENOENT. */
    int (*why)(void *ctx, uint64_t id, struct why_view *ret, struct err *e);
};

struct api_config {
    int listen_fd; /* a listening unix stream socket; the api closes it */
    const struct api_ops *ops;
    void *ctx;
    bool has_operators; /* operators_gid is a group */
    gid_t operators_gid;
    bool private_root;         /* own uid (and root) only; everybody who gets in is operator */
    unsigned connections_max;  /* 0: 1024 */
    unsigned per_uid_max;      /* 0: 128; operators have no such cap */
    unsigned half_request_s;   /* a request that is not whole after so long is dropped; 0: 10 */
    struct now (*clock)(void); /* NULL: clock_now */
};

/*
 * Makes the socket, ready to accept, non-blocking and close-on-exec. A socket
 * file that is left over from before is replaced; the caller holds the lock of
 * its root, so nobody answers there. -ENAMETOOLONG above 107 bytes of path.
 */
int api_listen(const char *path, mode_t mode, struct err *e);

/* On failure listen_fd is left open and nothing was made. */
int api_open(const struct api_config *cfg, struct api **ret, struct err *e);
/* Drops all connections. Requests still owed an answer stay valid; answering them is silent. */
void api_close(struct api *api);

/* One descriptor that becomes readable whenever api_run has something to do. */
int api_fd(const struct api *api);
/* Accepts, reads, calls ops, writes, answers long polls whose time is over. */
void api_run(struct api *api);
/* Microseconds until api_run must be called even without the descriptor; -1: never. */
int64_t api_timeout_us(const struct api *api, struct now now);
/* Requests that are owed an answer: true while a turn has something to commit for. */
bool api_has_pending_responses(const struct api *api);
/*
 * Stops accepting connections for good; new clients wait in the socket's backlog. True once only
 * long polls and idle connections are left, whose clients reconnect by themselves.
 */
bool api_drain(struct api *api);

/* A job's state changed: long polls on it are looked at in the next api_run. */
void api_job_changed(struct api *api, uint64_t id);

/* There are new events: whoever waits for some is looked at in the next api_run. */
void api_notify_events(struct api *api);

/* Requests whose callers are let in meanwhile go on in the next api_run. */
void api_recheck_callers(struct api *api);
/* Members of this group are operators from their next request on; `there` false: there is none. */
void api_set_operators(struct api *api, bool there, gid_t gid);

/* ---- answers: exactly one for each request that an op was given ---- */

/* Will nobody read its answer? It is owed all the same. */
bool api_client_disconnected(const struct api_request *req);

/* `note`: something the submitter should know ("you get a 1g.10gb slice …"); NULL: nothing. */
/* `take_gpus`: names of the kinds of card that it may run on; NULL: nothing to choose from. */
void api_respond_submitted(struct api_request *req, uint64_t id, json_t *take_gpus,
                           const char *note);
void api_respond_ok(struct api_request *req, const char *note);
void api_respond_json(struct api_request *req, json_t *take_json);
/*
 * The code of `e` chooses the status: -EINVAL and -ERANGE 400, -EPERM and
 * -EACCES 403, -ENOENT 404, -EBUSY, -EEXIST and -EALREADY 409, -E2BIG and -EFBIG
 * 413, -EDQUOT and -EAGAIN 429, -ENOSPC, -EROFS, -EIO and -ENODEV 503, else 500.
 */
void api_respond_error(struct api_request *req, const struct err *e);

/* ---- lists ---- */

/* A page of at most `limit` jobs. Ended by api_jobs_free or api_respond_jobs. */
struct api_jobs *api_jobs_new(uint32_t limit);
void api_jobs_free(struct api_jobs *out); /* NULL is fine */
DEFINE_AUTO_PTR(struct api_jobs, api_jobs_free);

/* False: the page is full, stop. `last` is the largest id that `v` tells of. */
bool api_jobs_add(struct api_jobs *out, const struct job_view *v, enum job_visibility whom,
                  uint64_t last);
/* The same with a job that is JSON already; `number` is its place in the list, for the next page. */
bool api_jobs_add_text(struct api_jobs *out, const char *json, uint64_t number);
/* There is another page, though this one took all that it was told: of those above number `after`,
 * or of what was told last. */
void api_jobs_more(struct api_jobs *out, uint64_t after);
/* Older ones match as well, and are not in this list nor on its next pages. */
void api_jobs_older(struct api_jobs *out);

/* {"jobs": […], "next": …}, and "older": true where that was said. */
void api_respond_jobs(struct api_request *req, struct api_jobs *take_out);

#endif
