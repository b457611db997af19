/*
 * endpoint.h - the event loop of divvy-endpoint, the built-in HTTP endpoint of one service.
 *
 * It relays one request per connection to a replica (balancer.h), and holds requests while there
 * is none. It knows divvyd only through the files of host/servicedir/endpoint_files.h, so it keeps
 * serving while divvyd is down, and through every update of the service. It has one thread, which
 * the sleep handshake relies on.
 *
 * A client that closes its sending side is sent the first byte of the response; a reset then shows
 * that it has left. An upgrade to HTTP/2 is ignored, and other upgrades are relayed both ways. A
 * replica that closes without a response causes 502.
 *
 * For 10 s after the server has rejected the last request with 401 or 403, a new one counts only
 * after 1 s at a replica or 5 s on hold, so that rejected requests cannot prevent sleep.
 *
 * With a low open-file limit, it accepts fewer connections. At the limit, it closes one that has
 * been silent for a second without a complete request head. If the loop hangs, its heartbeat ages,
 * and divvyd shows the service as down.
 *
 * On SIGTERM, it refuses held requests, except those that wait for their turn at a full replica. It
 * has the longer of `drain` and `kill_wait` to complete these and the open ones. A successor waits
 * up to 5 s for the lock that it releases with the port.
 */
#ifndef DIVVY_CMD_ENDPOINT_ENDPOINT_H
#define DIVVY_CMD_ENDPOINT_ENDPOINT_H

#include "cmd/endpoint/exchange.h"

/* Descriptors that are needed besides those of the client connections. */
#define ENDPOINT_OWN_DESCRIPTORS (16 + SAVED_MODELS_MAX)

/* The job that this process runs as, for its status file; 0 outside a job. */
uint64_t endpoint_job_id(void);

/*
 * Serves until SIGTERM or SIGINT, then closes `take_listener`, unlocks `dir`, and returns when the
 * open requests have ended. `dir` is the service's directory, and must be the working directory.
 */
int endpoint_run(int dir, const struct endpoint_args *args, int take_listener, unsigned port,
                 const struct exchange_limits *limits, struct err *e);

#endif
