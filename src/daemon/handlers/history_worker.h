/*
 * history_worker.h - what is over is looked through by a process of its own.
 *
 * There may be millions of jobs that ended, and a question about one user's
 * can take seconds. So the loop never reads more of the store than single
 * rows: `divvyd --child archive` has the same file open for reading, answers one
 * question after the other, and ends with its parent. It is started by the
 * first question.
 *
 * A question is asked when everything that was written before it is committed:
 * who was told that a job ended finds it in the list of those that have. The
 * messages are JSON (host/driver/ipc/message.h):
 *
 *     {what: jobs|history|check, …}  ->  {code, why, ids: […], rows: ["{…}", …], more, specs}
 *
 * rows are jobs as the API tells them, by ascending number; more: there is
 * another page, and of jobs also {older: there are more than the newest JOB_LIST_MAX}.
 * specs has what was submitted as jobs that live, by their numbers, where details are wanted.
 */
#ifndef DIVVY_DAEMON_HANDLERS_HISTORY_WORKER_H
#define DIVVY_DAEMON_HANDLERS_HISTORY_WORKER_H

#include <jansson.h>

#include "daemon/api/api.h"
#include "daemon/store/jobs.h"

struct history_worker;
struct daemon;

/*
 * What the process is asked; built by history_request_jobs and its like, read by the process.
 * `take_specs`: numbers of jobs that live, and of arrays the first one; NULL without details.
 */
json_t *history_request_jobs(const struct job_filter *f, json_t *take_specs);
json_t *history_request_attempts(const struct history_filter *f);
json_t *history_request_integrity(void);

/*
 * Asks, and returns at once. `answer` is called once from the loop: `reply` is the
 * process' message, borrowed, or NULL with `e` when it could not be asked or
 * said what is wrong. At the end of the daemon it is called with -ESHUTDOWN.
 */
typedef void (*history_worker_fn)(void *arg, json_t *reply, const struct err *e);
void history_worker_send(struct daemon *d, json_t *take_question, history_worker_fn answer,
                         void *arg);

/* At the end of a turn: sends the next question. */
void history_worker_tick(struct daemon *d);
void history_worker_done(struct daemon *d);

/*
 * Has a store that was too large to be read through at the start read through
 * now. One that is damaged ends the daemon with that sentence, and is read through
 * before it is opened the next time; jobs run on.
 */
void history_worker_check_store(struct daemon *d);

/* The process' whole life: `dir` is the store's folder, `sock` its end of the socket. */
int history_worker_child_main(const char *dir, int sock);

/*
 * A job's row as it is told; strings are the row's, and `why` has its reason as long as `ret`
 * is used. What the store knows of it beside that is missing.
 */
void job_view_from_row(const struct job_row *row, struct reason *why, struct job_view *ret);
/* The rest of it: what was submitted, whose strings it borrows. */
void job_view_add_spec(const struct job_spec *s, struct job_view *v);

#endif
