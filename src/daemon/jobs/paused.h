/*
 * paused.h - who wants a job paused. The two wishes are separate facts, and neither ends the other.
 *
 * Its owner's pause is stored with the job, and lasts through the end of an attempt and a restart of
 * divvyd. Meanwhile the job's processes are suspended, and a pending job does not start.
 *
 *     job_pause(j, false, e);
 *     job_resume(j, e);
 *
 * Divvy's own pause takes the place of a stop for another job. It is stored with the attempt, and ends
 * when the scheduler gives the job its GPU back. If the job cannot leave, it is stopped after all.
 *
 *     job_make_room(j, &stop, &why, true);
 *
 * daemon/pauses/ carries both out.
 */
#ifndef DIVVY_DAEMON_JOBS_PAUSED_H
#define DIVVY_DAEMON_JOBS_PAUSED_H

#include "daemon/jobs/jobs.h"
#include "daemon/jobs/pause_record.h"

/* Errors are failed writes, which reload the state. */
int job_pause(struct job *j, bool keeps_gpu, struct err *e);
int job_resume(struct job *j, struct err *e);

/*
 * Frees the resources of a job that is under way for job `s->for_job`. It is paused if `may_pause`, or
 * if its owner has paused it anyway. It is stopped if that job needs slices on its GPU.
 */
void job_make_room(struct job *j, const struct stop *s, const struct reason *why, bool may_pause);
/* Ends Divvy's own pause; with `stops`, by the stop that it had replaced. */
void job_end_pause_for_other(struct job *j, bool stops);
/* The reason of that stop; empty without such a pause. */
void job_pause_why(const struct job *j, struct reason *ret);

static inline bool job_is_paused_for_other(const struct job *j)
{
    return j->attempt && j->attempt->pause && j->attempt->pause->stop.rule != STOP_NONE;
}

/* True from when it has left its GPU until it is back. */
static inline bool job_is_away(const struct job *j)
{
    return j->attempt && j->attempt->pause && j->attempt->pause->away;
}

/* True for the part of that time in which it holds nothing but RAM, and waits in the scheduler. */
static inline bool job_is_released(const struct job *j)
{
    return job_is_away(j) && j->attempt->pause->released;
}

/* True if its supervisor has been asked to move its memory to RAM, or has it there. */
static inline bool job_may_be_off_gpu(const struct job *j)
{
    const struct pause_record *p = j->attempt ? j->attempt->pause : NULL;
    return p && (p->away || p->request.out || p->state.out);
}

/* What the views call paused. */
static inline bool job_is_paused(const struct job *j)
{
    return j->paused_by_owner || job_is_paused_for_other(j) || job_is_away(j);
}

#endif
