/*
 * handlers.h - what the API is told of jobs, cards and this daemon.
 *
 * It reads all other rooms and changes none: what the API asks to be done goes to the
 * room that does it (`daemon_api_ops` is the list). What an answer borrows lives until the
 * next turn. history_worker.h: jobs that ended are looked through by a process of its own.
 */
#ifndef DIVVY_DAEMON_HANDLERS_HANDLERS_H
#define DIVVY_DAEMON_HANDLERS_HANDLERS_H

struct api_ops;
struct daemon;
struct config_warnings;

extern const struct api_ops daemon_api_ops;

void handlers_open(struct daemon *d);
/* After api_close, which has told whoever still waited. */
void handlers_close(struct daemon *d);

/* A turn begins: lets go of what the answers of the last one borrowed. */
void handlers_free_scratch(struct daemon *d);
/* Before the commit: owes the cards to those who waited for a picture that has come, or never will. */
void handlers_tick(struct daemon *d);

/* A line of the log each. */
void status_warnings_log(const struct config_warnings *r);

#endif
