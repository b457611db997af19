/*
 * config_check.h - validation of divvy.yaml for divvyd --check.
 *
 * A file that does not parse is an error. Unknown users, groups and MIG profiles, and programs that
 * cannot be run, depend on the host and may be fixed later. They are reported as warnings and do
 * not prevent divvyd from starting.
 */
#ifndef DIVVY_DAEMON_CONFIG_CHECK_H
#define DIVVY_DAEMON_CONFIG_CHECK_H

#include "config/divvyd_config.h"

/*
 * Checks the file at `path`, prints warnings to stdout or the error to stderr, and returns the exit
 * status: 0 if divvyd would start with this file. Creates no files.
 *
 * `state`: the state directory; its database, if readable, supplies the known GPUs.
 * `alone`: the file is for a private instance, which has only one user.
 * `no_pam`: the error to report for `pam: on`, or NULL if PAM is usable.
 */
int config_check_main(const char *path, const char *state, bool alone, const char *no_pam);

#endif
