/*
 * config_check.h - divvyd --check: is this divvy.yaml what the administrator meant?
 *
 * Whether it can be used the file itself tells. Whether its users and groups
 * are there, its programs can be run and any board has its profiles only the
 * machine knows, and it may know tomorrow: such lines are told, and are no
 * reason not to start.
 */
#ifndef DIVVY_DAEMON_CONFIG_CHECK_H
#define DIVVY_DAEMON_CONFIG_CHECK_H

#include "config/divvyd_config.h"

/* A line each about what is not there on this machine; asks the name service. */
void config_check_host(const struct divvyd_config *c, struct text *ret);

/*
 * Reads the file, prints what it found to standard output, or why it cannot be
 * used to standard error, and returns the exit status: 0 where divvyd would start
 * with it. Makes nothing. `alone`: only its owner will use that divvyd.
 * `no_pam`: why it would not with `pam: on`; NULL: it would.
 * Of cards that are known already the store in `state` tells, where it is there and may be read.
 */
int config_check_main(const char *path, const char *state, bool alone, const char *no_pam);

#endif
