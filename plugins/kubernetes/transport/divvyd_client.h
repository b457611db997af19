/*
 * divvyd_client.h - asynchronous requests to divvyd.
 *
 * The kubelet must get its responses even if divvyd is down, busy or waiting for a hung driver.
 * libdivvy's calls block, so this module sends the same HTTP requests from the event loop.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_DIVVYD_CLIENT_H
#define DIVVY_KUBERNETES_TRANSPORT_DIVVYD_CLIENT_H

#include "kubernetes/transport/loop.h"

struct divvyd_call;

/*
 * If `code` is 0, `text` is divvyd's JSON, valid during the callback. Otherwise `text` is an error
 * message, and `code` is:
 *     -EHOSTDOWN, -ETIMEDOUT  no response; divvyd may still have executed the request
 *     -EAGAIN                 temporarily unavailable
 *     -EBUSY                  another operation must finish first
 *     -EREMOTEIO              divvyd rejected the request
 */
typedef void divvyd_response_fn(void *arg, int code, const char *text);

/* Checks that the socket path under `root` (no trailing slash) is short enough. -ENAMETOOLONG. */
int divvyd_check_socket_path(const char *root, struct err *e);

/*
 * Starts a request. `callback` is called exactly once from the loop, within `timeout_us`; the call
 * is freed then.
 */
struct divvyd_call *divvyd_call_start(struct loop *l, const char *root, const char *method,
                                      const char *path, const char *json, int64_t timeout_us,
                                      divvyd_response_fn *callback, void *arg);
/* Cancels a request without a callback. Accepts NULL. */
void divvyd_call_cancel(struct divvyd_call *a);

#endif
