/*
 * server.h - HTTP and HTTPS for the metrics, and nothing else.
 *
 *     GET /metrics          what divvyd says; with ?dcgm=1 in the names of dcgm-exporter
 *     GET /-/healthy        200 while this program works, whatever divvyd does
 *
 * A connection has a thread of its own, of which there are SERVER_CONNECTIONS_MAX at most,
 * and SERVER_STEP_S for each step: a request, its answer, the next request.
 */
#ifndef DIVVY_CMD_EXPORTER_SERVER_H
#define DIVVY_CMD_EXPORTER_SERVER_H

#include "cmd/exporter/scrape.h"
#include "cmd/exporter/web_config.h"

#define SERVER_CONNECTIONS_MAX 64u
#define SERVER_BY_ADDRESS_MAX 16u
#define SERVER_STEP_S 20

struct server;

/* Do certificate, key and authority fit? -EINVAL. */
int server_check(const struct web_config *w, struct err *e);

/*
 * Serves on a listening socket, which is the server's while it runs. `scrape` is borrowed;
 * `web` is taken on success. -EINVAL as server_check.
 */
int server_start(int listen_fd, struct web_config *take_web, struct scrape *scrape,
                 struct server **ret, struct err *e);

/* Hangs up on those who take too long. To be called every second. */
void server_expire_connections(struct server *s);

/* The configuration it runs with; borrowed. */
const struct web_config *server_web_config(const struct server *s);

/*
 * Stops accepting, ends all connections, and gives the socket back, which listens on: who
 * connects meanwhile is served by the next one. NULL is fine and gives -1.
 */
int server_stop(struct server *s);

#endif
