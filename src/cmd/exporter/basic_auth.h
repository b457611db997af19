/*
 * basic_auth.h - who may ask: a name with its password (HTTP's basic way).
 *
 * A bcrypt hash is meant to be slow, so one is computed at a time, and a password that
 * was right is known again at once: guesses of strangers do not keep Prometheus waiting.
 *
 *     if (!basic_auth_allows(&guard, header)) …401
 *
 * Called from many threads.
 */
#ifndef DIVVY_CMD_EXPORTER_BASIC_AUTH_H
#define DIVVY_CMD_EXPORTER_BASIC_AUTH_H

#include <crypt.h>
#include <pthread.h>

#include "cmd/exporter/web_config.h"

#define BASIC_AUTH_DIGEST_SIZE 32u

struct basic_auth {
    const struct web_config *web; /* borrowed */
    unsigned char (
        *known)[BASIC_AUTH_DIGEST_SIZE];        /* of each user: the password that was right last */
    unsigned char salt[BASIC_AUTH_DIGEST_SIZE]; /* of these digests */
    pthread_mutex_t lock, slow;
    struct crypt_data *work; /* under `slow` */
};

void basic_auth_init(struct basic_auth *g, const struct web_config *w);
void basic_auth_done(struct basic_auth *g);

/* The value of the header Authorization; NULL: there was none. Without users everybody may. */
bool basic_auth_allows(struct basic_auth *g, const char *authorization);

/* "Basic YWxpY2U6eA==": the name; *ret_password points behind it. NULL: it is not that. Caller frees. */
char *basic_auth_parse_header(const char *authorization, const char **ret_password);

#endif
