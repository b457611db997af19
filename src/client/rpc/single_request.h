/*
 * single_request.h - a single request to divvyd.
 */
#ifndef DIVVY_CLIENT_RPC_SINGLE_REQUEST_H
#define DIVVY_CLIENT_RPC_SINGLE_REQUEST_H

#include "client/rpc/client.h"
#include "client/rpc/http_response.h"

/* Answers requests in place of divvyd, inside this process. */
struct client_backend {
    int (*request)(void *state, const char *method, const char *path, json_t *body, json_t **ret,
                   struct err *e);
    void (*free)(void *state);
    void *state;
};

/* The client takes `backend->state`. It supports neither client_forward nor client_get_text. */
struct client *client_open_backend(const struct client_backend *backend);
bool client_has_backend(const struct client *c);

/*
 * Says that the caller waits for the jobs that it submits from now on, so they fail instead of waiting
 * for their directory.
 */
void client_set_fail_fast(struct client *c, bool fail_fast);

/*
 * Sends `body` (borrowed; may be NULL) and waits at most timeout_ms for the response. For an HTTP
 * status below 300, returns 0 with the JSON in `ret` (may be NULL). Otherwise returns divvyd's
 * error. client.h lists the codes.
 */
int client_request(struct client *c, const char *method, const char *path, json_t *body,
                   int timeout_ms, json_t **ret, struct err *e);

/*
 * Like client_request, for a proxy: appends divvyd's response to `ret` unparsed, and returns its
 * HTTP status. `json` may be NULL. Fails only if there is no response.
 */
int client_forward(struct client *c, const char *method, const char *path, const char *json,
                   int timeout_ms, struct text *ret, struct err *e);

/*
 * Returns `code`. Until it restarts after an upgrade, divvyd refuses the new release's fields and
 * paths. So for -EINVAL and -ENOENT, this asks for its version, and adds to `e` if that differs.
 * client_request does so itself.
 */
int client_explain_refusal(struct client *c, int code, int timeout_ms, struct err *e);

/* Interprets a complete response as client_request does. */
int client_parse_response(const struct http_response *a, json_t **ret, struct err *e);

/* Appends `s` as the value of a query parameter, percent-encoded. */
void client_add_escaped(struct text *t, const char *s);

/* Returns true if the connection is open. It is closed after a request that got no response. */
bool client_is_connected(const struct client *c);

#endif
