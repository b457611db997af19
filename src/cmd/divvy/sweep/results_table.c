#include "cmd/divvy/sweep/results_table.h"

#include <inttypes.h>

#include "base/location/id_prefix.h"
#include "client/render/job_name.h"
#include "client/render/table.h"
#include "cmd/divvy/sweep/results_layout.h"
#include "cmd/divvy/sweep/note_groups.h"
#include "client/sweep/task_result.h"
#include "core/job/job_array.h"

#define ROWS_MAX 50          /* a sweep of this size is shown whole */
#define SAMPLE_ROWS 5        /* of each state, in a larger one */
#define EXAMINED_MAX 1000    /* tasks whose errors are grouped */
#define GROUPS_MAX 5         /* errors that are quoted */
#define PARAM_COLUMNS_MAX 6u /* more parameters share one column */
#define TASKS_COLUMNS 40     /* of a list of tasks */
#define QUOTE_COLUMNS 240

/* `seen` counts the tasks of each state so far. */
static bool has_row(const struct sweep *s, enum job_state state, size_t *seen)
{
    return seen[state]++ < SAMPLE_ROWS || s->count <= ROWS_MAX;
}

/* Returns the number of tasks with an error. */
static size_t choose_tasks(const struct sweep *s, bool *wanted)
{
    size_t seen[JOB_STATES] = {}, errors = 0;
    for (size_t i = 0; i < s->count; i++) {
        wanted[i] = has_row(s, s->tasks[i].state, seen);
        if (sweep_is_error(s->tasks[i].state) && errors++ < EXAMINED_MAX)
            wanted[i] = true;
    }
    return errors;
}

/* ---- rows ---- */

static enum colour colour_of(enum job_state state)
{
    if (state == JOB_COMPLETED)
        return COLOUR_GOOD;
    if (state == JOB_PENDING)
        return COLOUR_WAIT;
    return job_state_ended(state) ? COLOUR_BAD : COLOUR_NONE;
}

static void add_outcome(struct table *t, const struct task_result *r, bool with_reason)
{
    AUTO(text) struct text time = TEXT_INIT, memory = TEXT_INIT;
    const char *line = r->error ? r->error : r->last_line;
    if (r->duration_us >= 0)
        text_add_duration(&time, r->duration_us);
    if (r->gpu_mem_peak_bytes)
        text_add_size(&memory, r->gpu_mem_peak_bytes);
    table_cell(t, r->state_word);
    table_set_colour(t, colour_of(r->state));
    table_cell(t, time.len ? time.buf : NULL);
    table_cell(t, memory.len ? memory.buf : NULL);
    if (!line && r->reason && with_reason) {
        table_cellf(t, "(%s)", r->reason);
        table_set_colour(t, COLOUR_DIM);
    } else {
        table_cell(t, line);
    }
}

static bool has_reruns(const struct task_results *l)
{
    for (size_t i = 0; i < l->count; i++)
        if (l->items[i].rerun.text[0])
            return true;
    return false;
}

static bool has_second_runs(const struct task_results *l)
{
    for (size_t i = 0; i < l->count; i++)
        if (l->items[i].runs > 1)
            return true;
    return false;
}

static void add_value(struct table *t, const struct task_result *r, const char *name)
{
    const char *value = json_get_text(r->params, name);
    const char *mark = job_name_param_mark(r->unused_params, name);
    if (value && mark[0])
        table_cellf(t, "%s%s", value, mark);
    else
        table_cell(t, value);
}

/* Returns the number of rows. */
static size_t draw_rows(const struct sweep *s, const struct task_results *l,
                        const struct screen *screen, struct text *out)
{
    AUTO(table) struct table t = TABLE_INIT;
    size_t seen[JOB_STATES] = {}, rows = 0;
    json_t *params = l->items[0].params, *value;
    auto_free bool *is_result = mem_new(l->count * sizeof *is_result);
    const char *name;
    bool by_name = s->of_batch || json_object_size(params) > PARAM_COLUMNS_MAX;
    json_t *columns = by_name ? NULL : params;
    table_column(&t, s->array ? "TASK" : "JOB", 0);
    table_column(&t, "RERUN", has_reruns(l) ? 0 : TABLE_HIDDEN);
    table_column(&t, "RUNS", has_second_runs(l) ? TABLE_RIGHT : TABLE_HIDDEN);
    if (by_name)
        table_column(&t, "NAME", TABLE_TRUNCATE | TABLE_ELIDE_COMMON);
    json_object_foreach(columns, name, value)
    {
        table_column(&t, name, TABLE_TRUNCATE | TABLE_ELIDE_COMMON);
    }
    table_column(&t, "STATE", 0);
    table_column(&t, "TIME", TABLE_RIGHT);
    table_column(&t, "GPU MEM", TABLE_RIGHT);
    table_column(&t, "LAST OUTPUT", TABLE_CLIP);
    for (const struct task_result *r = l->items; r < l->items + l->count; r++) {
        if (!has_row(s, r->state, seen))
            continue;
        is_result[rows++] = r->last_line && !r->error;
        table_cellf(&t, "%s%s", id_prefix(""),
                    job_label_of(r->id, r->array_id, r->array_index).text);
        if (r->rerun.text[0])
            table_cellf(&t, "%s%s", id_prefix(""), r->rerun.text);
        else
            table_cell(&t, NULL);
        table_cellf(&t, "%" PRIu32, r->runs);
        if (by_name)
            table_cell(&t, r->marked_name);
        json_object_foreach(columns, name, value)
        {
            add_value(&t, r, name);
        }
        add_outcome(&t, r, r->state != JOB_PENDING || seen[JOB_PENDING] == 1);
    }
    results_layout_fit(&t, is_result, s->count != 0, screen->width);
    table_draw(&t, screen, out);
    return rows;
}

