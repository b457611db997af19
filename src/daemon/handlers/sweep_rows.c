#include "daemon/handlers/sweep_rows.h"

#include "core/job/state_words.h"
#include "daemon/handlers/internal.h"
#include "daemon/jobs/paused.h"

struct sweep_row {
    size_t counts[JOB_STATES], tasks;
    struct word_counts words;
    json_t *started; /* job IDs; NULL: none */
};

void sweep_rows_done(struct sweep_rows *rows)
{
    struct sweep_row *row;
    for (size_t i = 0; (row = map_next(&rows->sweeps, &i));) {
        json_decref(row->started);
        free(row);
    }
    map_done(&rows->sweeps);
}

static void count_tasks(struct daemon *d, struct sweep_rows *rows)
{
    const struct job *j;
    for (size_t i = 0; (j = jobs_next(d, &i));) {
        struct sweep_row *row = map_get(&rows->sweeps, job_sweep_id(&j->facts));
        if (!row || job_state_ended(j->state))
            continue;
        row->tasks++;
        row->counts[j->state]++;
        row->words.jobs[job_word_of(&j->facts, job_is_paused(j))]++;
        if (j->state == JOB_PENDING)
            continue;
        if (!row->started)
            row->started = json_array();
        json_add(row->started, json_integer((json_int_t)j->id));
    }
}

size_t sweep_rows_fold(struct daemon *d, struct sweep_rows *rows, uint64_t *ids, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        const struct job *j = jobs_find(d, ids[i]);
        uint64_t sweep_id = job_sweep_id(&j->facts);
        if (map_get(&rows->sweeps, sweep_id))
            continue;
        if (j->array_id || j->batch_id)
            map_put(&rows->sweeps, sweep_id, mem_new(sizeof(struct sweep_row)));
        ids[kept++] = ids[i];
    }
    if (rows->sweeps.count)
        count_tasks(d, rows);
    return kept;
}

void sweep_rows_put(json_t *out, const struct sweep_rows *rows, const struct job_attrs *job)
{
    const struct sweep_row *row = map_get(&rows->sweeps, job_sweep_id(job));
    if (!row)
        return;
    json_t *j = json_object(), *counts = json_object();
    for (enum job_state state = 0; state < JOB_STATES; state++)
        if (row->counts[state])
            json_put_u64(counts, job_state_name(state), row->counts[state]);
    json_put_u64(j, "id", job_sweep_id(job));
    json_put_u64(j, "tasks", row->tasks);
    json_put(j, "counts", counts);
    json_put(j, "words", word_counts_to_json(&row->words));
    json_put_text(j, "state_word", job_word_name(word_counts_summary(&row->words)));
    json_put(j, "started", row->started ? json_incref(row->started) : json_array());
    json_put(out, "sweep", j);
}
