/* pause_requests.h - passes a job's pause (jobs/paused.h) to the supervisor of its attempt. */
#ifndef DIVVY_DAEMON_ATTEMPTS_PAUSE_REQUESTS_H
#define DIVVY_DAEMON_ATTEMPTS_PAUSE_REQUESTS_H

struct job;

/* After the commit, for an attempt with `pause`. That stays set while the request is still due. */
void pause_requests_write(struct job *j);
/* At startup: repeats the request, or adopts a pause that the database cannot know. */
void pause_requests_recover(struct job *j);

#endif
