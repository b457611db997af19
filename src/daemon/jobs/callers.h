/*
 * callers.h - cancels a waiting job when the `divvy run` or `srun` that submitted it has exited.
 *
 * Nobody else could attach to such a job, and a killed process cannot cancel it. The caller is the
 * peer of the submission's socket, identified by its PID and start time. It is stored, so a restart
 * of divvyd changes nothing. A caller that divvyd cannot see, as in another PID namespace, counts as
 * alive. Once the job starts, its supervisor watches the caller's connection instead.
 *
 *     callers_add(d, id, who->pid);   // in the submission's transaction
 *     callers_tick(d);                // before each scheduling cycle
 */
#ifndef DIVVY_DAEMON_JOBS_CALLERS_H
#define DIVVY_DAEMON_JOBS_CALLERS_H

#include <stdint.h>
#include <sys/types.h>

struct daemon;

void callers_add(struct daemon *d, uint64_t job_id, pid_t pid);
void callers_tick(struct daemon *d);

#endif
