/*
 * basic_auth.h - who may ask: a name with its password (HTTP's basic way).
 *
 * A bcrypt hash is meant to be slow, so one is computed at a time, and a password that
 * was right is known again at once: guesses of strangers do not keep Prometheus waiting.
 *
 *     if (!guard_lets_in(&guard, header)) …401
 *
 * Called from many threads.
 */
#ifndef DIVVY_CMD_EXPORTER_BASIC_AUTH_H
#define DIVVY_CMD_EXPORTER_BASIC_AUTH_H

#include <crypt.h>
#include <pthread.h>

#include "cmd/exporter/web_config.h"

#define GUARD_DIGEST 32u

struct guard {
    const struct web *web;                /* borrowed */
    unsigned char (*known)[GUARD_DIGEST]; /* of each user: the password that was right last */
    unsigned char salt[GUARD_DIGEST];     /* of these digests */
    pthread_mutex_t lock, slow;
    struct crypt_data *work; /* under `slow` */
};

void guard_init(struct guard *g, const struct web *w);
void guard_done(struct guard *g);

/* The value of the header Authorization; NULL: there was none. Without users everybody may. */
bool guard_lets_in(struct guard *g, const char *authorization);

/* "Basic YWxpY2U6eA==": the name; *ret_password points behind it. NULL: it is not that. Caller frees. */
char *guard_read(const char *authorization, const char **ret_password);

#endif
