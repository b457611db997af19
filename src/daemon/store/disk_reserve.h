/*
 * disk_reserve.h - disk space allocated in advance, so that commits succeed on a full disk.
 *
 * The space belongs to the database's own files and is never released while they are open: a
 * process that keeps filling the disk cannot take it. The write-ahead log is reused after each
 * checkpoint, so only growth of the database consumes the reserve. The caller therefore admits no
 * new work while the disk is full. Copy-on-write file systems cannot reserve space this way.
 */
#ifndef DIVVY_DAEMON_STORE_DISK_RESERVE_H
#define DIVVY_DAEMON_STORE_DISK_RESERVE_H

#include "daemon/store/store.h"

/*
 * Allocates what is missing of the reserve, as far as there is space: 8 MiB for the log and 2 MiB
 * for the database, less on a very small file system. Later commits maintain it.
 */
void store_reserve_space(struct store *s);

/* For store.c. Both do nothing before the first store_reserve_space. */
void reserve_after_commit(struct store *s);
void reserve_before_close(struct store *s);

#endif
