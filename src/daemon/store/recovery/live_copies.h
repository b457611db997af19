/*
 * live_copies.h - copies of the records that describe what is running now.
 *
 * Restoring a backup does not turn the machine back: replicas keep serving, VMs keep their vGPUs,
 * and jobs keep the GPU memory that they were granted. So after each commit, the records of such
 * state are copied to a directory under /run, and a restored database takes them from there.
 *
 *     DIR/boot_id        the boot that the copies describe; those of another one are ignored
 *     DIR/KEY            the value of one of the `meta` keys that live_copies.c lists
 *     DIR/service:NAME   a service's spec, previous spec and state, one per line
 *
 * An empty file stands for a deleted record. A missing file says nothing, so a backup that is
 * restored on another machine or after a reboot keeps its own records. Nothing is synced, and a
 * copy that cannot be written is removed. Only divvyd can read DIR: specs hold environments.
 */
#ifndef DIVVY_DAEMON_STORE_RECOVERY_LIVE_COPIES_H
#define DIVVY_DAEMON_STORE_RECOVERY_LIVE_COPIES_H

#include "daemon/store/store.h"

#define LIVE_DIR_NAME "records" /* DIR, under PATH_RUN_DIR */
#define LIVE_SERVICE_PREFIX "service:"

/* Writes all copies now, and the changed ones after each commit. */
void store_keep_live_copies(struct store *s, const char *dir);

/*
 * Replaces each record that differs from its copy, in the open transaction, and reports its file
 * name. A service that was `deleted` is only reported. Returns 1, or 0 if this boot has no copies.
 */
typedef void live_copy_fn(const char *name, bool deleted, void *arg);
int store_import_live_copies(struct store *s, const char *dir, live_copy_fn *report, void *arg,
                             struct err *e);

/* ---- internal to store ---- */

/* Call after writing or deleting a record. */
void live_note_meta(struct store *s, const char *key);
void live_note_service(struct store *s, const char *name);
/* Call after a commit. */
void live_write_changed(struct store *s);

#endif
