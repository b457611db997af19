/*
 * queue_summary.h - the queue added up by account or by user. Pure.
 */
#ifndef DIVVY_CLIENT_RENDER_QUEUE_SUMMARY_H
#define DIVVY_CLIENT_RENDER_QUEUE_SUMMARY_H

#include "client/render/screen.h"
#include "core/job/api_views.h"

struct queue_sum {
    char *key;
    uint32_t running, waiting, ended; /* running: all that hold something */
    uint64_t compute_ppm, mem_ppm;    /* of one card, held now */
    int64_t next_start_wall_us;       /* the earliest that is expected; 0: none is known */
};

struct queue_sums {
    bool by_user;            /* else by account */
    struct queue_sum *items; /* by name */
    size_t count, alloc;
};

void queue_sums_done(struct queue_sums *q);
void queue_sums_add(struct queue_sums *q, const struct job_view *v);
void queue_sums_draw(const struct queue_sums *q, int64_t now_wall_us, const struct screen *s,
                     struct text *ret);
/* New reference: {"by": "account", "lines": [...]}. */
json_t *queue_sums_json(const struct queue_sums *q);

#endif
