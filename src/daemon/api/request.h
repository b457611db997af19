/*
 * request.h - one request on its way through the room. Not for the daemon.
 *
 * A request belongs to its connection until that ends, and to the daemon while
 * an op owes it an answer; it is freed when neither holds it any more. While
 * it waits, its connection is suspended in libmicrohttpd; request_reply fills
 * the answer in and resumes it.
 */
#ifndef DIVVY_DAEMON_API_REQUEST_H
#define DIVVY_DAEMON_API_REQUEST_H

#include <microhttpd.h>
#include <sys/epoll.h>

#include "daemon/api/request_parse.h"
#include "base/map.h"

enum api_phase {
    PHASE_READING_REQUEST,  /* its next request is not whole yet */
    PHASE_PROCESSING,       /* for us */
    PHASE_SENDING_RESPONSE, /* its answer */
};

struct api_connection {
    struct api *api;
    int fd;
    struct api_caller caller;
    enum api_phase phase;
    int64_t since_boot_us;              /* in this phase */
    size_t held;                        /* bytes of its request and its answer */
    struct api_connection *prev, *next; /* all open ones of the api */
};

struct api_request {
    struct api *api;
    struct MHD_Connection *mhd;  /* NULL: the client has left */
    struct api_connection *from; /* valid while mhd is */
    struct text body;
    struct err foreign; /* code 0, or why nobody but a web page sends such headers */
    bool too_large;     /* as announced */
    size_t passed_over; /* bytes of a body that was refused while it came */
    bool no_room;       /* too much is under way already */
    bool routed;
    bool suspended;
    bool hung_up;             /* the client, while it waited */
    bool awaits_admission;    /* its caller is not let in yet */
    bool owed;                /* an op has it and will answer */
    unsigned status;          /* 0: no answer yet */
    const char *allow;        /* with 405: what would work */
    const char *content_type; /* NULL: JSON */
    char *answer;
    size_t answer_len;
    struct list_cache_entry *shared; /* in place of `answer` */
    void *list_key;                  /* what it asks for, while that may be shared; owned */
    size_t list_key_len;
    int64_t list_begun_us;
    uint64_t id; /* {id} or {gpu} of the path; of one that listens, the last event it knows */
    /* Long poll, while `waits`. */
    bool waits;
    bool listens; /* to events, not to a job */
    bool look;    /* there may be something to say */
    enum api_until until;
    int64_t deadline_boot_us;
    struct api_request *prev, *next; /* all suspended requests of the api */
};

struct api {
    struct api_config cfg;
    struct MHD_Daemon *mhd;
    int epoll_fd;   /* listen_fd, MHD's epoll, and who is suspended (for hang-ups) */
    int reserve_fd; /* let go to refuse properly when descriptors are out */
    uid_t own_uid;
    struct map per_uid; /* uid -> number of connections, as a pointer value */
    unsigned connections;
    struct api_connection *open;
    struct map held_by;              /* uid -> bytes of requests and answers, as a pointer value */
    size_t held;                     /* of all */
    int64_t look_boot_us;            /* slow ones are looked for again then */
    struct list_cache_entry *shared; /* lists that others may be given, too */
    struct map told; /* uid -> boot µs of the last answer that was his alone, as a pointer value */
    struct api_request *suspended;
    size_t owed;
    bool draining, closing;
};

/* Fills in the answer (JSON, taken) and resumes the connection if it was suspended. */
void request_reply(struct api_request *req, unsigned status, json_t *take_json);
/* The same with text that is JSON already. */
void request_reply_text(struct api_request *req, unsigned status, char *take_text, size_t len);
void request_reply_error(struct api_request *req, const struct err *e);
/* With a status of HTTP's own (404 for a path, 405, 413). */
void request_reply_problem(struct api_request *req, unsigned status, const char *code,
                           const char *message);

/* The page as it is; what `out` holds is gone afterwards, and api_jobs_free is still to come. */
void jobs_reply(struct api_request *req, struct api_jobs *out);

/* {"error":{"code":…,"message":…}} */
json_t *problem_json(const char *code, const char *message);
unsigned problem_status(int err_code);
const char *problem_code(int err_code);

/* Finds the route and calls its handler. Afterwards it has an answer, is owed one, or waits. */
void request_route(struct api_request *req, const char *method, const char *url);

/* May this caller see what only owner and operators get to see? */
bool caller_owns(const struct api_caller *c, const struct job_view *v);

/* Off the list of the suspended, and no longer watched for a hang-up. */
void request_unlink(struct api_request *req);

/* Answers a long poll if there is something to say or its time is over. */
void long_poll_check(struct api_request *req, struct now now);
struct now api_now(const struct api *api);

/* ---- list_cache.c ---- */

/*
 * Answers with a list that was just made for the same `key`, if there is one that is no
 * older than what this caller was told last. Else false, and the list that is made
 * is to be given to list_cache_add.
 */
bool list_cache_reply(struct api_request *req, const void *key, size_t len);
void list_cache_add(struct api_request *req, char *take_text, size_t len);
/* Queues the answer that list_cache_reply or list_cache_add gave. */
enum MHD_Result list_cache_send(struct api_request *req);
/* The request is over. */
void list_cache_release(struct api_request *req);
/* The caller got an answer that was his alone. */
void list_cache_note_private_response(struct api_request *req);
void list_cache_done(struct api *api);

/* ---- connection_limits.c ---- */
#define API_BUFFERED_MAX (64u * 1024u * 1024u)
#define API_BUFFERED_BY_UID_MAX (16u * 1024u * 1024u) /* operators have no such cap */
#define API_BUFFERED_SMALL (64u * 1024u)              /* so much everybody may hold at any time */

void connection_track(struct api *api, struct api_connection *c);
void connection_untrack(struct api_connection *c);
/* Its time starts anew. */
void connection_set_phase(struct api_connection *c, enum api_phase phase);
/* May this connection hold so many bytes more? */
bool connection_may_buffer(const struct api_connection *c, size_t more);
void connection_add_buffered(struct api_connection *c, size_t more);
/* All that it holds. */
void connection_release_buffered(struct api_connection *c);
/* Closes connections that are too slow with their request, or with taking the answer. */
void connections_close_slow(struct api *api, struct now now);
/* When that is due again; -1: nobody is connected. */
int64_t connections_timeout_us(const struct api *api, struct now now);

#endif
