/* Totals of the queue by account or user. */
#include "client/render/queue_summary.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/render/table.h"
#include "core/job/charge.h"
#include "core/job/job_json.h"

void queue_summary_done(struct queue_summary *q)
{
    for (size_t i = 0; i < q->count; i++)
        free(q->items[i].key);
    free(q->items);
    *q = (struct queue_summary){};
}

static struct queue_summary_row *sum_of(struct queue_summary *q, const char *key)
{
    size_t from = 0, to = q->count;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        int order = strcmp(q->items[middle].key, key);
        if (order == 0)
            return &q->items[middle];
        if (order < 0)
            from = middle + 1;
        else
            to = middle;
    }
    ARRAY_ROOM(q->items, q->alloc, q->count + 1);
    memmove(&q->items[from + 1], &q->items[from], (q->count++ - from) * sizeof *q->items);
    q->items[from] = (struct queue_summary_row){ .key = text_dup(key) };
    return &q->items[from];
}

static void count_job(struct queue_summary_row *q, const struct job_view *v)
{
    int64_t at = v->expected_start_wall_us;
    uint32_t tasks = v->array_tasks > 1 ? v->array_tasks : 1;
    if (job_state_ended(v->state)) {
        q->ended++;
    } else if (v->paused) {
        q->paused++;
    } else if (v->state == JOB_PENDING && job_awaits_first_run(&v->facts)) {
        q->waiting += tasks;
        if (at && (!q->next_start_wall_us || at < q->next_start_wall_us))
            q->next_start_wall_us = at;
    } else {
        q->running++;
    }
    if (job_state_ended(v->state))
        return;
    q->compute_ppm += charge_compute_ppm(&v->place);
    q->mem_ppm += charge_mem_ppm(&v->place);
}

void queue_summary_add(struct queue_summary *q, const struct job_view *v)
{
    const char *key = q->by_user ? v->user : v->account;
    count_job(sum_of(q, key ? key : ""), v);
}

static void cell(struct table *t, double x, int digits)
{
    char words[32];
    (void)snprintf(words, sizeof words, "%.*f", digits, x); /* a number fits */
    table_cell(t, words);
}

void queue_summary_draw(const struct queue_summary *q, int64_t now_wall_us, const struct screen *s,
                        struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    uint32_t ended = 0, paused = 0;
    for (size_t i = 0; i < q->count; i++) {
        ended += q->items[i].ended;
        paused += q->items[i].paused;
    }
    table_column(&t, q->by_user ? "USER" : "ACCOUNT", TABLE_TRUNCATE);
    table_column(&t, "RUNNING", TABLE_RIGHT);
    if (paused)
        table_column(&t, "PAUSED", TABLE_RIGHT);
    table_column(&t, "WAITING", TABLE_RIGHT);
    if (ended)
        table_column(&t, "ENDED", TABLE_RIGHT);
    table_column(&t, "COMPUTE", TABLE_RIGHT);
    table_column(&t, "MEMORY", TABLE_RIGHT);
    table_column(&t, "NEXT START", 0);
    for (size_t i = 0; i < q->count; i++) {
        const struct queue_summary_row *one = &q->items[i];
        AUTO(text) struct text next = TEXT_INIT;
        if (one->next_start_wall_us)
            screen_add_timestamp(&next, one->next_start_wall_us, now_wall_us);
        table_cell(&t, one->key);
        cell(&t, one->running, 0);
        if (paused)
            cell(&t, one->paused, 0);
        cell(&t, one->waiting, 0);
        if (ended)
            cell(&t, one->ended, 0);
        cell(&t, (double)one->compute_ppm / PPM, 2);
        cell(&t, (double)one->mem_ppm / PPM, 2);
        table_cell(&t, next.len ? next.buf : one->waiting ? "n/a" : "");
    }
    table_draw(&t, s, ret);
}

json_t *queue_summary_json(const struct queue_summary *q)
{
    json_t *j = json_object();
    json_t *lines = json_array();
    for (size_t i = 0; i < q->count; i++) {
        const struct queue_summary_row *one = &q->items[i];
        json_t *line = json_object();
        json_put_text(line, "key", one->key);
        json_put_u64(line, "running", one->running);
        json_put_u64(line, "paused", one->paused);
        json_put_u64(line, "waiting", one->waiting);
        json_put_u64(line, "ended", one->ended);
        json_put_u64(line, "compute_ppm", one->compute_ppm);
        json_put_u64(line, "mem_ppm", one->mem_ppm);
        json_put(line, "next_start_wall_us",
                 one->next_start_wall_us ? json_integer(one->next_start_wall_us) : json_null());
        (void)json_array_append_new(lines, line); /* out of memory: a shorter list */
    }
    json_put_text(j, "by", q->by_user ? "user" : "account");
    json_put(j, "lines", lines);
    return j;
}
