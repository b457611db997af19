/*
 * job_commands.h - show, logs, wait, cancel and the like, for jobs of other servers.
 *
 * Each server gets the same options, and the IDs of its own jobs. The output and the exit status of
 * a single server are passed through. Several run in parallel, and print as hosts.h describes.
 */
#ifndef DIVVY_CMD_DIVVY_REMOTE_JOB_COMMANDS_H
#define DIVVY_CMD_DIVVY_REMOTE_JOB_COMMANDS_H

#include "cmd/divvy/remote/command_line.h"
#include "cmd/divvy/remote/server_list.h"

/* True if an argument is a job ID that names its server. */
bool job_command_names_server(const struct command_line *l);

/*
 * `hosts` has the servers of --host, and may be empty. `required` is the server of a new dependency,
 * or NULL. Returns an exit status.
 */
int job_command_run(const struct session *s, const struct command_line *l,
                    const struct server_list *hosts, const char *required);

#endif
