/*
 * divvyd_client.h - a question to divvyd that nobody waits for: its answer comes in the loop.
 *
 * divvyd may be away, busy, or wait for a driver that hangs; the kubelet gets its answers
 * all the same. libdivvy's calls block, so this has the same HTTP without waiting.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_DIVVYD_CLIENT_H
#define DIVVY_KUBERNETES_TRANSPORT_DIVVYD_CLIENT_H

#include "kubernetes/transport/loop.h"

struct divvyd_call;

/*
 * `code` 0: `text` is divvyd's JSON, there for the time of the call. Else it is a sentence that says
 * why there is none, and `code`:
 *   -EHOSTDOWN, -ETIMEDOUT  divvyd does not answer; it may have done what was asked
 *   -EAGAIN                 it cannot at the moment
 *   -EBUSY                  something else has to end first
 *   -EREMOTEIO              it refuses
 */
typedef void divvyd_response_fn(void *arg, int code, const char *text);

/* Divvy's socket below `root`, which ends without a slash. -ENAMETOOLONG with a sentence. */
int divvyd_check_socket_path(const char *root, struct err *e);

/*
 * Sends it. `told` is called exactly once, later, after `timeout_us` at the latest; the question is
 * gone then.
 */
struct divvyd_call *divvyd_call_start(struct loop *l, const char *root, const char *method,
                                      const char *path, const char *json, int64_t timeout_us,
                                      divvyd_response_fn *told, void *arg);
/* Gives it up; nobody is told. NULL is fine. */
void divvyd_call_cancel(struct divvyd_call *a);

#endif
