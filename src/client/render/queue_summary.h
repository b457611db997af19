/*
 * queue_summary.h - totals of the queue by account or user (`divvy queue --by`). No I/O.
 */
#ifndef DIVVY_CLIENT_RENDER_QUEUE_SUMMARY_H
#define DIVVY_CLIENT_RENDER_QUEUE_SUMMARY_H

#include "client/render/terminal_capabilities.h"
#include "core/job/api_views.h"

struct queue_summary_row {
    char *key;
    uint32_t running, paused, waiting, ended; /* running: the other jobs that have started */
    uint64_t compute_ppm, mem_ppm;            /* currently allocated, in millionths of a GPU */
    int64_t next_start_wall_us;               /* earliest start estimate; 0: unknown */
};

struct queue_summary {
    bool by_user;                    /* else by account */
    struct queue_summary_row *items; /* sorted by key */
    size_t count, alloc;
};

void queue_summary_done(struct queue_summary *q);
void queue_summary_add(struct queue_summary *q, const struct job_view *v);
void queue_summary_draw(const struct queue_summary *q, int64_t now_wall_us, const struct screen *s,
                        struct text *ret);
/* New reference: {"by": "account", "lines": [...]}. */
json_t *queue_summary_json(const struct queue_summary *q);

#endif
