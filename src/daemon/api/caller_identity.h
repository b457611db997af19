/*
 * caller_identity.h - identifies and authorizes the client of a Unix socket.
 *
 * SO_PEERCRED and SO_PEERGROUPS give the credentials that the client had when it called connect(2).
 * Nothing that it sends can change them.
 */
#ifndef DIVVY_DAEMON_API_CALLER_IDENTITY_H
#define DIVVY_DAEMON_API_CALLER_IDENTITY_H

#include "daemon/api/api.h"

/* Reads the credentials, but does not set is_operator. Release `ret` with api_caller_done. */
int api_caller_read(int fd, struct api_caller *ret, struct err *e);
void api_caller_done(struct api_caller *c);

/*
 * Checks that the caller may use the API, and sets is_operator. -EACCES: this is a private instance
 * and the caller is neither `daemon_uid` nor root.
 */
int api_caller_authorize(struct api_caller *c, const struct api_config *cfg, uid_t daemon_uid,
                         struct err *e);

#endif
