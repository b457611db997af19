/*
 * connection_set.h - the open connections of a server that has a thread for each. Thread-safe.
 *
 * The server owns the sockets. The set only shuts one down; its thread then notices, and the server
 * removes the connection before it closes the socket.
 *
 * Call connection_set_close_all before MHD_stop_daemon. Before 1.0.1, libmicrohttpd crashes if a
 * thread rejects a malformed request while the daemon stops.
 */
#ifndef DIVVY_HOST_TCP_CONNECTION_SET_H
#define DIVVY_HOST_TCP_CONNECTION_SET_H

#include <stdint.h>

struct connection_set;
struct open_connection;

struct connection_set *connection_set_new(void);
void connection_set_free(struct connection_set *set); /* it must be empty */

/*
 * Adds a socket that no thread reads yet. After connection_set_close_all, it shuts the socket down,
 * discards its input and returns NULL, which the next two functions ignore.
 */
struct open_connection *connection_set_add(struct connection_set *set, int fd);
void connection_set_remove(struct connection_set *set, struct open_connection *take_connection);
void connection_set_restart_timeout(struct connection_set *set, struct open_connection *c);

/* Shuts down the connections that were neither added nor restarted within `timeout_us`. */
void connection_set_expire(struct connection_set *set, int64_t timeout_us);

/* Shuts down all connections, and waits until other threads have removed them. */
void connection_set_close_all(struct connection_set *set);

#endif
