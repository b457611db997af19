/*
 * cuda_check.h - checks that CUDA starts on each GPU in pool queue, and keeps jobs off it if not.
 *
 * divvy-check-cuda (cmd/check-cuda) checks one GPU, or one of its slices:
 *
 *     when the GPU enters service      at startup, after maintenance, after a change of pool
 *     when a job fails without         at growing intervals if many do (core/health/cuda_start.h)
 *     having used its GPU
 *     before a job starts              if nvidia-uvm has been unloaded since the last check
 *     every few seconds                while the check fails
 *
 * It calls cuInit. Once several jobs have failed, it also creates a context, if the GPU or one of
 * its slices is idle. It also tries a pause, where one is due (pause_checks.h).
 *
 * A failure quarantines the GPU in the inventory until a later check does not fail, or an operator
 * overrules it. A check that hangs or cannot be made is unknown, and the GPU accepts jobs. Only
 * an overruled result is saved, because each divvyd checks again.
 *
 * Jobs are placed during a check as usual. Their launch waits for it, as do MIG steps and the end
 * of the failed job, each for a few seconds at most. If it fails, those jobs are requeued.
 *
 * A job cannot load nvidia-uvm itself. If that module is missing, divvyd first starts systemd's
 * modprobe@nvidia-uvm.service, and failing that, the check runs nvidia-modprobe or modprobe.
 */
#ifndef DIVVY_DAEMON_HEALTH_CUDA_CHECK_H
#define DIVVY_DAEMON_HEALTH_CUDA_CHECK_H

#include <stdint.h>

struct daemon;
struct job;

/* Starts the checks that are due, and releases the jobs that waited. Call before scheduling. */
void cuda_checks_tick(struct daemon *d);
/* Postpones the job's launch if one of its GPUs is being checked, or has failed the check. */
void cuda_checks_prepare_launch(struct job *j);
/*
 * True while jobs that were pending at startup or during maintenance wait for the first check.
 * They are not placed until then, so that a failure costs them no attempt.
 */
bool cuda_checks_pause_queue(const struct daemon *d);
/* True while a check has a GPU open, which would make a MIG step or a reset fail. */
bool cuda_checks_delay_reconfig(const struct daemon *d);

/* A warning for an operator who moves this GPU to pool queue, or NULL. The caller frees it. */
char *cuda_checks_pool_warning(const struct daemon *d, uint32_t ordinal);

#endif
