#include "cmd/divvy/jobs/array_summary.h"

#include <inttypes.h>

#include "base/location/id_prefix.h"
#include "client/render/job_name.h"
#include "client/render/table.h"
#include "core/job/job_array.h"

#define FAILURES_NAMED 10

/* Appends the indices of the tasks that have this word, and returns whether there are any. */
static bool add_indices(struct text *t, const struct sweep *s, enum job_word word)
{
    auto_free uint32_t *indices = mem_new((s->count + 1) * sizeof *indices);
    size_t n = 0;
    for (size_t i = 0; i < s->count; i++)
        if (s->tasks[i].word == word)
            indices[n++] = s->tasks[i].index;
    if (n)
        job_array_add_text(t, indices, n);
    return n;
}

/* What distinguishes the first unsuccessful jobs: their parameters or arguments. */
static void add_failures(struct client *c, const struct sweep *s, const char *mark, struct table *t)
{
    for (size_t i = 0, named = 0; i < s->count && named < FAILURES_NAMED; i++) {
        AUTO(job_view) struct job_view v = {};
        if (!sweep_is_unsuccessful(s->tasks[i].state))
            continue;
        named++;
        if (client_job(c, s->tasks[i].run_id, &v, NULL) < 0)
            continue;
        auto_free char *name = job_name_in_full(&v);
        table_cellf(t, "%s%s", mark, job_label(&v.facts).text);
        table_cellf(t, "%s: %s", job_state_name(v.state), name);
    }
}

static void add_resubmission(const struct sweep *s, struct table *t)
{
    if (!sweep_may_rerun(s) || !sweep_needs_rerun(s))
        return;
    table_cell(t, "resubmit");
    table_cellf(t, "divvy submit --again %s%" PRIu64 " --sweep --failed", id_prefix(""), s->id);
}

void array_summary(struct client *c, const struct sweep *s, bool names_failures,
                   const struct screen *screen, struct text *out)
{
    AUTO(table) struct table t = TABLE_INIT;
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    const char *mark = id_prefix("#");
    sweep_add_headline(out, mark, s);
    text_add(out, "\n");
    for (int word = JOB_WORDS - 1; word >= 0; word--) { /* failures first */
        AUTO(text) struct text indices = TEXT_INIT;
        if (!add_indices(&indices, s, job_word_at(word)))
            continue;
        table_cell(&t, job_word_name(job_word_at(word)));
        table_cell(&t, indices.buf);
    }
    if (names_failures)
        add_failures(c, s, mark, &t);
    add_resubmission(s, &t);
    auto_free char *resume = sweep_resume_command(s);
    if (resume) {
        table_cell(&t, "continue");
        table_cell(&t, resume);
    }
    table_draw(&t, screen, out);
}

uint64_t array_relevant_task(const struct sweep *s)
{
    for (size_t i = 0; i < s->count; i++)
        if (sweep_is_unsuccessful(s->tasks[i].state))
            return s->tasks[i].run_id;
    for (size_t i = 0; i < s->count; i++)
        if (!job_state_ended(s->tasks[i].state))
            return s->tasks[i].run_id;
    return s->count ? s->tasks[0].run_id : s->id;
}
