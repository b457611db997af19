/*
 * control.h - commands to an MPS control daemon, through nvidia-cuda-mps-control.
 *
 * Each function runs that program and blocks until it replies, so divvyd must not call them. The
 * daemon is the one in the caller's CUDA_MPS_PIPE_DIRECTORY. The exit status does not show whether
 * a command was accepted, so every setting is read back.
 *
 * Errors: -ECONNREFUSED: no daemon answers there; -ETIMEDOUT; -EPROTO: an unexpected reply, which
 * the message quotes.
 *
 *     struct mps_control c = { .program = path, .limit_us = 10 * CLOCK_SECOND };
 *     r = mps_set_defaults(&c, 25, 4096, e);
 *
 * Limits are whole MiB for device 0, because the program reads "1.5G" as 1 MiB, and sets no limit
 * for a UUID. tests/peers/test_mps_control.py checks such behavior on NVIDIA's program. Its server
 * needs a GPU, so the replies of an active server and faults are tested only on the stand-in.
 */
#ifndef DIVVY_HOST_MPS_CONTROL_H
#define DIVVY_HOST_MPS_CONTROL_H

#include "base/err.h"
#include "host/mps/replies.h"

#define MPS_CONTROL_PROGRAM "nvidia-cuda-mps-control"

struct mps_control {
    const char *program; /* path of nvidia-cuda-mps-control */
    int64_t limit_us;    /* for each command */
};

/*
 * The PATH on which the driver's programs are found: the usual directories under `driver_root`,
 * and with root "/" also the caller's PATH. Never blocks. The caller frees it.
 */
char *mps_search_path(const char *driver_root);
/* The control program on that path, or NULL. Never blocks. The caller frees it. */
char *mps_find_control(const char *driver_root);

/* Does the daemon answer? */
int mps_ping(const struct mps_control *c, struct err *e);

/*
 * Sets the active thread percentage (1 to 100) and the memory limit (0: none) of each client of
 * servers that start later.
 */
int mps_set_defaults(const struct mps_control *c, uint32_t thread_percent, uint64_t client_mib,
                     struct err *e);

/* Only requests the start. A server that fails is missing from the list, and is in the log. */
int mps_start_server(const struct mps_control *c, uid_t uid, struct err *e);
int mps_list_servers(const struct mps_control *c, struct mps_pids *ret, struct err *e);

/* Returns an enum mps_server_state other than MPS_SERVER_NO_SUCH_COMMAND, or an error. */
int mps_server_state(const struct mps_control *c, pid_t server, struct err *e);

/* Checks the percentage that an active server gives its clients. */
int mps_check_server_percentage(const struct mps_control *c, pid_t server, uint32_t thread_percent,
                                struct err *e);

/* The server must be active: driver 535 does not answer before that. */
int mps_list_clients(const struct mps_control *c, pid_t server, struct mps_pids *ret,
                     struct err *e);

/* Ends a client's GPU work, after which it can be killed without harm to other clients. */
int mps_terminate_client(const struct mps_control *c, pid_t server, pid_t client, struct err *e);

/* Stops the daemon, and its servers by force after `wait_s`. Ignores how they ended. */
int mps_quit(const struct mps_control *c, unsigned wait_s, struct err *e);

#endif
