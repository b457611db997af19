/*
 * mode_services.h - divvy.yaml's mode_services: monitors that have every card open, and
 * are stopped for the seconds in which a card is changed that must be nobody's.
 *
 *     a plan is to turn a MIG mode   each is asked for whether it runs; those that do are
 *                                    written down, and only then stopped, one by one
 *     no plan needs that any more    they are started again, last stopped first
 *
 * Invariants. What was stopped stands in the store from before it is stopped until it is
 * started, so the next divvyd starts it after a kill. Only what ran is stopped and started,
 * and what runs by then is not started again. A service that does not stop is left to run:
 * the driver says whether it is in the way. One that does not start is tried again.
 *
 * They are called as maintenance's are: COMMAND is-active|stop|start SERVICE.
 */
#ifndef DIVVY_DAEMON_RECONFIG_MODE_SERVICES_H
#define DIVVY_DAEMON_RECONFIG_MODE_SERVICES_H

#include "core/job/config_warning.h"

struct daemon;

enum service_state {
    SERVICE_UNKNOWN = 0,
    SERVICE_RUNNING,
    SERVICE_STOPPED,
    SERVICE_STUCK, /* it does neither; asked again later */
};

struct mode_service {
    char *name;
    bool owed; /* it is to be started again */
    enum service_state state;
    char *trouble; /* why it does not start again; NULL: nothing is known against it */
};

enum service_action {
    SERVICE_NO_ACTION = 0,  /* nothing is left to do */
    SERVICE_QUERY,          /* whether it runs */
    SERVICE_RECORD_RESTART, /* write down that all that run are owed */
    SERVICE_STOP,
    SERVICE_START,
    SERVICE_CLEAR_RESTART, /* it runs: it is owed no more */
};

/* What to do next, and with which (*ret_at), so that they are stopped (`away`), or back. */
enum service_action mode_service_next(const struct mode_service *list, size_t count, bool away,
                                      size_t *ret_at);

int mode_services_open(struct daemon *d, struct err *e);
/* Those that are stopped are started: nobody may come who would. Waits for that. */
void mode_services_close(struct daemon *d);

/* Before the commit: writes down what is owed. */
void mode_services_tick(struct daemon *d);
/* After it: calls the next one. True: that failed at once, and another turn is to follow. */
bool mode_services_run(struct daemon *d);
/* The commit failed. */
void mode_services_on_commit_failed(struct daemon *d);

/* Are all out of the way, as far as they can be? */
bool mode_services_all_stopped(const struct daemon *d);
/* Is nothing stopped, and nothing on its way? */
bool mode_services_all_restored(const struct daemon *d);
/* Adds each that was stopped and does not start again, with the reason, until it runs. */
void mode_services_add_warnings(const struct daemon *d, struct config_warnings *ret);

#endif
