/*
 * queue_view.h - the job table of `divvy queue` and the details of `divvy show`. No I/O.
 *
 * A terminal lists running jobs by ID. In a pipe or JSON, `--sort start` orders them by the end of
 * their time limit.
 *
 * A table that is too wide for the terminal leaves out the user if all jobs are the reader's, and a
 * request or arguments that all jobs have. With `idle` in divvy.yaml, the row of a running job says
 * when it is not using its GPUs.
 */
#ifndef DIVVY_CLIENT_RENDER_QUEUE_VIEW_H
#define DIVVY_CLIENT_RENDER_QUEUE_VIEW_H

#include "client/render/table.h"
#include "core/job/api_views.h"

/*
 * A job table that is filled page by page and stores only the text of each row. It lists running
 * jobs first, then pending jobs, then finished jobs. Each job has one line.
 */
struct queue_table {
    struct table parts[3];
    struct screen screen;
    bool has_others;   /* some job belongs to another user */
    bool is_personal;  /* set by the caller, for a personal queue */
    bool has_accounts; /* some account is not named after its user */
};

void queue_table_init(struct queue_table *q, const struct screen *s);
void queue_table_done(struct queue_table *q);
/* If the job's argv is known, its arguments follow its name. */
void queue_table_add(struct queue_table *q, const struct job_view *v, int64_t now_wall_us);
void queue_table_draw(struct queue_table *q, const struct screen *s, struct text *ret);

/* Without v->account, it says nothing of charges. */
void job_draw(const struct job_view *v, int64_t now_wall_us, const struct screen *s,
              struct text *ret);

/* Returns v->reason, which must be set, without a prefix such as "waiting for 2g.20gb: ". */
const char *job_reason_without_request(const struct job_view *v);

#endif
