/*
 * leftovers.h - names the processes that remain after a job's tasks have exited.
 */
#ifndef DIVVY_SUPERVISE_SIGNALS_LEFTOVERS_H
#define DIVVY_SUPERVISE_SIGNALS_LEFTOVERS_H

#include "supervise/process_tree.h"

/*
 * Returns a list such as "python3 (PID 4711), sleep (PID 4712) and 3 more", or NULL if only helpers
 * of a container runtime are left. The caller frees.
 */
char *leftovers_list(const struct tree *t);

#endif
