/*
 * equal_part.h - the part of the server that a growing job may have. Private to core/sched.
 *
 * The GPUs of one model are divided equally among the users whose slice jobs run on them or wait
 * for them. A slice job is one whose smallest fit is a slice, even if it has grown to a whole GPU.
 * Held jobs do not count.
 *
 * A part is rounded up to whole compute units: three users on one A100 have three units each.
 * Rounding down leaves units idle, and jobs then end later than on whole GPUs.
 *
 * Growth cannot be taken back. So once other users run three slice jobs, more are expected, and a
 * job also leaves half of the free compute.
 */
#ifndef DIVVY_CORE_SCHED_SIZING_EQUAL_PART_H
#define DIVVY_CORE_SCHED_SIZING_EQUAL_PART_H

#include "core/sched/internal.h"

/* Returns the part in compute units, of which one GPU has model->slices. */
size_t equal_part_units(const struct sched *s, const struct inventory *inv,
                        const struct gpu_model *model);
/* Returns the most units that a job of this user may take beside others; SIZE_MAX: any number. */
size_t equal_part_crowded_units(const struct sched *s, const struct inventory *inv,
                                const struct gpu_model *model, uid_t uid);

#endif
