/*
 * pause.h - suspends an attempt, and moves it off its GPU and back, as divvyd asks (pause_file.h).
 *
 * The program of a paused job runs only to save: from the first signal of a stop, or from its --signal
 * until the time limit. While the job is off its GPU, its clock stands still, and a stop kills it.
 * divvyd therefore brings it back before a stop, if it can.
 *
 * A move blocks the supervisor, for a time that is limited by the memory's size.
 */
#ifndef DIVVY_SUPERVISE_PAUSE_PAUSE_H
#define DIVVY_SUPERVISE_PAUSE_PAUSE_H

#include "host/checkpoint/checkpointer.h"
#include "host/jobdir/pause_file.h"

struct attempt;

struct pause {
    struct jobdir_pause request;     /* the last one */
    struct jobdir_pause_state state; /* the answer to it */
    bool suspended;                  /* the processes have had SIGSTOP */
    bool is_unreported;              /* the answer could not be written */
    pid_t pids[PAUSE_PROCESSES_MAX]; /* whose memory is out */
    struct checkpointer checkpointer;
    uint64_t usual_limit_bytes; /* of its cgroup, while that is raised for the copy; 0: it is not */
};

#define PAUSE_INIT { .checkpointer.child = TIMED_CHILD_INIT }

/* Carries out a new request in the job directory, once the tasks run. */
void pause_obey(struct attempt *a);
/*
 * Repeats what has failed for now, and keeps a job off its GPU suspended. Returns true if it needs
 * another call in a second.
 */
bool pause_tick(struct attempt *a);

/* True if the job's GPU memory is not on its GPU, so that its program cannot run. */
static inline bool pause_is_out(const struct pause *p)
{
    return p->state.out || p->state.failed;
}

/* Call it before a signal after which the program saves. */
void pause_let_save(struct attempt *a);
/* Suspends the processes again, because the stop that they saved for will not come. */
void pause_end_saving(struct attempt *a);
/* Ends the driver's child, which would count as a process of a job without a cgroup. */
void pause_done(struct pause *p);

#endif
