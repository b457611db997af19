/*
 * router.h - checks API keys and routes by model, for an endpoint with --keys or --model.
 *
 * It stands between the request reader and the exchange, which sees only the requests that are
 * admitted and meant for this service. A refused one therefore wakes nothing and is not use.
 *
 *     head -> key? -> with --model: read the whole body -> this service: pass it to the exchange
 *                                                       -> another: hand it over (siblings.h)
 *
 * With --keys alone, a body is streamed as usual. A NULL router does nothing, so the loop and the
 * exchanges call these functions unconditionally.
 *
 * A model that no service has goes to the first server that lists it. If two servers list it with a
 * different `root`, they are different models, and the request gets 400.
 */
#ifndef DIVVY_CMD_ENDPOINT_ROUTER_ROUTER_H
#define DIVVY_CMD_ENDPOINT_ROUTER_ROUTER_H

#include "cmd/endpoint/exchange.h"
#include "host/servicedir/endpoint_routes.h"

#define ROUTER_BODY_MAX ((size_t)64 << 20)      /* of one request */
#define ROUTER_BUFFERED_MAX ((size_t)512 << 20) /* of all open requests */
#define ROUTER_QUESTIONS_MAX 128 /* open at once; beyond that, a server counts as asleep */
/* A key file and a socket for each route, a question to each replica, and a few for a handover. */
#define ROUTER_DESCRIPTORS (2 * ENDPOINT_ROUTES_MAX + 24 + ROUTER_QUESTIONS_MAX)

/* ---- for the loop ---- */

/*
 * Sets x->router if x->args need one, before exchanges_init. `dir` is the service's directory, and
 * `listener` is lent to new siblings.
 */
int router_start(struct exchanges *x, int dir, int listener, struct err *e);
/* After exchanges_done. */
void router_free(struct router *r);

/* Readable when router_run has work; -1: never. */
int router_fd(const struct router *r);
/* Call it before exchanges_advance in each iteration. `readable`: router_fd was. */
void router_run(struct router *r, bool readable, bool tick);
/* The longest that the loop may wait, in milliseconds; -1: no limit. */
int router_timeout_ms(const struct router *r);

/* After a change in the service's directory. */
void router_read_files(struct router *r);
/* Takes the requests that siblings have already sent, and no more. */
void router_stop(struct router *r);
/* True if a connection may be for another service. */
bool router_has_siblings(const struct router *r);
/* True if a sibling has been given a request since the last call. */
bool router_has_handed_over(struct router *r);

/* ---- for the exchanges ---- */

extern const struct request_reader_ops router_reader_ops;

/* Before each write to the replica: renames the model, or withholds the request until it can. */
void router_prepare_request(struct exchange *c);
/* When the outcome is known: before the exchange starts flushing, or is closed. */
void router_count(struct exchange *c);
/* The name of the key that admitted the request, or "". */
const char *router_key_name(const struct exchange *c);
/* Before the exchange is freed. */
void router_release(struct exchange *c);

/* Appends this endpoint's counts of requests, in the text format of Prometheus. */
void router_add_metrics(const struct router *r, struct text *out);

#endif
