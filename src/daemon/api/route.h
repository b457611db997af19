/*
 * route.h - how a module of the daemon serves a path of the API.
 *
 * A file that has handlers ends with a table of them, which daemon/route_tables.c lists:
 *
 *     static int show_lease(struct daemon *d, struct route_call *c, struct err *e)
 *     {
 *         const struct lease_entry *l = lease_entry_find(d, c->id);
 *         return l ? route_reply(c, entry_json(l)) : err_set(e, -ENOENT, "there is no such lease");
 *     }
 *
 *     const struct api_route lease_routes[] = {
 *         { "GET", "/v1/leases/{}", ROUTE_ANYBODY, show_lease },
 *         { NULL },
 *     };
 *
 * Before a handler runs, the API checks the path (404), the method (405), that a route without
 * `query` has no parameters (400), the permission (403) and the body (400), in this order.
 */
#ifndef DIVVY_DAEMON_API_ROUTE_H
#define DIVVY_DAEMON_API_ROUTE_H

#include "daemon/api/query.h"
#include "daemon/api/request_parse.h"

/* Valid only during the handler, except for `req`. */
struct route_call {
    const struct api_route *route;
    struct api_request *req;
    const struct api_caller *who;
    uint64_t id;      /* {} in the path */
    const char *name; /* {name} in the path, or NULL */
    json_t *body;     /* as the route's `body` demands; borrowed */
    struct api_query query;
    json_t *reply; /* see route_reply */
};

enum route_permission {
    ROUTE_ANYBODY,  /* anyone who may connect */
    ROUTE_OWNER,    /* the owner of the job {}, and operators */
    ROUTE_OPERATOR, /* root, the daemon's own user, the operators' group */
};

struct api_route {
    const char *method;
    const char *path; /* "{}" stands for a number, and "{name}" for any one segment */
    enum route_permission permission;
    /*
     * A negative errno is sent at once, with the message in `e`. After 0 the request needs exactly
     * one response: route_reply, or now or later one of api.h. A handler that changes state
     * responds through daemon/commit/commit.h, also with a refusal.
     */
    int (*handler)(struct daemon *d, struct route_call *c, struct err *e);
    enum api_body body;
    const struct query_row *query; /* for route_read_query; NULL: no parameters are allowed */
    /* Replaces `handler` if the response needs no input and cannot fail. New reference. */
    json_t *(*view)(struct daemon *d);
};

/* Responds with status 200 as soon as the handler returns. Returns 0. */
static inline int route_reply(struct route_call *c, json_t *take_json)
{
    c->reply = take_json;
    return 0;
}

/* Reads the parameters into the struct that the route's `query` describes; see query_read. */
static inline int route_read_query(const struct route_call *c, void *object, struct err *e)
{
    return query_read(c->route->query, &c->query, object, e);
}

/* Sets c->body, for a handler that has a check of its own to make first. -EINVAL. */
int route_read_body(struct route_call *c, enum api_body kind, struct err *e);

/* The `find_job` of struct api_config. */
int route_find_job(const struct route_call *c, uint64_t id, struct job_view *ret, struct err *e);
/* The check of ROUTE_OWNER, for any job. -ENOENT, -EPERM. */
int route_check_owner(const struct route_call *c, uint64_t id, struct err *e);

#endif
