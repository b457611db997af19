/*
 * launcher.h - fork server that starts a supervisor for each attempt.
 *
 * An exec costs more than the rest of a supervisor's startup, which matters for thousands of short
 * jobs. divvyd therefore runs one `divvy-supervise --launcher JOBS` and sends it each job
 * directory's name as a packet on stdin. There is no reply: the job directory shows the outcome, as
 * for any supervisor. Only a supervisor's crash is sent back, as a struct crash_notice. No program
 * is executed, so base/subprocess.h is not used.
 *
 * The launcher's only state is a cache of device programs. If it is killed, its supervisors keep
 * running, and divvyd sends the attempts that have none to the next launcher. It exits when divvyd
 * does.
 */
#ifndef DIVVY_SUPERVISE_LAUNCHER_H
#define DIVVY_SUPERVISE_LAUNCHER_H

#include <stddef.h>

#include "base/err.h"

/*
 * Serves requests on stdin. Like fork, it returns more than once. Each child returns 1, with the
 * directory's name in `ret_name` and in its command line, and otherwise in the state of a newly
 * executed supervisor. The launcher returns 0 at EOF. `argv` must be that of main.
 */
int launcher_run(char **argv, char *ret_name, size_t size, struct err *e);

#endif
