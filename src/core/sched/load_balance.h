/*
 * load_balance.h - load balancing between shared GPUs.
 *
 * Shares are packed by tightest fit, which keeps whole GPUs free. Busy jobs on one GPU slow each
 * other down, though, so a share goes to a quieter GPU.
 * Among quiet GPUs, it prefers one without unmanaged processes.
 * A user's shares spread in this way only over as many GPUs as each of their limits allows.
 *
 * An MPS job is the exception: it joins its owner's other MPS jobs wherever their GPU has room.
 *
 * A GPU is busy for 30 seconds after it reaches 50% utilization or starts an array task, and for 5
 * seconds after it starts another batch job. After it starts a share that counts against
 * SHARE_BATCH_MAX, or a batch job of a personal queue, it is busy for 5 minutes.
 */
#ifndef DIVVY_CORE_SCHED_LOAD_BALANCE_H
#define DIVVY_CORE_SCHED_LOAD_BALANCE_H

#include "core/sched/internal.h"

/* As place_request, and with the same verdict; only the GPU of a share may differ. */
enum place_verdict balance_place(const struct sched *s, const struct inventory *inv,
                                 const struct job_group *sh, const struct place_rules *rules,
                                 struct placement *ret_place, struct plan *ret_plan);

#endif
