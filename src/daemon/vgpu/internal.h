/*
 * internal.h - private state of the vGPU module. Include it only within vgpu/.
 */
#ifndef DIVVY_DAEMON_VGPU_INTERNAL_H
#define DIVVY_DAEMON_VGPU_INTERNAL_H

#include "core/proto/vgpu_messages.h"
#include "core/vgpu/plan/vgpu_plan.h"
#include "daemon/daemon.h"
#include "daemon/gpus/gpus.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/vgpu/vgpus.h"

/* Whose usage a vGPU is. The user's name is in struct vgpu. */
struct vgpu_owner {
    uid_t uid;
    char account[JOB_ACCOUNT_MAX + 1]; /* "": it has no owner */
};

/* What is stored for one GPU. */
struct saved_gpu {
    char uuid[GPU_UUID_SIZE];
    struct vgpu_host *host;                     /* owned; the settings and persistent vGPUs */
    struct vgpu_owner owners[VGPU_PER_GPU_MAX]; /* parallel to host->vgpus */
    bool needs_cleanup; /* a rollback has recreated vGPUs; see vgpu_plan_cleanup */
    /* Only in memory: */
    uint32_t failures;     /* consecutive failed restores */
    int64_t retry_boot_us; /* of the next restore */
    bool had_no_types;     /* at the last restore; nvidia-vgpud may still be starting */
    char error[ERR_TEXT_MAX];
};

struct saved_gpus {
    struct saved_gpu *list;
    size_t count, alloc;
};

/* A client that waits for its turn. */
struct vgpu_client {
    struct api_request *request;
    int64_t since_boot_us;
    bool list, dry_run;
    struct vgpu_request body;
    char by[33], user[33]; /* the caller, and the owner of new vGPUs */
    struct vgpu_owner owner;
    uint64_t restores_before; /* the value of `restores` when it arrived */
};

/* A planned request. */
struct vgpu_change_set {
    struct plan steps;
    struct saved_gpus next; /* for the GPUs that it concerns */
    struct vgpu_result result;
    struct err left_out; /* why a missing vGPU is not part of the plan */
};

/* The child that binds an unbound GPU. */
struct rebinding {
    bool running;
    int fd;          /* of subprocess_start, while it runs */
    size_t next;     /* index of the GPU at which the current round continues */
    uint32_t rounds; /* that left a GPU unbound */
    int64_t ended_boot_us, retry_boot_us;
};

struct vgpus {
    struct rebinding rebinding;
    struct saved_gpus saved;
    struct vgpu_client *clients; /* in order of arrival */
    size_t client_count, client_alloc;
    struct reconfig reconfig;
    struct vgpu_change_set running; /* while `reconfig` is open; only `next` survives a restart */
    struct api_request *requester;  /* waits for `running`; or NULL */
    bool restoring;                 /* `running` is a restore */
    int64_t ended_boot_us;          /* when the last plan ended; older snapshots are not used */
    bool reclaiming;                /* the next snapshot may add GPUs for vgpus_reclaim_gpus */
    uint64_t restores;              /* completed since startup */
};

/* ---- saved_state.c ---- */

void saved_gpus_done(struct saved_gpus *s);
/* NULL if there is none. */
struct saved_gpu *saved_gpus_find(const struct saved_gpus *s, const char *uuid);
/* Appends an empty record. The pointer is valid until the next addition. */
struct saved_gpu *saved_gpus_add(struct saved_gpus *s, const char *uuid);
/* Keeps only what identifies the vGPU. Does nothing if the record is full. */
void saved_gpu_add_vgpu(struct saved_gpu *g, const struct vgpu *v, const struct vgpu_owner *owner);
/* The owner of the saved vGPU that is the same as `v`, or NULL. `g` may be NULL. */
const struct vgpu_owner *saved_gpu_owner(const struct saved_gpu *g, const struct vgpu *v);
/* Moves each record of `next` into `s`, in place of the one for the same GPU. */
void saved_gpus_update(struct saved_gpus *s, struct saved_gpus *next);

/* Read and write `saved` and `running.next`. A failed write makes divvyd reload its state. */
int vgpus_read_saved(struct daemon *d, struct err *e);
void vgpus_write_saved(struct daemon *d);

/* ---- rebinding.c ---- */

void vgpus_rebinding_done(struct rebinding *b);

/* ---- change_set.c ---- */

void vgpu_change_set_done(struct vgpu_change_set *s);
/* Plans a request; `only_uuid` may restrict a restore to one GPU. The outcome is in the result. */
void vgpus_plan_request(struct daemon *d, const struct vgpu_client *client, const char *only_uuid,
                        struct vgpu_change_set *ret);
/* Plans what `needs_cleanup` asks for. The outcome is a refusal while the GPU cannot be changed. */
void vgpus_plan_cleanup(struct daemon *d, const struct saved_gpu *g, struct vgpu_change_set *ret);
/* Is the GPU in pool vgpu, and without something that is saved for it? */
bool vgpus_need_restore(const struct daemon *d, const struct saved_gpu *g);
/* The response of GET /v1/vgpus. New reference. */
json_t *vgpus_list_json(struct daemon *d);

#endif
