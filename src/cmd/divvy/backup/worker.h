/*
 * worker.h - the process that does the work of `divvy backup`.
 *
 * Only divvyd's program links SQLite and can parse every record, so the command starts it as a
 * child, whether or not a daemon runs. daemon/housekeeping/housekeeping.h has the protocol. The
 * child has its own session, so Ctrl-C cannot interrupt it between two steps.
 */
#ifndef DIVVY_CMD_DIVVY_BACKUP_WORKER_H
#define DIVVY_CMD_DIVVY_BACKUP_WORKER_H

#include <jansson.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/err.h"

struct backup_worker {
    char *root; /* absolute */
    pid_t pid;
    FILE *socket;
};

/*
 * Starts `verb` for the instance under `root` (NULL: as client_open). `file` may be NULL. `w` is
 * zeroed before. -ENOENT: there is no such instance. -EACCES: it belongs to another user.
 */
int backup_worker_start(struct backup_worker *w, const char *root, const char *verb,
                        const char *file, struct err *e);
/* Reads the next reply, and returns the error in it. The caller decrefs *ret, even then. */
int backup_worker_read(struct backup_worker *w, json_t **ret, struct err *e);
void backup_worker_confirm(struct backup_worker *w);
/* Waits for the child to exit. A restore that was not confirmed is abandoned. */
void backup_worker_done(struct backup_worker *w);

#endif
