/*
 * queue_view.h - jobs as a table, and one job in full. Pure.
 */
#ifndef DIVVY_CLIENT_RENDER_QUEUE_VIEW_H
#define DIVVY_CLIENT_RENDER_QUEUE_VIEW_H

#include "client/render/table.h"
#include "core/job/api_views.h"

/*
 * Jobs as they come, page by page: of each only the words of its row are kept. Drawn
 * are first those that run, then those that wait, then those that have ended.
 */
struct queue_table {
    struct table parts[3];
};

void queue_table_init(struct queue_table *q);
void queue_table_done(struct queue_table *q);
/* Where the job's argv is known, its arguments stand behind its name. */
void queue_table_add(struct queue_table *q, const struct job_view *v, int64_t now_wall_us);
void queue_table_draw(struct queue_table *q, const struct screen *s, struct text *ret);

void job_draw(const struct job_view *v, int64_t now_wall_us, const struct screen *s,
              struct text *ret);

/* "exit 3", "killed by signal 9 (Killed)", "time limit" …; "" while it has not ended. */
void job_add_end(struct text *t, const struct job_view *v);

#endif
