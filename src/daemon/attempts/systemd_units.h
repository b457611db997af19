/*
 * systemd_units.h - supervisors started by the service manager.
 *
 * Where systemd is PID 1, an attempt is a unit of its own,
 * divvy-job@ID.ATTEMPT.service in divvy.slice (dist/systemd): born from PID 1
 * with nothing of divvyd's hardening, in a cgroup that was delegated to it, and
 * visible to systemctl and journalctl. divvyd only asks for it; everything
 * after that, recovery included, is the job folder's, as without systemd.
 *
 * Invariants: nothing here waits for an answer. An attempt is asked for once at
 * a time. "No" fails its start with the manager's words; "not now" (a machine
 * that is shutting down, a bus that went away) leaves it STARTING, to be asked
 * for again by attempt_reconcile.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_SYSTEMD_UNITS_H
#define DIVVY_DAEMON_ATTEMPTS_SYSTEMD_UNITS_H

#include <stdbool.h>

#include "base/err.h"

struct daemon;
struct job;

/*
 * Decides by `launch:` of divvy.yaml whether d->units is there. `auto`: where
 * systemd runs, the root is "/" and the template unit is installed. With
 * `systemd` -ENOTSUP and the one that is missing.
 */
int systemd_units_open(struct daemon *d, struct err *e);
void systemd_units_close(struct daemon *d);

/*
 * Asks for the unit of j's attempt. Where nobody can be asked (a bus that is
 * being restarted) the log says so, and attempt_reconcile has it asked again.
 */
void systemd_units_start(struct job *j);

/*
 * A shutdown stops the jobs' units before divvyd. An attempt created then cannot start, and loses
 * its slice in the reboot. So when a unit is stopped from outside or refused, scheduling pauses
 * until the manager's SystemState is known not to be "stopping". systemd_units_poll repeats the query.
 */
void systemd_units_suspect_shutdown(struct daemon *d);
bool systemd_units_paused(const struct daemon *d);
void systemd_units_poll(struct daemon *d);

/* The root of the attempts' cgroups as their spec names it (cgroup.h). Borrowed. */
const char *systemd_units_cgroup_root(const struct daemon *d);

#endif
