/*
 * switches.h - mode switches that divvyd no longer controls (host/driver/mode_switch.h).
 *
 * A worker finishes its switch even if divvyd abandons it or exits. Until the time limit of a slow
 * step has passed, such a GPU is only out of service; after that it is reported as unresponsive.
 */
#ifndef DIVVY_DAEMON_GPUS_SWITCHES_H
#define DIVVY_DAEMON_GPUS_SWITCHES_H

#include "daemon/gpus/gpus.h"

/*
 * After a snapshot: sets `switching` and `switch_hangs`, and logs their changes. A GPU that was left
 * without a driver gets the remedy in its `health_detail`.
 */
void switches_observe(const struct daemon *d, struct gpu_record *m);

/*
 * Call when divvyd exits, after driver_workers_close. Blocks while one of its workers is switching
 * a GPU: for a few seconds at most, but without a limit where divvyd's exit would kill the worker.
 */
void switches_wait_for_workers(const struct daemon *d);

#endif
