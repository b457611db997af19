/*
 * policy.h - what is to be done about a lease, by what was seen of it. Pure.
 */
#ifndef DIVVY_DAEMON_LEASES_POLICY_H
#define DIVVY_DAEMON_LEASES_POLICY_H

#include <stdbool.h>

#include "base/clock.h"

#define LEASE_TERM_US (30 * CLOCK_SECOND) /* between TERM and KILL */

struct lease_observation {
    bool over;       /* its time is */
    bool watched;    /* it is to live as long as a process or a cgroup */
    bool lives;      /* and that is there */
    bool used;       /* something has its parts open, or may have: nobody looked since */
    bool may_end;    /* what uses them when its time is over is to be ended */
    int64_t told_us; /* since TERM was sent; -1: it was not */
    bool there;      /* its parts are, as they were */
};

enum lease_action {
    LEASE_KEEP = 0,
    LEASE_RELEASE,
    LEASE_TERM, /* what uses its parts */
    LEASE_KILL,
    LEASE_REALLOCATE, /* its slice went away, as with a reboot: it gets one again */
};

enum lease_action lease_next_action(const struct lease_observation *s);

#endif
