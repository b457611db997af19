/*
 * pause.h - suspends an attempt's processes for as long as divvyd wants (host/jobdir/pause_file.h).
 *
 * The program of a paused job runs only to save: from the first signal of a stop, or from its --signal
 * until the time limit.
 */
#ifndef DIVVY_SUPERVISE_PAUSE_PAUSE_H
#define DIVVY_SUPERVISE_PAUSE_PAUSE_H

#include "host/jobdir/pause_file.h"

struct attempt;

struct pause {
    uint32_t serial; /* of the request that was carried out last */
    bool wanted;     /* by that request */
    bool suspended;  /* the processes have had SIGSTOP */
};

/* Carries out a new request in the job directory, once the tasks run. */
void pause_obey(struct attempt *a);
/* Call it before a signal after which the program saves. */
void pause_let_save(struct attempt *a);
/* Suspends the processes again, because the stop that they saved for will not come. */
void pause_end_saving(struct attempt *a);

#endif
