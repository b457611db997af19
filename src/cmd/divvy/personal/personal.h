/*
 * personal.h - `divvy start` and `divvy stop`, which manage a personal queue.
 *
 * A personal queue is a private instance with a configuration for one user. Its directory is named
 * after the host's GPUs, so that a container with a new host name gets its queue back. Other
 * commands do not load the driver, and follow a link instead (client/rpc/personal_queue.h).
 * Nothing is kept in /run/user, which a logout removes.
 *
 * Its configuration keeps no GPU spare for short jobs.
 */
#ifndef DIVVY_CMD_DIVVY_PERSONAL_PERSONAL_H
#define DIVVY_CMD_DIVVY_PERSONAL_PERSONAL_H

#include "client/command/subcommand.h"

int subcommand_start(struct session *s, int argc, char **argv);
int subcommand_stop(struct session *s, int argc, char **argv);

/*
 * Finds or creates the directory and the link of the host with `gpus`, or of the caller's Slurm
 * allocation. The caller frees the path.
 */
int personal_directory_create(const struct inventory *gpus, bool for_allocation, char **ret_root,
                              struct err *e);
/* In /var/tmp, sets the sticky bit of its files, so that systemd-tmpfiles does not age them. */
void personal_directory_keep(const char *root);
/* -EINVAL if `root` has an instance that `divvy start` did not create. */
int personal_directory_check(const char *root, struct err *e);
/* Waits for any other start or stop. Returns a descriptor; closing it releases the lock. */
int personal_directory_lock(const char *root, struct err *e);

/* -EACCES if the caller may not connect, as in a sandbox, and so cannot tell whether divvyd runs. */
int personal_daemon_check_access(const char *root, struct err *e);
/* The PID of the divvyd of `root`; 0 if it is in another PID namespace; -1 if none listens. */
pid_t personal_daemon_pid(const char *root);
/* True if the caller is in a Slurm allocation, and the divvyd of `root` runs outside that one. */
bool personal_daemon_is_in_other_allocation(const char *root);
/* Fails if the installed divvyd would not start with the configuration of `root`. */
int personal_daemon_check_config(const char *root, struct err *e);
/* Starts divvyd and waits until it has read the GPUs. `selection` is for PATH_GPU_SELECTION. */
int personal_daemon_start(const char *root, const char *selection, struct err *e);
/* Terminates divvyd and waits for its exit. Jobs keep running. */
int personal_daemon_stop(pid_t pid, struct err *e);
/* True if its program has been replaced, moved or removed since it started. */
bool personal_daemon_is_stale(pid_t pid);
/* Prints a warning if the divvyd that the caller has just started will not survive a logout. */
void personal_daemon_warn_of_logout(const char *root);

#endif
