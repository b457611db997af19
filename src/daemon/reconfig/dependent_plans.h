/*
 * dependent_plans.h - plans that rely on the steps of earlier ones.
 *
 * The planner sees each GPU as it will be after all open plans, so a plan may count on an earlier
 * one to enable MIG or to destroy an idle slice. The executor therefore completes a cancelled job's
 * plan if others may need it, and drops a plan whose predecessor did not complete. Sending that
 * plan to the driver would fail, and the failure would block a healthy GPU (blockers.h).
 */
#ifndef DIVVY_DAEMON_RECONFIG_DEPENDENT_PLANS_H
#define DIVVY_DAEMON_RECONFIG_DEPENDENT_PLANS_H

#include "daemon/reconfig/reconfig.h"

/* Does `c` make room on a GPU for which a later plan is open and not cancelled? */
bool reconfig_has_dependents(const struct daemon *d, const struct reconfig *c);

/* Is `c` about to begin, but cannot create its slices? All earlier plans must have finished. */
bool reconfig_is_outdated(const struct daemon *d, const struct reconfig *c);

#endif
