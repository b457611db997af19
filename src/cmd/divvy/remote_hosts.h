/*
 * remote_hosts.h - queries to several servers: divvy --host gpu01,gpu02 gpus.
 *
 * Each server runs its own `divvy` over ssh, with the calling user's identity and keys. The servers
 * are queried in parallel, and their output is printed in command-line order. An unreachable server
 * produces one error line and does not affect the others.
 */
#ifndef DIVVY_CMD_DIVVY_REMOTE_HOSTS_H
#define DIVVY_CMD_DIVVY_REMOTE_HOSTS_H

#include "client/command/subcommand.h"

#define HOSTS_MAX 64u

/*
 * Runs the subcommand argv[0], which must be read-only, on s->hosts. With --json, prints one object
 * keyed by host. Returns STATUS_OK, or the status of the first host that failed.
 */
int hosts_run(const struct session *s, int argc, char **argv);

/*
 * Runs a shell command on each of the comma-separated `names`, with `argument` quoted and appended
 * unless it is NULL. Stores their outputs in that order, for strv_free. Fails if one of them does.
 */
int hosts_output(const char *names, const char *command, const char *argument, char ***ret,
                 struct err *e);

#endif
