#include "client/sweep/sweep.h"

#include <inttypes.h>
#include <unistd.h>

#include "base/location/id_prefix.h"

bool sweep_names_array(const struct job_id_arg *id, const struct job_view *v)
{
    return v->array && v->array_id == v->id && !id->by_index;
}

bool sweep_names_batch(const struct job_id_arg *id, const struct job_view *v)
{
    return v->batch_id == v->id && !id->by_index;
}

bool sweep_is_named(const struct job_id_arg *id, const struct job_view *v)
{
    return sweep_names_array(id, v) || sweep_names_batch(id, v);
}

bool sweep_may_rerun(const struct sweep *s)
{
    return s->is_visible && s->uid == geteuid();
}

bool sweep_needs_rerun(const struct sweep *s)
{
    for (size_t i = 0; i < s->count; i++)
        if (sweep_task_needs_rerun(&s->tasks[i]))
            return true;
    return false;
}

size_t sweep_count(const struct sweep *s, enum job_state state)
{
    size_t n = 0;
    for (size_t i = 0; i < s->count; i++)
        n += s->tasks[i].state == state;
    return n;
}

enum job_state sweep_state(const struct sweep *s)
{
    uint32_t states = 0;
    for (size_t i = 0; i < s->count; i++)
        states |= 1u << s->tasks[i].state;
    if (states & ~JOB_STATES_ENDED & ~(1u << JOB_PENDING))
        return JOB_RUNNING;
    if (states & 1u << JOB_PENDING)
        return JOB_PENDING;
    if (states & ~(1u << JOB_COMPLETED | 1u << JOB_CANCELLED))
        return JOB_FAILED;
    return states & 1u << JOB_CANCELLED ? JOB_CANCELLED : JOB_COMPLETED;
}

struct word_counts sweep_count_words(const struct sweep *s)
{
    struct word_counts counts = {};
    for (size_t i = 0; i < s->count; i++)
        counts.jobs[s->tasks[i].word]++;
    return counts;
}

const char *sweep_state_word(const struct sweep *s)
{
    enum job_state state = sweep_state(s);
    struct word_counts counts = sweep_count_words(s);
    return job_state_ended(state) ? job_state_name(state)
                                  : job_word_name(word_counts_summary(&counts));
}

char *sweep_resume_command(const struct sweep *s)
{
    if (!s->is_visible || !sweep_count_words(s).jobs[JOB_WORD_PAUSED])
        return NULL;
    return text_fmt("divvy resume %s%" PRIu64 " --sweep", id_prefix(""), s->id);
}

void sweep_add_headline(struct text *t, const char *mark, const struct sweep *s)
{
    const char *separator = "  ";
    if (s->array)
        text_addf(t, "%s%" PRIu64 "_[%s] %s", mark, s->id, s->array, s->name);
    else
        text_addf(t, "sweep %s%" PRIu64 " %s", mark, s->id, s->name);
    struct word_counts counts = sweep_count_words(s);
    for (int word = JOB_WORDS - 1; word >= 0; word--) { /* failures first */
        if (!counts.jobs[word])
            continue;
        text_addf(t, "%s%zu %s", separator, counts.jobs[word], job_word_name(job_word_at(word)));
        separator = ", ";
    }
}

void sweep_put_state(json_t *out, const struct sweep *s)
{
    json_t *counts = json_object();
    for (enum job_state state = 0; state < JOB_STATES; state++)
        json_put_u64(counts, job_state_name(state), sweep_count(s, state));
    json_put_text(out, "state", job_state_name(sweep_state(s)));
    json_put(out, "counts", counts);
}

void sweep_annotate(struct client *c, const struct job_view *member, enum sweep_scope scope,
                    json_t *out)
{
    AUTO(sweep) struct sweep s = {};
    struct err e = ERR_INIT;
    int r = scope == SWEEP_OF_BATCH ? sweep_read_original(c, member, scope, &s, &e)
                                    : sweep_read(c, member, scope, &s, &e);
    if (r < 0) {
        subcommand_note("cannot read the state of sweep %" PRIu64 ": %s", s.id, e.text);
        return;
    }
    json_t *j = json_object();
    json_put_u64(j, "id", s.id);
    sweep_put_state(j, &s);
    json_put(out, "sweep", j);
}

static void add_if_maybe_short(size_t, const struct job_view *run, void *arg)
{
    struct text *list = arg;
    if (run->auto_maybe_short)
        text_addf(list, "%s%s%s", list->len ? ", " : "", id_prefix("#"),
                  job_label(&run->facts).text);
}

int sweep_add_maybe_short(struct client *c, const struct sweep *s, struct text *out, struct err *e)
{
    AUTO(text) struct text list = TEXT_INIT;
    auto_free bool *wanted = mem_new((s->count + 1) * sizeof *wanted);
    for (size_t i = 0; s->auto_sized && i < s->count; i++)
        wanted[i] = s->tasks[i].state == JOB_COMPLETED;
    int r = sweep_each_run(c, s, wanted, add_if_maybe_short, &list, e);
    if (r < 0)
        return r;
    if (list.len)
        text_addf(out, "%s may have been short of GPU memory", list.buf);
    return 0;
}

bool sweep_add_failure_hold(struct text *t, const struct sweep *s)
{
    size_t held = 0;
    for (size_t i = 0; i < s->count; i++)
        held += s->tasks[i].held_by_limit;
    if (held)
        text_addf(t, "%zu %s held, because the sweep reached --max-failures", held,
                  held == 1 ? "task is" : "tasks are");
    return held;
}

void sweep_note_failure_hold(const struct sweep *s)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!sweep_add_failure_hold(&t, s))
        return;
    if (sweep_may_rerun(s))
        text_addf(&t,
                  "; to rerun the failures and continue: divvy submit --again %s%" PRIu64
                  " --sweep --failed",
                  id_prefix(""), s->id);
    subcommand_note("%s", t.buf);
}

void sweep_note_failure_hold_of(struct client *c, const struct job_view *member)
{
    AUTO(sweep) struct sweep s = {};
    if (member->max_failures && sweep_read_original(c, member, SWEEP_OF_BATCH, &s, NULL) == 0)
        sweep_note_failure_hold(&s);
}

void sweep_note_rerun(const struct job_view *v)
{
    if (v->rerun.id)
        subcommand_note("the latest run of %s%s is job %s%" PRIu64 " (%s)", id_prefix("#"),
                        job_label(&v->facts).text, id_prefix(""), v->rerun.id,
                        job_word_name(job_word_of_state(v->rerun.state)));
}
