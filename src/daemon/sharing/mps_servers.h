/*
 * mps_servers.h - one MPS server for each GPU and user that needs one.
 *
 * A server is an attempt without a job: its job directory is in RUN/mps/attempts, and its one task
 * is the monitor (supervise/mps/monitor.h). So it runs as its user, can open only its GPU, outlives
 * divvyd and is adopted from that directory. divvyd itself only reads files.
 * Nothing about a server is in the database. The directory of one that failed stays until its jobs
 * are requeued or have ended, so that a restarted divvyd finds the cause.
 *
 * Nothing is reference-counted. In each round of the event loop, every job and lease says what it
 * needs, and servers that nobody named are stopped:
 *
 *     mps_servers_begin(d);
 *     struct mps_need need = { .gpu_uuid = uuid, .start = true,     // root's, for all pods
 *                              .settings = { .thread_percent = 25, .client_mib = 6144,
 *                                            .any_user = true } };
 *     struct mps_server_view v = mps_server_require(d, &need);      // loop.c calls each module
 *     if (v.ready) ... give the client v.pipe_dir
 *     mps_servers_end(d);
 *
 * A change of a server's state starts a round. A failure is visible for at least one round, and
 * then the next server starts in the same pipe directory. After three deaths in ten minutes, failed
 * starts included, the GPU takes no MPS jobs of that user for ten minutes. If the user is root, or
 * more than GPU_MPS_BLOCKS_MAX users are affected, it takes none at all.
 */
#ifndef DIVVY_DAEMON_SHARING_MPS_SERVERS_H
#define DIVVY_DAEMON_SHARING_MPS_SERVERS_H

#include "host/mps/monitor_protocol.h"

struct daemon;
struct gpu_process;
struct gpu_record;

struct mps_need {
    const char *gpu_uuid;
    uid_t uid; /* with the GPU, it identifies the server */
    gid_t gid;
    uint64_t groups_of_job;       /* it gets this job's supplementary groups; 0: none */
    struct mps_settings settings; /* a server with other settings is replaced */
    bool start; /* false: keep a server that exists, but start none, as while mps_gpu_closed */
};

/* The pointers are valid until mps_servers_end. */
struct mps_server_view {
    bool ready;           /* clients may start */
    const char *pipe_dir; /* their CUDA_MPS_PIPE_DIRECTORY; NULL until a server is started */
    enum mps_failure failure;
    int64_t failed_boot_us;
    const char *reason;             /* of the failure; "" for a client's fault */
    int64_t checked_boot_us;        /* it had not failed by then; INT64_MAX: none is ready */
    const struct mps_pids *clients; /* at that time */
};

/* Adopts the servers of an earlier divvyd. */
int mps_servers_open(struct daemon *d, struct err *e);
/* The servers keep running. */
void mps_servers_close(struct daemon *d);

void mps_servers_begin(struct daemon *d);
struct mps_server_view mps_server_require(struct daemon *d, const struct mps_need *need);
/* Keeps a server as it is, while the settings that it needs are not known. */
void mps_server_keep(struct daemon *d, const char *gpu_uuid, uid_t uid);
/* Keeps the server's failure visible in the next round, and so delays the next server. */
void mps_server_keep_failure(struct daemon *d, const char *gpu_uuid, uid_t uid);
/* Call after the commit. */
void mps_servers_end(struct daemon *d);

/* Returns -ENOTSUP, with advice, if MPS is not installed or cannot work in this instance. */
int mps_servers_check_host(const struct daemon *d, uid_t uid, struct err *e);

/* Why this user's server is not restarted on the GPU for now, or NULL. Valid for this round. */
const char *mps_gpu_closed_to(const struct daemon *d, const char *gpu_uuid, uid_t uid);
/* The same for root's server. */
const char *mps_gpu_closed(const struct daemon *d, const char *gpu_uuid);
/* Marks those GPUs in a new inventory. */
void mps_servers_mark(struct daemon *d);

/* Is this GPU process part of one of these servers? */
bool mps_servers_own_process(const struct daemon *d, const struct gpu_process *p);
/* The memory that these servers themselves use on a GPU. */
uint64_t mps_servers_memory_bytes(const struct daemon *d, const struct gpu_record *m);

#endif
