/*
 * basic_auth.h - HTTP basic authentication with bcrypt hashes.
 *
 * bcrypt is slow by design, so only one hash is computed at a time. Each user's last correct
 * password is cached as a salted digest, so that password guessing cannot delay Prometheus.
 *
 *     if (!basic_auth_allows(&guard, header)) … respond with 401 …
 *
 * Thread-safe.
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
        *known)[BASIC_AUTH_DIGEST_SIZE];        /* per user: digest of the last correct password */
    unsigned char salt[BASIC_AUTH_DIGEST_SIZE]; /* for these digests */
    pthread_mutex_t lock, slow;
    struct crypt_data *work; /* protected by `slow` */
};

void basic_auth_init(struct basic_auth *g, const struct web_config *w);
void basic_auth_done(struct basic_auth *g);

/* Checks the value of the Authorization header (NULL: absent). With no users, allows everyone. */
bool basic_auth_allows(struct basic_auth *g, const char *authorization);

/*
 * Decodes "Basic YWxpY2U6eA==". Returns the user name, which the caller frees, or NULL if the
 * header is invalid. `*ret_password` points into the same buffer.
 */
char *basic_auth_parse_header(const char *authorization, const char **ret_password);

#endif
