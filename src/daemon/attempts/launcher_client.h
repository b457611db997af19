/*
 * launcher_client.h - starts supervisors through the launcher process.
 *
 * src/supervise/launcher.h describes the launcher. If it cannot be started, or has just died, the
 * supervisor is spawned directly, which is slower. Whether a supervisor is alive is known only from
 * its job directory. When the launcher dies, all job directories are checked and unserved requests
 * are repeated.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_LAUNCHER_CLIENT_H
#define DIVVY_DAEMON_ATTEMPTS_LAUNCHER_CLIENT_H

#include <systemd/sd-event.h>

#include "base/err.h"

struct daemon;

struct launcher {
    int fd;              /* -1: not running */
    sd_event_source *io; /* detects its exit */
    int64_t again_us;    /* CLOCK_BOOTTIME of the earliest restart */
};

/* Starts a supervisor for the job directory, in its own session. It outlives divvyd. */
int launcher_start(struct daemon *d, const char *dir, struct err *e);
/* Disconnects. The launcher then exits, and its supervisors keep running. */
void launcher_close(struct launcher *l);

#endif
