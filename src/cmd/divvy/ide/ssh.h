/*
 * ssh.h - `divvy ide ssh`: SSH connections that end inside a job.
 *
 * The entry for ~/.ssh/config has a ProxyCommand that logs in to the server as usual and carries a
 * second SSH connection on its stdin and stdout:
 *
 *     ssh ─▶ the server's sshd ─▶ ssh_connect ─▶ divvy attach ─▶ ssh_serve ─▶ sshd -i
 *                                                                └──── in the job ───┘
 *
 * The job is an interactive one, as from `divvy run --keep-on-hangup`. Its command, ssh_linger,
 * only waits until connections and work have ended. The entry holds all options but the values
 * of --env, which ps would show; connections with the same options share a job (ssh_session.h).
 *
 * Users keep their entries, and pending jobs outlive an upgrade: the three command lines below
 * must keep working.
 *
 * Open connections survive a restart of divvyd, and so do those that wait for their job. If the
 * connection that submitted the job closes before the job starts, one process stays on the server
 * to start it.
 *
 * Only one of the open connections gets the job's warnings, such as that of the time limit.
 */
#ifndef DIVVY_CMD_DIVVY_IDE_SSH_H
#define DIVVY_CMD_DIVVY_IDE_SSH_H

#include "cmd/divvy/ide/ide.h"

/* The first argument of `divvy ide ssh` in each of its other roles. */
#define SSH_ROLE_CONNECT "--connect"      /* then the job options */
#define SSH_ROLE_LINGER "--in-job-linger" /* then the arguments of ssh_linger */
#define SSH_ROLE_SERVE "--in-job-serve"   /* then the arguments of ssh_serve */

struct ssh_entry {
    struct ide_job job;
    int64_t linger_us;     /* how long the job outlives its last connection */
    char *host;            /* the name after "Host" */
    const char *saved_env; /* the word that names its saved variables; NULL: none */
};

/*
 * Joins the entry's job or submits it, waits for it, and serves stdin and stdout from inside it.
 * Prints progress and errors to stderr, and returns an exit status.
 */
int ssh_connect(struct session *s, const struct ssh_entry *entry);

/* The job's command. Blocks until the session at `path` has been unused for `seconds`. */
int ssh_linger(const struct session *s, const char *path, const char *seconds);

/* The directory for the host key, sessions and saved variables. Caller frees. */
char *ssh_state_directory(void);

/* Finds OpenSSH's server, in PATH or an sbin directory. Caller frees. -ENOENT. */
int ssh_find_server(char **ret_path, struct err *e);

/* Creates the private key at `path` unless it exists. Concurrent calls agree on one key. */
int ssh_make_host_key(const char *path, struct err *e);

/*
 * Runs `sshd` on stdin and stdout for one connection, whose sessions get this process's
 * environment. `host` is the entry's name, for messages. Returns an exit status.
 */
int ssh_serve(const struct session *s, const char *sshd, const char *host_key, const char *host);

/*
 * Waits at most `timeout_ms` for a child to exit. Returns its exit status as a shell would, or -1
 * if it is still running. The caller has called ssh_watch_children before starting the child.
 */
void ssh_watch_children(void);
int ssh_wait_for_child(pid_t pid, int timeout_ms);

#endif
