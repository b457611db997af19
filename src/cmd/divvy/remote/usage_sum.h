/*
 * usage_sum.h - the usage of several servers, added up.
 *
 * Lines with the same key become one. GPUs are different things on each server, and percentiles of
 * waiting times cannot be added, so those lines stay apart, with keys such as "gpu02:gpu0".
 */
#ifndef DIVVY_CMD_DIVVY_REMOTE_USAGE_SUM_H
#define DIVVY_CMD_DIVVY_REMOTE_USAGE_SUM_H

#include "client/command/subcommand.h"

/*
 * Asks s->hosts, names each that fails, and returns the status of the first. *ret is the sum of the
 * others, in the form of ledger_to_json, and is left alone if there are none. Caller decrefs.
 */
int usage_sum(const struct session *s, const struct ledger *query, json_t **ret);

#endif
