/*
 * daemon.h - the simulated MPS control daemon. Internal to sim/mps.
 *
 * It has at most one server. The server, and with -d the daemon itself, are forks that execute
 * nothing, so base/subprocess.h is not used.
 *
 * The server uses 28 MiB of GPU memory. Its clients run concurrently, each at up to its active
 * thread percentage, and together take turns with other processes.
 */
#ifndef DIVVY_SIM_MPS_DAEMON_H
#define DIVVY_SIM_MPS_DAEMON_H

#include <sys/types.h>

#include "sim/machine.h"
#include "sim/mps/protocol.h"

#define MPS_CONNECTIONS_MAX 128
#define MPS_CLIENTS_MAX 48
#define MPS_DEVICES_MAX 16

struct mps_limits {
    double thread_percent;
    uint64_t mem_mib[MPS_DEVICES_MAX]; /* by device index; 0: none */
};

enum mps_role { ROLE_COMMANDS, ROLE_WAITING_CLIENT, ROLE_CLIENT, ROLE_QUITTER };

struct mps_connection {
    int fd; /* -1: free slot */
    enum mps_role role;
    pid_t pid;
    uid_t uid;
};

struct mps_sim_server {
    pid_t pid; /* 0: none */
    uid_t uid;
    int ready_pipe;     /* gets its GPU's ordinal once it is ready; -1 afterwards */
    uint32_t gpu;       /* valid once it is ready */
    bool faulted;       /* until the clients of that time have left */
    bool shutting_down; /* it exits when it has no clients */
    uint64_t last_event;
    struct mps_limits limits;
};

struct mps_daemon {
    struct machine *machine; /* NULL: there is none, so no server can start */
    int listener, log_fd;
    struct mps_limits defaults;
    unsigned priority;
    struct mps_sim_server server;
    struct mps_connection connections[MPS_CONNECTIONS_MAX];
    bool quitting;
    int64_t force_boot_us; /* when a quit stops waiting for clients; 0: never */
    bool server_failed;    /* one ended badly, which becomes the exit status */
};

/* ---- daemon.c ---- */

/* `machine_dir` NULL: the default machine. Returns the exit status. */
int mps_daemon_run(const char *machine_dir, bool foreground);
/* `source` is "Control" or "Server". */
void mps_log(const struct mps_daemon *d, const char *source, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void mps_connection_close(struct mps_connection *c);

/* ---- commands.c ---- */

/* Executes one line, which it modifies, and appends the reply. */
void mps_command_run(struct mps_daemon *d, struct mps_connection *from, char *line,
                     struct text *reply);

/* ---- server.c ---- */

void mps_server_start(struct mps_daemon *d, uid_t uid);
bool mps_server_is_ready(const struct mps_daemon *d);
size_t mps_client_count(const struct mps_daemon *d);
/* Makes all of a client's CUDA calls fail with `error`. */
void mps_client_fail(const struct mps_connection *c, int32_t error);
/* Ends it at once, and waits for that. */
void mps_server_stop(struct mps_daemon *d);
/* Follows the server's start, exit and faults, and serves the clients that wait. */
void mps_server_update(struct mps_daemon *d);

#endif
