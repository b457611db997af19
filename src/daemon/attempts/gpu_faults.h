/*
 * gpu_faults.h - inside daemon/: was it the job that failed, or what it ran on?
 *
 * The driver tells of errors as "XID" events. Some are a program's own (it read
 * where it may not), others the card's. An event of a card names the GPU instance
 * where it can: then it is about the job on that slice and no other, and else about
 * all that run on the card. It is noted at their attempts, and explains an end that
 * follows soon; what fails hours later failed by itself.
 *
 * Time that was lost to a fault is not charged, and the administrator's program
 * is told; a job that wants it is tried again.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_GPU_FAULTS_H
#define DIVVY_DAEMON_ATTEMPTS_GPU_FAULTS_H

#include "core/gpu/health.h"
#include "core/job/reason.h"
#include "daemon/store/jobs.h"

struct daemon;
struct job;

/* So often is a job tried at most when its cards fail under it. */
#define FAULTS_ATTEMPTS_MAX 5

/* An end so long after a fault is still its doing: programs wait for each other before they give up. */
#define FAULTS_WINDOW_US (15 * CLOCK_MINUTE)

/* Is this the card's doing (its memory, its bus, its links), not a program's? NVIDIA's Xid catalog. */
bool faults_is_hardware_xid(uint64_t xid);

/* Is anything of that place what the event is about? */
bool faults_affects_placement(const struct placement *p, const struct fault *f);

/*
 * Is it about that job, which has started? What the driver says of one program on a card that is
 * shared is about its job alone, and about nobody while it does not say whose program that was.
 */
bool faults_affects_job(const struct job *j, const struct fault *f);

/* Did that fault end an attempt which ended then? Both are boot times. */
bool faults_caused_exit(const struct attempt_fault *f, int64_t ended_boot_us);

/* An XID: notes it at the attempts that are concerned. */
void faults_record(struct daemon *d, const struct fault *f);

/*
 * With the snapshot that came after the end of j's attempt: the fault and the end may be told in
 * any order. Sets `faulted`, and `requeue` where it is to be tried again. A card or slice
 * that failed is added to `why`, and so is an error that its program caused.
 */
void faults_classify_exit(struct job *j, struct reason *why);

/* "gpu1 is lost; see divvy health gpu1" for a running job on a failed GPU, or NULL. Caller frees. */
char *faults_warning(const struct job *j);

#endif
