/*
 * leftovers.h - names the processes that remain after a job's tasks have exited.
 *
 * The helpers of container runtimes are left out. The supervisor cannot ask the driver, so a process
 * counts as using the GPU if it has loaded the CUDA driver's library.
 */
#ifndef DIVVY_SUPERVISE_SIGNALS_LEFTOVERS_H
#define DIVVY_SUPERVISE_SIGNALS_LEFTOVERS_H

#include "base/proc.h"
#include "supervise/process_tree.h"

struct leftover {
    pid_t pid;
    char name[sizeof((struct proc_stat *)NULL)->name];
    bool uses_gpu;
};

struct leftovers {
    struct leftover *items; /* those that use the GPU first, then by name */
    size_t count, alloc;
};

void leftovers_done(struct leftovers *l);
struct leftovers leftovers_find(const struct tree *t, bool job_has_gpu);
bool leftovers_use_gpu(const struct leftovers *l);

/* Returns a list such as "python3 (PID 4711), sleep (PID 4712) and 3 more". The caller frees. */
char *leftovers_list(const struct leftovers *l);

/*
 * Returns a note that names the processes from position *next on, as many as fit, and advances
 * *next. It has no process IDs, so it is the same for the tasks of a sweep. The caller frees.
 */
char *leftovers_note(const struct leftovers *l, size_t *next);

#endif
