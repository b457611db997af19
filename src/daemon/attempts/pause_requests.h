/* pause_requests.h - exchanges a job's pause (jobs/pause_record.h) with its attempt's supervisor. */
#ifndef DIVVY_DAEMON_ATTEMPTS_PAUSE_REQUESTS_H
#define DIVVY_DAEMON_ATTEMPTS_PAUSE_REQUESTS_H

struct job;

/* Has the record's changed `request` written after the commit. */
void pause_request_send(struct job *j);
/* True if the supervisor has carried out the last request, or is too old to say so. */
bool pause_request_is_answered(const struct job *j);
/* True while a stop must wait, because the job may yet return to its GPU and save. */
bool pause_requests_delay_stop(const struct job *j);

/* After the commit. If the write fails, the request is withdrawn, and decided again later. */
void pause_requests_write(struct job *j);
/* Reads the supervisor's answer from the job directory. */
void pause_requests_read(struct job *j, int dir);
/* The same where the directory is not open. */
void pause_requests_look(struct job *j);
/* At startup: adopts a pause that the database cannot know. */
void pause_requests_recover(struct job *j);

#endif
