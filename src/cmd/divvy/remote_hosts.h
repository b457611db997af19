/*
 * remote_hosts.h - the same question to several servers: divvy --host gpu01,gpu02 gpus.
 *
 * Each is asked by ssh, as the user who calls and with his keys, and runs its own
 * `divvy`. All are asked at once; what they say is printed in the order in which they
 * were named. One that does not answer costs a line, and the others nothing.
 */
#ifndef DIVVY_CMD_DIVVY_REMOTE_HOSTS_H
#define DIVVY_CMD_DIVVY_REMOTE_HOSTS_H

#include "client/command/subcommand.h"

#define HOSTS_MAX 64u

/*
 * Asks s->hosts; argv[0] is the verb, which must be one that only reads. With --json prints one
 * object by host. STATUS_OK, or the status of the first that failed.
 */
int hosts_run(const struct session *s, int argc, char **argv);

/*
 * Appends `word` so that whatever shell the other server has takes it as it is. -EINVAL for what
 * shells read in different ways: a quote, a backslash, an exclamation mark, a control character.
 */
int hosts_quote_arg(struct text *t, const char *word, struct err *e);

#endif
