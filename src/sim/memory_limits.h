/*
 * memory_limits.h - how much of a card's memory a cgroup may have: what drivers from 615 on hold.
 *
 * Every process is charged to the cgroup that it is in, and to those above. What would go past
 * a hard limit of one of them is refused, as CUDA's "out of memory". The limit of a process's
 * own cgroup is also what it is shown as the whole memory; one further up is held and not shown.
 *
 * A limit is of a cgroup and not of its name: when that is removed with its limit, the limit
 * stays behind (a real driver goes on reserving that memory), and nothing can take it back but
 * a reboot. `divvy-sim status` shows such ones.
 *
 * They stand in the file `limits`, a line each: "CARD INODE SOFT HARD PATH". Without any, there
 * is no file.
 */
#ifndef DIVVY_SIM_MEMORY_LIMITS_H
#define DIVVY_SIM_MEMORY_LIMITS_H

#include "sim/process.h"

#define SIM_NO_LIMIT UINT64_MAX

struct sim_limit {
    uint32_t gpu;
    uint64_t inode; /* of the cgroup's folder */
    uint64_t soft_bytes, hard_bytes;
    char *cgroup; /* "/sys/fs/cgroup/…" */
};

struct sim_limits {
    struct sim_limit *list;
    size_t count, alloc;
};

/* Those that are set. The caller ends `ret`. */
void sim_limits_read(const struct machine *m, struct sim_limits *ret);
void sim_limits_done(struct sim_limits *l);
/* Its cgroup is gone. */
bool sim_limit_is_orphaned(const struct sim_limit *l);

/*
 * Sets the limit of a cgroup; soft 0 and hard SIM_NO_LIMIT remove it. Nothing changes on failure:
 *   -EACCES  neither the machine's owner nor root
 *   -EINVAL  no cgroup, or the root of all; soft above hard; hard below what is in use there
 */
int sim_limit_set(const struct machine *m, uint32_t gpu, const char *cgroup, uint64_t soft_bytes,
                  uint64_t hard_bytes, struct err *e);

/* The limit that counts for a cgroup, its own or the nearest above; NULL: none. Borrowed. */
const struct sim_limit *sim_limit_of(const struct sim_limits *l, uint32_t gpu, const char *cgroup);

/* What processes in that cgroup and below have of the card. */
uint64_t sim_limit_used(const struct sim_proc *procs, uint32_t count, uint32_t gpu,
                        const char *cgroup);

/* May this process have `wanted` bytes of the card in all? -ENOMEM: a limit is in the way. */
int sim_limits_check(const struct machine *m, uint32_t gpu, uint64_t wanted,
                     const struct sim_proc *procs, uint32_t count, struct err *e);

/* What this process is shown as the card's memory, and how much of that is in use; false: no limit. */
bool sim_limit_shown(const struct machine *m, uint32_t gpu, const struct sim_proc *procs,
                     uint32_t count, uint64_t *ret_total, uint64_t *ret_used);

#endif
