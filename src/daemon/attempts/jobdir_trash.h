/*
 * jobdir_trash.h - deferred removal of the job directories of ended attempts.
 *
 * Removing the directory costs more than everything else that divvyd does when a short job ends,
 * and nothing depends on it. So the directory is renamed at once, and removed when no attempt has
 * ended for a second or when TRASH_MAX newer ones are waiting. If divvyd is killed, the next one's
 * startup sweep finds the leftovers.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_JOBDIR_TRASH_H
#define DIVVY_DAEMON_ATTEMPTS_JOBDIR_TRASH_H

#include <stdint.h>
#include <systemd/sd-event.h>

#include "base/err.h"

#define TRASH_MAX 2000 /* about 16 KiB of disk each */

/* Removes any other remnants of an ended attempt. */
typedef void (*trash_remove_fn)(void *user, uint64_t job_id, uint32_t attempt);

struct trash {
    const char *jobs; /* the parent directory; borrowed */
    trash_remove_fn last;
    void *user;
    char **names;           /* a ring of TRASH_MAX, owned; NULL until the first */
    size_t first, count;    /* index of the oldest entry, and number of entries */
    sd_event_source *timer; /* NULL: closed; directories are then removed at once */
};

/* `last` is called before each directory is removed. */
int trash_open(struct trash *b, sd_event *event, const char *jobs, trash_remove_fn last, void *user,
               struct err *e);
/* Directories that are still queued stay on disk. */
void trash_close(struct trash *b);

/* Queues a directory under `jobs`, named by jobdir_move_to_trash or jobdir_scan. Takes the name. */
void trash_add(struct trash *b, char *take_name);

#endif
