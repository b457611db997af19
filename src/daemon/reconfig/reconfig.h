/*
 * reconfig.h - slices that are made and MIG modes that are turned, one step at a time.
 *
 * A cut is a plan on its way through `act`: journaled before and after each step, read
 * back, undone in reverse when a step fails, gone on with after a crash. It lives with
 * whoever needs it, a job's attempt, a layout or a lease, who is told when it is over.
 *
 *     if (reconfig_begin_for(d, &l->cut, &plan, "alice", over))     // in this turn's transaction
 *         …                                                    // over(d, &l->cut), some turns later
 *
 * Invariants. One step is under way at a time, of the oldest cut that has one. It is in the
 * store as sent before `act` gets it; when its answer is lost the next snapshot tells what
 * became of it (reconfig_recover), and no step is begun before.
 *
 * blockers.h: cards that cannot be changed for now. mode_services.h: monitors that are
 * stopped meanwhile.
 */
#ifndef DIVVY_DAEMON_RECONFIG_RECONFIG_H
#define DIVVY_DAEMON_RECONFIG_RECONFIG_H

#include "host/apply/apply.h"
#include "core/job/job.h"
#include "daemon/store/journal.h"

struct reconfig_state;
struct reconfig;
struct daemon;
struct metrics_steps;

/* A lease's cut has this and its number for `who`, in the journal, too; all others are layouts'. */
#define JOURNAL_OWNER_LEASE "lease "
/* The same of a reset because of a fault, with the card's UUID. */
#define JOURNAL_OWNER_HEALTH "health "
/* The same for reconfig_clean_up. */
#define JOURNAL_OWNER_CLEANUP "cleanup after a hang"

/* It is closed in the journal, and may be freed or begun again. */
typedef void reconfig_finished_fn(struct daemon *d, struct reconfig *c);
typedef bool reconfig_match_fn(const struct journal_row *row, void *arg);

struct reconfig {
    struct apply apply;
    bool open;        /* it is not over: `apply` is set */
    uint64_t plan_id; /* its journal; 0: there never was one */
    bool cancelled;   /* it is undone as soon as the step under way is answered */
    bool guessed;     /* a reset's answer got lost, and only the MIG mode says that it was done */
    uint64_t job_id;  /* whose slices these are; 0: nobody's who waits in the queue */
    reconfig_finished_fn *over; /* whatever came of it */
};

/* Before whoever has cuts is loaded. */
void reconfig_open(struct daemon *d);
void reconfig_close(struct daemon *d);
/* Resumes an open cleanup from the journal, and drops it from memory. */
int reconfig_load(struct daemon *d, struct err *e);
void reconfig_unload(struct daemon *d);
/* The picture is thrown away, all cuts with it: what is under way is looked up. */
void reconfig_reset_state(struct daemon *d);

/* ---- one ---- */

/* `who` asked for it, and tells whose it is after a restart. False: the store takes nothing now. */
bool reconfig_begin_for(struct daemon *d, struct reconfig *c, const struct plan *p, const char *who,
                        reconfig_finished_fn *over);
/* The same for a job's attempt; the turn is writing. */
void reconfig_begin_job(struct daemon *d, struct reconfig *c, const struct plan *p, uint64_t job_id,
                        uint32_t attempt, reconfig_finished_fn *over);
/* The same for one that others began, who may be in the middle of a step; `a` is taken over when
 * it returns true. */
bool reconfig_adopt(struct daemon *d, struct reconfig *c, const struct apply *a, const char *who,
                    reconfig_finished_fn *over);
/* Takes up the one that was open when the last daemon ended. 1; 0: `mine` said so of none. */
int reconfig_resume(struct daemon *d, struct reconfig *c, reconfig_match_fn *mine, void *arg,
                    reconfig_finished_fn *over, struct err *e);
void reconfig_cancel(struct daemon *d, struct reconfig *c);
/* Whoever has it in memory is about to free it. The store keeps it. */
void reconfig_forget(struct daemon *d, struct reconfig *c);
/* What a failed one teaches: the card's mode does not turn, or something was in the way. */
void reconfig_record_failure(struct daemon *d, const struct apply *a);
/* What was created becomes the place of the task that it was created for. */
void reconfig_fill_placement(const struct daemon *d, const struct reconfig *c, struct placement *p);

/* ---- all ---- */

/* What became of steps since the start. */
const struct metrics_steps *reconfig_step_metrics(const struct daemon *d);
/* Every open one in turn; begin with *i 0, NULL ends. None may end meanwhile. */
struct reconfig *reconfig_next(const struct daemon *d, size_t *i);
/* Is any of them about this card? NULL: is there any at all? */
bool reconfig_affects_gpu(const struct daemon *d, const char *gpu_uuid);
/* Is a plan of a job under way on this card? */
bool reconfig_for_job_on_gpu(const struct daemon *d, const char *gpu_uuid);
/* Is any plan still to take a step for which a card must be nobody else's? */
bool reconfig_needs_exclusive_access(const struct daemon *d);
/* Is it not known what became of a step? Then nothing that a card shows is anybody's yet. */
bool reconfig_outcome_unknown(const struct daemon *d);

/* ---- a turn ---- */

/* As the card will be when every cut under way is through, or undone. */
void reconfig_predict_gpu(const struct daemon *d, struct gpu *c);
/* An inventory is made: lets go of cards that others hand out and nobody here needs any more. */
void reconfig_unlock(struct daemon *d);

/* With a fresh snapshot: were steps done whose answer got lost? */
void reconfig_recover(struct daemon *d);
/*
 * After reconfig_recover. A plan cannot be rolled back on a GPU that hangs. Once the GPU answers, this
 * destroys the plan's empty GPU instances and records its completed slices as Divvy's own. The
 * steps to examine are kept in memory only.
 */
void reconfig_clean_up(struct daemon *d);
/* No step is begun until this is taken back. */
void reconfig_pause(struct daemon *d, bool pause);
/* Journals the next step of the oldest plan, when `act` is free. Before the commit. */
void reconfig_prepare(struct daemon *d);
/* Is one to be handed over? */
bool reconfig_prepared(const struct daemon *d);
/* Hands it over. After the commit. */
void reconfig_send(struct daemon *d);
/* `watch` has let go of the driver: a step that needs the card for itself may go. */
void reconfig_on_driver_released(struct daemon *d);
void reconfig_on_step_result(struct daemon *d, int code, const struct mig_step *done,
                             const struct err *why);

#endif
