/*
 * driver_events.h - passes what the driver workers report to the modules that act on it.
 *
 *     driver_workers_open(gpus_driver_workers(d), d->event, &settings, &daemon_driver_events, d, e);
 */
#ifndef DIVVY_DAEMON_DRIVER_EVENTS_H
#define DIVVY_DAEMON_DRIVER_EVENTS_H

#include "daemon/gpus/driver_workers.h"

/* The context of each callback is the `struct daemon`. */
extern const struct driver_workers_events daemon_driver_events;

#endif
