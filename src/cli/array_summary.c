#include "cli/array_summary.h"

#include <errno.h>
#include <inttypes.h>

#include "cli/table.h"
#include "model/array.h"

struct task_groups {
    struct job_array by_state[JOB_STATES];
    struct job_array unsuccessful;
    uint64_t first_unsuccessful, first_unfinished; /* job IDs; 0: none */
};

static void task_groups_done(struct task_groups *g)
{
    for (size_t i = 0; i < JOB_STATES; i++)
        job_array_done(&g->by_state[i]);
    job_array_done(&g->unsuccessful);
}

static void add_index(struct job_array *a, uint32_t index)
{
    ARRAY_ROOM(a->indices, a->alloc, a->count + 1);
    a->indices[a->count++] = index;
}

static int add_task(struct client *c, uint64_t id, struct task_groups *g, struct err *e)
{
    struct job_view task = { .id = 0 };
    int r = client_job(c, id, &task, e);
    if (r < 0)
        return r == -ENOENT ? 0 : r; /* past the retention time */
    add_index(&g->by_state[task.state], task.array_index);
    if (!job_state_ended(task.state) && !g->first_unfinished)
        g->first_unfinished = id;
    if (job_state_ended(task.state) && task.state != JOB_COMPLETED) {
        if (!g->first_unsuccessful)
            g->first_unsuccessful = id;
        add_index(&g->unsuccessful, task.array_index);
    }
    job_view_done(&task);
    return 0;
}

static void add_row(struct table *t, const char *label, const char *prefix,
                    const struct job_array *a)
{
    AUTO(text) struct text cell = TEXT_INIT;
    text_add(&cell, prefix);
    job_array_add_words(&cell, a->indices, a->count);
    table_cell(t, label);
    table_cell(t, cell.buf);
}

static void draw(const struct job_view *first, const struct task_groups *g,
                 const struct screen *screen, struct text *out)
{
    AUTO(table) struct table t = TABLE_INIT;
    auto_free char *name = cells_clean(first->name);
    auto_free char *again = text_fmt("divvy submit --again %" PRIu64 " --array ", first->id);
    const char *separator = "  ";
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    text_addf(out, "#%" PRIu64 "_[%s] %s", first->id, first->array, name);
    for (int state = JOB_STATES - 1; state >= 0; state--) { /* failures first */
        if (!g->by_state[state].count)
            continue;
        const char *word = state == JOB_PENDING ? "waiting" : job_state_word((enum job_state)state);
        text_addf(out, "%s%zu %s", separator, g->by_state[state].count, word);
        add_row(&t, word, "", &g->by_state[state]);
        separator = ", ";
    }
    text_add(out, "\n");
    if (g->unsuccessful.count && first->argv) /* hidden from users who cannot resubmit it */
        add_row(&t, "resubmit", again, &g->unsuccessful);
    table_draw(&t, screen, out);
}

int array_summary(struct client *c, const struct job_view *first, const struct screen *screen,
                  struct text *out, uint64_t *ret_task, struct err *e)
{
    AUTO(job_array) struct job_array all = { .indices = NULL };
    AUTO(task_groups) struct task_groups g = { .first_unfinished = 0 };
    int r = job_array_parse(first->array, &all, e);
    for (size_t i = 0; r == 0 && i < all.count; i++)
        r = add_task(c, first->id + i, &g, e);
    if (r < 0)
        return r;
    draw(first, &g, screen, out);
    *ret_task = g.first_unsuccessful ? g.first_unsuccessful
                : g.first_unfinished ? g.first_unfinished
                                     : first->id;
    return 0;
}
