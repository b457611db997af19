/*
 * siblings.h - how the endpoints that share a port pass sockets to each other.
 *
 * They all accept from one listening socket. A new endpoint gets it from a sibling, so no waiting
 * connection is lost when one leaves. Whichever accepts a connection reads the request, and hands
 * both to the endpoint of the request's model. After that the sender can exit.
 *
 * Each service has its own endpoint, so that its sleep, holding and balancing depend on no other.
 * SO_REUSEPORT would give each its own queue of connections, and reset those when it exits. The
 * whole request is read because the openai client puts `model` after the messages. The receiver
 * checks the key again. A request waits a minute for an endpoint that is not running.
 *
 * Each has the datagram socket NAME/endpoint/siblings.sock, which only its user can write to. The
 * first byte of a message is its type. Siblings may be of different releases, so this is stable:
 *
 *     'L' address   + a socket                 send the listening socket there, if it is for this address
 *     'R' request   + the client               serve this request (routed_request.h)
 *     'F'           + the client, a memfd      the same, for a request that is too large for a datagram
 *
 * Other types are ignored. The working directory must be the service's.
 */
#ifndef DIVVY_CMD_ENDPOINT_SIBLINGS_H
#define DIVVY_CMD_ENDPOINT_SIBLINGS_H

#include "base/text.h"

/* Returns this endpoint's socket, which does not block. */
int siblings_open(struct err *e);

/* Returns the listening socket of that service's endpoint. It waits up to a second. */
int siblings_ask_for_listener(const char *service, const char *listen);

/*
 * `*socket` is the caller's connection to that sibling, negative at first; it is renewed as needed.
 * `request` has a spare first byte, which is overwritten. The caller keeps `client`, and must
 * not shut it down. -EAGAIN: the sibling is busy. Other errors: it is not running.
 */
int siblings_hand_over(const char *service, int *socket, int client, struct text *request);

/*
 * Handles one message. Returns 1 for a request, with its spare byte, 0 for another message, and
 * -EAGAIN if there is none. `listener` is for `listen`.
 */
int siblings_receive(int socket, int listener, const char *listen, int *ret_client,
                     struct text *request);

#endif
