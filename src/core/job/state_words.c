#include "core/job/state_words.h"

#include "base/macros.h"

static_assert(JOB_PENDING == 0, "the words of the other states follow JOB_WORD_PAUSED");

enum job_word job_word_of_state(enum job_state state)
{
    return state == JOB_PENDING ? JOB_WORD_WAITING : (enum job_word)(JOB_WORD_PAUSED + (int)state);
}

enum job_word job_word_at(int index)
{
    return (enum job_word)index;
}

bool job_is_between_runs(const struct job_attrs *f)
{
    return f->has_run && (f->state == JOB_PENDING || f->state == JOB_PREPARING);
}

enum job_word job_word_of(const struct job_attrs *f, bool is_paused)
{
    if (is_paused && f->state < JOB_ENDING)
        return JOB_WORD_PAUSED;
    if (f->state != JOB_PENDING)
        return job_word_of_state(f->state);
    if (f->moving)
        return JOB_WORD_MOVING;
    if (f->hold)
        return JOB_WORD_HELD;
    return f->has_run ? JOB_WORD_REQUEUED : JOB_WORD_WAITING;
}

const char *job_word_name(enum job_word word)
{
    static const char *const names[] = { "waiting", "held", "requeued", "moving", "paused" };
    if (word <= JOB_WORD_PAUSED)
        return names[word];
    return job_state_name((enum job_state)(word - JOB_WORD_PAUSED));
}

enum job_word word_counts_summary(const struct word_counts *c)
{
    static const enum job_word at_rest[] = { JOB_WORD_PAUSED, JOB_WORD_WAITING, JOB_WORD_REQUEUED };
    size_t running = c->jobs[JOB_WORD_MOVING];
    for (enum job_state state = JOB_PREPARING; state <= JOB_ENDING; state++)
        running += c->jobs[job_word_of_state(state)];
    if (running)
        return job_word_of_state(JOB_RUNNING);
    for (size_t i = 0; i < ARRAY_LEN(at_rest); i++)
        if (c->jobs[at_rest[i]])
            return at_rest[i];
    return JOB_WORD_HELD;
}

json_t *word_counts_to_json(const struct word_counts *c)
{
    json_t *j = json_object();
    for (enum job_word word = 0; word < JOB_WORDS; word++)
        if (c->jobs[word])
            json_put_u64(j, job_word_name(word), c->jobs[word]);
    return j;
}