void results_table_draw_jobs(const struct task_results *l, const struct screen *screen,
                             struct text *out)
{
    const struct sweep none = { .of_batch = true };
    (void)draw_rows(&none, l, screen, out); /* Every job gets a row. */
}

/* ---- errors ---- */

static void add_tasks(struct text *out, const struct sweep *s, const struct error_group *g)
{
    AUTO(text) struct text list = TEXT_INIT;
    auto_free uint32_t *indices = mem_new(g->count * sizeof *indices);
    for (size_t i = 0; i < g->count; i++) {
        const struct task_result *r = g->tasks[i];
        indices[i] = r->array_index;
        text_addf(&list, "%s%s%s", i ? ", " : "", id_prefix("#"),
                  job_label_of(r->id, r->array_id, r->array_index).text);
    }
    if (s->array && g->count > 1) {
        text_clear(&list);
        text_addf(&list, "%s%" PRIu64 "_[", id_prefix("#"), s->id);
        job_array_add_text(&list, indices, g->count);
        text_add(&list, "]");
    }
    text_add_truncated(out, list.buf, TASKS_COLUMNS);
}

static void draw_group(const struct sweep *s, const struct error_group *g, struct text *out)
{
    const struct task_result *first = g->tasks[0];
    add_tasks(out, s, g);
    if (g->count > 1)
        text_addf(out, " (%zu tasks): each", g->count);
    text_addf(out, " %s\n", first->reason);
    if (!first->error)
        return;
    text_add(out, "  ");
    text_add_truncated(out, first->error, QUOTE_COLUMNS);
    text_add(out, g->varies ? " (the numbers vary)\n" : "\n");
}

static void draw_errors(const struct sweep *s, const struct task_results *l, size_t errors,
                        struct text *out)
{
    AUTO(error_groups) struct error_groups groups = {};
    size_t quoted = 0, drawn = 0;
    error_groups_make(l, &groups);
    if (!groups.count)
        return;
    text_add(out, "\n");
    for (size_t i = 0; i < groups.count && drawn < GROUPS_MAX; i++) {
        if (!sweep_is_error(groups.items[i].tasks[0]->state))
            continue;
        drawn++;
        draw_group(s, &groups.items[i], out);
        quoted += groups.items[i].count;
    }
    if (quoted < errors)
        text_addf(out, "For the errors of the other %zu: divvy show --csv %s%" PRIu64 "\n",
                  errors - quoted, id_prefix(""), s->id);
}

static void draw_next_step(const struct sweep *s, struct text *out)
{
    auto_free char *resume = sweep_resume_command(s);
    if (resume)
        text_addf(out, "To continue the paused tasks: %s\n", resume);
    bool held = sweep_add_failure_hold(out, s);
    bool incomplete = held || sweep_needs_rerun(s);
    text_add(out, held ? ".\n" : "");
    if (incomplete && sweep_may_rerun(s) && s->count > 1)
        text_addf(out, "To rerun %s: divvy submit --again %s%" PRIu64 " --sweep --failed\n",
                  held ? "the failures and continue" : "what did not complete", id_prefix(""),
                  s->id);
}

static void draw_notes(struct client *c, const struct sweep *s, struct text *out)
{
    AUTO(note_groups) struct note_groups notes = {};
    note_groups_add_sweep(&notes, c, s);
    for (size_t i = 0; i < notes.count; i++) {
        auto_free char *line = note_group_line(&notes.items[i]);
        text_addf(out, "%s%s\n", i ? "" : "\n", line);
    }
}

static void draw_tasks(const struct sweep *s, const struct task_results *l,
                       const struct screen *screen, struct text *out)
{
    sweep_add_headline(out, id_prefix("#"), s);
    text_add(out, "\n");
    size_t rows = l->count ? draw_rows(s, l, screen, out) : 0;
    if (rows < s->count)
        text_addf(out, "For the other %zu tasks: divvy show --csv %s%" PRIu64 "\n", s->count - rows,
                  id_prefix(""), s->id);
}

void results_table_draw_expired(const struct sweep *s, const struct task_results *l,
                                const struct screen *screen, struct text *out)
{
    size_t errors = 0;
    for (size_t i = 0; i < l->count; i++)
        errors += sweep_is_error(l->items[i].state);
    draw_tasks(s, l, screen, out);
    draw_errors(s, l, errors, out);
}

int results_table_draw(struct client *c, const struct sweep *s, const struct screen *screen,
                       struct text *out, struct err *e)
{
    AUTO(task_results) struct task_results l = {};
    AUTO(text) struct text doubtful = TEXT_INIT;
    auto_free bool *wanted = mem_new((s->count + 1) * sizeof *wanted);
    size_t errors = choose_tasks(s, wanted);
    int r = task_results_read(c, s, wanted, &l, e);
    if (r < 0)
        return r;
    draw_tasks(s, &l, screen, out);
    draw_notes(c, s, out);
    r = sweep_add_maybe_short(c, s, &doubtful, e);
    if (doubtful.len)
        text_addf(out, "%s.\n", doubtful.buf);
    draw_errors(s, &l, errors, out);
    draw_next_step(s, out);
    return r;
}
