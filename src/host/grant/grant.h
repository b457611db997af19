/*
 * grant.h - what the holder of a part is told, and which device nodes it may open.
 *
 * A card is one node, /dev/nvidiaN. A slice is the node of its card and two
 * capabilities, one of its GPU instance and one of its compute instance; their
 * numbers are the driver's choice and stand in its /proc. Whoever gives out a part
 * (a job's start, a CDI specification) asks here and has the same answer.
 *
 *     AUTO(grant_numbers) struct device_numbers n = DEVICE_NUMBERS_INIT;
 *     AUTO(grant) struct grant g = GRANT_INIT;
 *     r = device_numbers_read("/", &n, e);
 *     r = grant_allocation(&n, &card, &part, &g, e);
 *     grant_common_nodes(&n, &g);
 *     for (size_t i = 0; i < g.count; i++)
 *         ...                                     // g.nodes[i].path
 *
 * A grant only names nodes: it opens none, and makes none that are missing
 * (host/driver/device_node.h does). All but device_numbers_read is pure.
 */
#ifndef DIVVY_HOST_GRANT_GRANT_H
#define DIVVY_HOST_GRANT_GRANT_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"
#include "base/strv.h"
#include "base/text.h"
#include "core/gpu/gpu.h"
#include "core/job/job.h"
#include "core/gpu/allocation.h"

/* ---- what the driver numbers as it likes ---- */

struct device_numbers {
    uint32_t nvidia_major, uvm_major, caps_major; /* of /proc/devices; 0: not there */
    uint32_t fs_major, imex_major; /* GPUDirect Storage, and memory shared between machines */
    uint32_t fs_count;             /* /dev/nvidia-fs0 and so on are there */
    bool imex;                     /* its channel 0 is there, which the driver makes for all */
    char *capabilities; /* /proc/driver/nvidia-caps/mig-minors; NULL: a driver without MIG */
};

#define DEVICE_NUMBERS_INIT                                                                        \
    {                                                                                              \
        .capabilities = NULL                                                                       \
    }
void device_numbers_done(struct device_numbers *n);

/* Reads them below `driver_root`. -ENODEV: no NVIDIA driver is loaded there. */
int device_numbers_read(const char *driver_root, struct device_numbers *ret, struct err *e);

/* ---- nodes ---- */

#define GRANT_PATH_SIZE 40 /* "/dev/nvidia-caps-imex-channels/channel0" fits */

struct grant_node {
    char path[GRANT_PATH_SIZE]; /* below the driver's root */
    uint32_t major, minor;
    mode_t mode; /* 0666, or 0444 for a capability */
};

struct grant {
    struct grant_node *nodes; /* each is there once, in the order of the calls */
    size_t count, alloc;
};

#define GRANT_INIT                                                                                 \
    {                                                                                              \
        .nodes = NULL                                                                              \
    }
void grant_done(struct grant *g);
/* Adds a node unless it is there. `path` must fit GRANT_PATH_SIZE. */
void grant_add_node(struct grant *g, const char *path, uint32_t major, uint32_t minor, mode_t mode);

/*
 * Adds the nodes of a part of `c`: all of them, or none. -ENODEV, with a sentence: the driver does
 * not list one of them; or it is a slice that is not cut yet, or whose card was not seen with MIG
 * on: with MIG off, the card's node is the whole card. A whole card has the IMEX channel, too.
 */
int grant_allocation(const struct device_numbers *n, const struct gpu *c,
                     const struct allocation *p, struct grant *g, struct err *e);

/*
 * Adds what every holder needs: nvidiactl, and the nodes of unified memory and of GPUDirect Storage
 * where those are loaded.
 */
void grant_common_nodes(const struct device_numbers *n, struct grant *g);

/*
 * Adds the capabilities that the driver lists for the card: those of GPU instance `gi` and its
 * compute instances, or of all, where that is NOT_AN_INSTANCE. Whoever uses a slice has one open.
 */
void grant_capabilities(const struct device_numbers *n, const struct gpu *c, uint32_t gi,
                        struct grant *g);

/* ---- words ---- */

/*
 * Appends what a program that holds these parts is told: CUDA_VISIBLE_DEVICES as `how` says (not at
 * all with BIND_NONE), NVIDIA_VISIBLE_DEVICES and CUDA_DEVICE_ORDER. Without any part both are
 * empty: it sees no card. `env` as in strv_add.
 */
void grant_env(const struct allocation *parts, size_t count, enum job_bind how, char ***env);

/* "gpu0", "gpu0:2g.20gb:4": its address, in the letters that CDI has for the name of a device. */
void grant_cdi_name(struct text *t, const struct allocation *p);

#endif
