/*
 * mode_services.h - stops monitoring services during a MIG mode change (mode_services in
 * divvy.yaml).
 *
 * Monitors keep every GPU open, but a mode change needs exclusive access for a few seconds. Before
 * it, each service is queried; the running ones are recorded in the database, then stopped one by
 * one. When no plan needs exclusive access any more, they are restarted in reverse order.
 *
 * Invariants: a service is recorded from before it is stopped until it runs again, so the next
 * divvyd restarts it after a crash. Only services that were running are stopped and restarted, and
 * one that is already running again is left alone. If a stop fails, the change is tried anyway. A
 * failed start is retried.
 *
 * Services are controlled as for maintenance: COMMAND is-active|stop|start SERVICE.
 */
#ifndef DIVVY_DAEMON_RECONFIG_MODE_SERVICES_H
#define DIVVY_DAEMON_RECONFIG_MODE_SERVICES_H

#include "base/parse/config_warning.h"

struct daemon;

enum service_state {
    SERVICE_UNKNOWN = 0,
    SERVICE_RUNNING,
    SERVICE_STOPPED,
    SERVICE_STUCK, /* a stop or start failed; queried again later */
};

struct mode_service {
    char *name;
    bool owed; /* must be restarted */
    enum service_state state;
    char *restart_error; /* why it failed to restart, or NULL */
};

enum service_action {
    SERVICE_NO_ACTION = 0,  /* nothing is left to do */
    SERVICE_QUERY,          /* check whether it is running */
    SERVICE_RECORD_RESTART, /* mark all running services for a restart */
    SERVICE_STOP,
    SERVICE_START,
    SERVICE_CLEAR_RESTART, /* it is running again: clear its mark */
};

/* The next action, and its service (*ret_at), to stop all services (`away`) or restore them. */
enum service_action mode_service_next(const struct mode_service *list, size_t count, bool away,
                                      size_t *ret_at);

int mode_services_open(struct daemon *d, struct err *e);
/* Restarts any stopped services, since divvyd may not run again. Blocks until done. */
void mode_services_close(struct daemon *d);

/* Before the commit: saves the list of services to restart. */
void mode_services_tick(struct daemon *d);
/* After the commit: runs the next command. True: it failed at once, so iterate again. */
bool mode_services_run(struct daemon *d);
/* Marks the list as unsaved. */
void mode_services_on_commit_failed(struct daemon *d);

/* Have all services been stopped, apart from those that failed to stop? */
bool mode_services_all_stopped(const struct daemon *d);
/* Have all services been restarted, with no command running? */
bool mode_services_all_restored(const struct daemon *d);
/* Adds a warning, with the error, for each service that has failed to restart. */
void mode_services_add_warnings(const struct daemon *d, struct config_warnings *ret);

#endif
