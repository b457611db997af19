/*
 * records_check.h - checks that divvyd could read a database.
 *
 * The check runs daemon_load_state itself, on a `struct daemon` that has no event loop and no
 * paths. So it covers every module, and a load function must not change the database or the
 * machine while `d->event` is NULL.
 */
#ifndef DIVVY_DAEMON_RECORDS_CHECK_H
#define DIVVY_DAEMON_RECORDS_CHECK_H

#include "daemon/store/store.h"

/*
 * Parses every record of `s`, which may be read-only (store_open_reader), whether or not a divvyd
 * uses the database. Too slow for the event loop. -EILSEQ: one is unreadable; the message names it,
 * the file and the newest backup.
 */
int records_check(struct store *s, struct err *e);
/* The same for the records that divvyd loads at startup, which is much quicker. */
int records_check_loaded(struct store *s, struct err *e);

#endif
