#include "cmd/web/sweep/cluster_rows.h"

#include <stdlib.h>

#include "base/macros.h"
#include "base/map.h"
#include "base/parse/json_fields.h"
#include "cmd/web/wording.h"
#include "core/job/state_words.h"

struct sweep_row {
    json_t *json; /* borrowed */
    struct word_counts words;
};

/* 0 for a job that belongs to no sweep. */
static json_int_t sweep_id_of(const json_t *job)
{
    json_int_t batch_id = json_get_integer(job, "batch_id");
    return batch_id ? batch_id : json_get_integer(json_object_get(job, "array"), "id");
}

/* Slurm lists the waiting tasks of an array as one job. */
static void count_tasks(struct sweep_row *row, json_t *job)
{
    struct job_view v;
    json_int_t tasks = MAX_OF(json_get_integer(json_object_get(job, "array"), "tasks"), 1);
    json_put_i64(row->json, "tasks", json_get_integer(row->json, "tasks") + tasks);
    if (wording_read_job(job, &v))
        row->words.jobs[job_word_of(&v.facts, v.paused)] += (size_t)tasks;
}

static void fold_list(json_t *list)
{
    const json_t *jobs = json_object_get(list, "jobs");
    if (!json_is_array(jobs))
        return;
    struct map sweeps = MAP_INIT;
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        json_t *job = json_array_get(jobs, i);
        json_int_t id = sweep_id_of(job);
        struct sweep_row *sweep = id ? map_get(&sweeps, (uint64_t)id) : NULL;
        if (!sweep)
            json_add(rows, json_incref(job));
        if (id && !sweep) {
            sweep = mem_new(sizeof *sweep);
            sweep->json = json_pack("{sI}", "id", id);
            json_put(job, "sweep", sweep->json);
            map_put(&sweeps, (uint64_t)id, sweep);
        }
        if (sweep)
            count_tasks(sweep, job);
    }
    struct sweep_row *row;
    for (size_t i = 0; (row = map_next(&sweeps, &i)); free(row))
        json_put(row->json, "words", word_counts_to_json(&row->words));
    map_done(&sweeps);
    json_put(list, "jobs", rows);
}

void cluster_rows_fold(json_t *queue)
{
    fold_list(queue);
    for (void *at = json_object_iter(queue); at; at = json_object_iter_next(queue, at))
        fold_list(json_object_iter_value(at));
}
