/*
 * server.h - the HTTP and HTTPS server of divvy-exporter.
 *
 *     GET /metrics      divvyd's metrics; with ?dcgm=1, under dcgm-exporter's names
 *     GET /-/healthy    200 while this program works, regardless of divvyd
 *
 * Each connection has its own thread, up to SERVER_CONNECTIONS_MAX. It has SERVER_STEP_S seconds
 * for each step: sending a request, receiving the response, and starting the next request.
 */
#ifndef DIVVY_CMD_EXPORTER_SERVER_H
#define DIVVY_CMD_EXPORTER_SERVER_H

#include "cmd/exporter/scrape.h"
#include "cmd/exporter/web_config.h"

#define SERVER_CONNECTIONS_MAX 64u
#define SERVER_BY_ADDRESS_MAX 16u
#define SERVER_STEP_S 20

struct server;

/* Checks that the certificate matches the key and that the CA file is usable. -EINVAL if not. */
int server_check(const struct web_config *w, struct err *e);

/*
 * Starts serving on a listening socket, which the server owns until server_stop. `scrape` is
 * borrowed; `take_web` is taken on success. -EINVAL as for server_check.
 */
int server_start(int listen_fd, struct web_config *take_web, struct scrape *scrape,
                 struct server **ret, struct err *e);

/* Closes connections that have exceeded SERVER_STEP_S. Call it every second. */
void server_expire_connections(struct server *s);

/* Returns the configuration in use. Borrowed. */
const struct web_config *server_web_config(const struct server *s);

/*
 * Stops accepting, closes all connections, and returns the socket. It keeps listening, so the next
 * server serves clients that connect in between. Returns -1 for NULL.
 */
int server_stop(struct server *s);

#endif
