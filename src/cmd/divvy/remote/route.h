/*
 * route.h - decides whether a subcommand runs here or on other servers.
 *
 * It goes to other servers only with --host, or with a job ID that names one. `top`, `web`, `usage`
 * and `slurm` combine the servers' answers, and so read --host themselves.
 */
#ifndef DIVVY_CMD_DIVVY_REMOTE_ROUTE_H
#define DIVVY_CMD_DIVVY_REMOTE_ROUTE_H

#include "client/command/subcommand.h"

/* Runs the subcommand argv[0], whose function is `run`. Returns its status, or exits with it. */
int route_subcommand(struct session *s, subcommand_fn run, int argc, char **argv);

#endif
