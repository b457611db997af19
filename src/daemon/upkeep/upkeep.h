/*
 * upkeep.h - periodic care of the state directory.
 *
 * Keeps disk space reserved for controlling running work (store/reserve.h, jobdir/spare.h) and
 * deletes records that are past their retention.
 */
#ifndef DIVVY_DAEMON_UPKEEP_UPKEEP_H
#define DIVVY_DAEMON_UPKEEP_UPKEEP_H

struct daemon;

/* Needs the open database. */
void upkeep_open(struct daemon *d);
void upkeep_close(struct daemon *d);

/* Every few seconds. */
void upkeep_poll(struct daemon *d);

/* Reserves the files that are needed to stop new attempts, before these can fill the disk. */
void upkeep_before_launch(struct daemon *d);

#endif
