/*
 * server_state.h - everything that `divvy top` knows about the server. No I/O.
 *
 * The state is a set of API responses, one per resource. Without divvyd it has only an inventory,
 * made from a snapshot of the driver.
 *
 *     AUTO(server_state) struct server_state s = { .source = SOURCE_NONE };
 *     server_state_store(&s, RESOURCE_INVENTORY, json, e);
 */
#ifndef DIVVY_CMD_TOP_MODEL_SERVER_STATE_H
#define DIVVY_CMD_TOP_MODEL_SERVER_STATE_H

#include "client/rpc/client.h"

#define USER_NAME_SIZE 33

/* In the order in which they are fetched. */
enum resource {
    RESOURCE_ME,
    RESOURCE_STATUS,
    RESOURCE_INVENTORY,
    RESOURCE_WAITING, /* the first waiting jobs that match the filter */
    RESOURCE_RUNNING,
    RESOURCE_MINE, /* the viewer's first waiting jobs, which may be far back in the queue */
    RESOURCE_NEXT, /* the next job to start, whatever the filter */
    RESOURCE_LEASES,
    RESOURCE_SERVICES, /* from here on, a failure affects only the page that shows the resource */
    RESOURCE_GPU_LOAD,
    RESOURCE_JOB, /* this and the next two: of the selected job */
    RESOURCE_WHY,
    RESOURCE_JOB_LOAD,
    RESOURCE_SHARES,
    RESOURCE_USAGE,
    RESOURCE_GPU_EVENTS,
    RESOURCES,
};

enum state_source {
    SOURCE_NONE,   /* nothing has arrived yet */
    SOURCE_DAEMON, /* stale while down_since_wall_us is set */
    SOURCE_DRIVER, /* GPUs and processes only */
};

enum cluster_kind { CLUSTER_NONE, CLUSTER_SLURM, CLUSTER_SERVERS }; /* see cluster_state.h */

struct gpu_name {
    char text[80];
};

struct user_name {
    uid_t uid;
    char name[USER_NAME_SIZE];
};

/* What this host's /proc says about a GPU process. */
struct process_details {
    pid_t pid;
    uint64_t start_ticks;
    int64_t start_boot_us;
    char arguments[160]; /* printable; "" if the viewer may not see them */
};

struct server_state {
    enum state_source source;
    enum cluster_kind cluster;
    struct now now;
    uid_t uid; /* the viewer */
    char host[65];
    int64_t down_since_wall_us; /* 0: divvyd answers */
    struct err daemon_error;    /* why it does not; -EHOSTDOWN if it is not running */
    struct err driver_error;    /* why the driver cannot be read; SOURCE_DRIVER only */
    char *closed_gpus;          /* those that the host-wide filter hides from the driver, or NULL */
    json_t *json[RESOURCES];    /* NULL: not fetched, or failed */
    char *error[RESOURCES];     /* divvyd's message if the last request failed, or NULL */
    struct inventory inventory;
    struct user_name *users;
    size_t user_count, user_alloc;
    struct process_details *processes;
    size_t process_count;
};

void server_state_done(struct server_state *s);

/* Keeps a reference to `json`. -EINVAL if an inventory cannot be parsed; the old one then stays. */
int server_state_store(struct server_state *s, enum resource r, json_t *json, struct err *e);
/* Drops a resource. `error` may be NULL. */
void server_state_drop(struct server_state *s, enum resource r, const char *error);
/* Replaces everything that came from divvyd. */
void server_state_store_snapshot(struct server_state *s, const struct snapshot *snapshot);

/* True if the state came from divvyd, which still answers. */
bool server_state_is_live(const struct server_state *s);
bool server_state_is_operator(const struct server_state *s);
/* The viewer's user name, or "". */
const char *server_state_viewer(const struct server_state *s);

/* The node of the GPU with this index in the inventory; "" unless a cluster is shown. */
const char *server_state_node(const struct server_state *s, size_t gpu);
/* "gpu0", or in a cluster "node1 gpu0". */
struct gpu_name server_state_gpu_name(const struct server_state *s, size_t gpu);

void server_state_add_user(struct server_state *s, uid_t uid, const char *name);
/* NULL if the name has not been looked up. */
const char *server_state_find_user(const struct server_state *s, uid_t uid);
/* The name, else the number; "?" for the UID -1. */
void server_state_user_text(const struct server_state *s, uid_t uid, char ret[USER_NAME_SIZE]);

/* NULL if the process is not visible on this host. */
const struct process_details *server_state_find_process(const struct server_state *s,
                                                        const struct gpu_process *p);
/* Appends its name, and its arguments if they are known. */
void server_state_add_command(struct text *t, const struct server_state *s,
                              const struct gpu_process *p);
/* Its load in percent; -1: unknown. */
int64_t process_load_percent(const struct gpu *gpu, const struct gpu_process *p);

/* Members of a JSON object, which may be NULL. A missing one is `absent`, or NULL. */
int64_t member_number(const json_t *object, const char *key, int64_t absent);
json_t *server_state_member(const struct server_state *s, enum resource r, const char *key);

#endif
