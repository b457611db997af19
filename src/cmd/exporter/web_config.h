/*
 * web_config.h - the web-config file that Prometheus' exporters share: TLS, and who may ask.
 *
 *     tls_server_config:
 *       cert_file: gpu01.crt          # beside this file, or absolute
 *       key_file: gpu01.key
 *     basic_auth_users:
 *       prometheus: $2y$10$mDwo…      # htpasswd -nBC 10 prometheus
 *
 * An empty file is valid, too: plain HTTP for everybody. Keys that no exporter knows are
 * refused with line and column, and so are those that this one cannot do: whoever wrote
 * them relies on them.
 */
#ifndef DIVVY_CMD_EXPORTER_WEB_CONFIG_H
#define DIVVY_CMD_EXPORTER_WEB_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/cleanup.h"
#include "base/err.h"

enum web_tls_version { WEB_TLS_10, WEB_TLS_11, WEB_TLS_12, WEB_TLS_13 };

/* Are certificates of clients looked at? */
enum web_client_auth {
    WEB_CLIENTS_ALL,       /* no */
    WEB_CLIENTS_IF_GIVEN,  /* one that is given must be good */
    WEB_CLIENTS_CERTIFIED, /* a good one is needed */
};

struct web_user {
    char *name;
    char *hash; /* bcrypt */
};

struct web_header {
    char *name, *value;
};

struct web_config {
    char *cert_file, *key_file; /* NULL: plain HTTP */
    char *client_ca_file;
    char *cert, *key, *client_ca; /* what is in them */
    int client_auth;              /* enum web_client_auth */
    int min_version, max_version; /* enum web_tls_version */
    bool own_order;               /* our order of ciphers before the client's */
    struct web_user *users;
    size_t user_count, user_alloc;
    struct web_header *headers; /* that each answer has */
    size_t header_count, header_alloc;
    bool empty;     /* it says nothing */
    uint64_t stamp; /* of these files: another one when any was written anew */
};

/* Reads it and the files it names. -ENOENT, -EACCES, -EINVAL with line and column. Ended by web_config_done. */
int web_config_read(const char *path, struct web_config *ret, struct err *e);
void web_config_done(struct web_config *w);

/* What ret->stamp would be if it were read now; 0: it cannot be told. */
uint64_t web_config_stamp(const char *path, const struct web_config *w);

#endif
