/*
 * copy_ram.h - the RAM for the copy of a paused job's GPU memory.
 *
 * The copy is part of the job's processes. It must fit into what divvyd has set aside, and into the
 * host's free RAM, so that it causes no kill for memory. The cgroup's limit is raised for it.
 */
#ifndef DIVVY_SUPERVISE_PAUSE_COPY_RAM_H
#define DIVVY_SUPERVISE_PAUSE_COPY_RAM_H

#include "supervise/attempt.h"

/* For the present request. `ret_bytes` is the job's RAM with the copy. -ENOMEM: it does not fit. */
int copy_ram_reserve(struct attempt *a, uint64_t *ret_bytes, struct err *e);
/* Restores the limit. Returns false while the job uses more than that, which would kill it. */
bool copy_ram_release(struct attempt *a);

#endif
