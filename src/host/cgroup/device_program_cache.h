/*
 * device_program_cache.h - shares loaded device programs among the children of a fork server.
 *
 * The kernel's verifier is the slowest step of a supervisor's setup, and successive jobs on the
 * same devices have the same program. A child that loads a program sends its descriptor to the
 * parent, and later children inherit it. A program is reused only if its instructions are
 * identical, and it has no state, so the cache cannot change what a task may open.
 *
 *     parent:  device_program_cache_update(); fork();
 *     child:   device_program_cache_load(…);
 *
 * The cache is global to the process, and its descriptors are close-on-exec.
 */
#ifndef DIVVY_HOST_CGROUP_DEVICE_PROGRAM_CACHE_H
#define DIVVY_HOST_CGROUP_DEVICE_PROGRAM_CACHE_H

#include "host/cgroup/device_program.h"

#define DEVICE_PROGRAM_CACHE_ENTRIES 32 /* the oldest is replaced */

/* Enables the cache, and adds the programs that children have sent. Never blocks. */
void device_program_cache_update(void);

/* Like device_program_load. Every caller must pass the same `name`. */
int device_program_cache_load(const char *name, const struct bpf_insn *insns, size_t count,
                              int *ret_fd, struct err *e);

#endif
