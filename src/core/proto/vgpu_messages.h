/*
 * vgpu_messages.h - the requests and responses of /v1/vgpus.
 *
 *     GET  /v1/vgpus        -> struct vgpu_list
 *     POST /v1/vgpus        struct vgpu_request -> struct vgpu_result, once the change has ended
 *     POST /v1/vgpus/plan   the same, but nothing is changed
 *
 * A request is checked as a whole: if one GPU refuses, none is changed. A refusal or a failed step
 * is an outcome with status 200. Only a malformed or unauthorized request is an HTTP error.
 *
 *     AUTO(vgpu_request) struct vgpu_request q = { .action = VGPU_ACTION_CREATE };
 *     struct vgpu_target *t = vgpu_request_add_target(&q, 0);
 *     t->entries[t->entry_count++] = (struct vgpu_entry){ .type = "L40S-12Q", .count = 2 };
 *     auto_json json_t *body = vgpu_request_to_json(&q);
 *
 * Each *_to_json returns a new reference. Each *_from_json fails with -EINVAL, and on success fills
 * `ret`, which the caller releases with *_done. Only a request may not have unknown keys.
 */
#ifndef DIVVY_CORE_PROTO_VGPU_MESSAGES_H
#define DIVVY_CORE_PROTO_VGPU_MESSAGES_H

#include "base/parse/group_list.h"
#include "base/parse/json_fields.h"
#include "core/gpu/gpu.h"
#include "core/vgpu/vgpu_target.h"

#define VGPU_TARGETS_MAX 64u
#define VGPU_IDS_MAX 1024u

/* ---- GET /v1/vgpus ---- */

/* How many more vGPUs of a type can be created without removing one. */
struct vgpu_availability {
    uint32_t count;
    char refusal[200]; /* if none: why, such as "gpu0 has 4 GiB vGPUs, ..." */
};

/* A GPU that is under the vGPU manager, in any pool. */
struct vgpu_gpu {
    uint32_t ordinal;
    char uuid[GPU_UUID_SIZE];
    char bus_id[GPU_BUS_ID_SIZE];
    char model[GPU_MODEL_NAME_SIZE];
    uint32_t pci_device_id;              /* device << 16 | vendor */
    bool in_pool;                        /* it is in pool vgpu, so Divvy may change it */
    bool mig;                            /* MIG mode is enabled */
    struct vgpu_host *host;              /* owned; never NULL */
    struct vgpu_availability *available; /* owned; parallel to host->types */
};

struct vgpu_list {
    struct vgpu_gpu *gpus;
    size_t count, alloc;
};

void vgpu_list_done(struct vgpu_list *l);
/* Appends a copy of a GPU whose `vgpu` is set, with `available` zeroed. */
struct vgpu_gpu *vgpu_list_add(struct vgpu_list *l, const struct gpu *gpu);
/* NULL if gpuN is not in the list. */
const struct vgpu_gpu *vgpu_list_find(const struct vgpu_list *l, uint32_t ordinal);
json_t *vgpu_list_to_json(const struct vgpu_list *l);
int vgpu_list_from_json(json_t *j, struct vgpu_list *ret, struct err *e);

/* ---- POST /v1/vgpus ---- */

enum vgpu_action {
    VGPU_ACTION_CREATE = 0, /* add the targets' vGPUs to the existing ones */
    VGPU_ACTION_REMOVE,     /* remove `ids`, from the targets' GPUs if there are any */
    VGPU_ACTION_APPLY,      /* give each target's GPU exactly its vGPUs; other GPUs stay */
    VGPU_ACTION_RESTORE,    /* recreate missing persistent vGPUs now, and wait for them */
};

struct vgpu_request {
    enum vgpu_action action;
    struct vgpu_target *targets; /* at most one for each GPU */
    size_t target_count, target_alloc;
    char **ids; /* UUIDs or VF addresses; NULL-terminated and owned (base/strv.h); or NULL */
    char *file; /* for messages that name a line; owned; or NULL */
    /* Whose usage the new vGPUs are. Without a UID or an account, they have no owner. */
    bool has_uid;
    uid_t uid;
    struct group_list groups;
    char account[65]; /* "": that user's default */
};

void vgpu_request_done(struct vgpu_request *q);
/* Appends an empty target. The pointer is valid until the next addition. */
struct vgpu_target *vgpu_request_add_target(struct vgpu_request *q, uint32_t gpu);
json_t *vgpu_request_to_json(const struct vgpu_request *q);
int vgpu_request_from_json(json_t *j, struct vgpu_request *ret, struct err *e);

enum vgpu_outcome {
    VGPU_OUTCOME_UNCHANGED = 0, /* already as requested */
    VGPU_OUTCOME_PLANNED,       /* only from /plan: there are steps, and they are possible */
    VGPU_OUTCOME_DONE,
    VGPU_OUTCOME_REFUSED, /* invalid or impossible; nothing was changed */
    VGPU_OUTCOME_IN_USE,  /* a running VM or another change prevents it; nothing was changed */
    VGPU_OUTCOME_FAILED,  /* a step failed; `reason` says whether the rollback succeeded */
};

enum vgpu_fate { VGPU_FATE_KEEP = 0, VGPU_FATE_REMOVE, VGPU_FATE_CREATE };

/* What a request does to one vGPU. A planned vGPU has neither an address nor a generated UUID. */
struct vgpu_change {
    uint32_t gpu;
    enum vgpu_fate fate;
    struct vgpu vgpu;
};

struct vgpu_result {
    enum vgpu_outcome outcome;
    char reason[ERR_TEXT_MAX];   /* from REFUSED on: a whole message, with GPU, file and line */
    struct vgpu_change *changes; /* by GPU; empty from REFUSED on */
    size_t change_count, change_alloc;
    char **steps; /* in order: "enable the virtual functions of gpu0", ...; may be NULL */
};

void vgpu_result_done(struct vgpu_result *r);
void vgpu_result_add_change(struct vgpu_result *r, uint32_t gpu, enum vgpu_fate fate,
                            const struct vgpu *v);
json_t *vgpu_result_to_json(const struct vgpu_result *r);
int vgpu_result_from_json(json_t *j, struct vgpu_result *ret, struct err *e);

#endif
