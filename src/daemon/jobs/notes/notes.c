#include "daemon/jobs/notes/notes.h"

#include <string.h>

#include "base/log.h"
#include "base/parse/known_programs.h"
#include "daemon/daemon.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/store/history/job_notes.h"
#include "daemon/store/history/job_runs.h"
#include "daemon/store/jobs.h"
#include "host/jobdir/pytorch_hook.h"

#define FILES_REMAIN "the first run's files remain, and the program may skip, extend or reuse them"

static json_t *load(const struct job *j)
{
    return store_job_notes(j->daemon->store, j->id, j->attempts);
}

static void save(const struct job *j, json_t *notes)
{
    struct err e = ERR_INIT;
    if (!commit_begin_lazy_write(j->daemon))
        return;
    if (store_set_job_notes(j->daemon->store, j->id, j->attempts, notes, &e) < 0)
        job_log(j, LOG_ERROR, "cannot record a note: %s", e.text);
}

static void advise_client(const struct job *j, const char *text)
{
    auto_close int dir = -1;
    if (jobdir_open(j->daemon->paths.jobs, j->id, j->attempts, &dir, NULL) == 0)
        (void)jobdir_write_advice(dir, text, NULL); /* divvy show has it anyway */
}

void job_add_note(const struct job *j, struct job_note note)
{
    auto_json json_t *notes = load(j);
    if (!job_notes_add(notes, note))
        return;
    save(j, notes);
    if (j->attached && note.kind == JOB_NOTE_ADVICE)
        advise_client(j, job_notes_at(notes, json_array_size(notes) - 1).text);
}

bool job_has_note(const struct job *j, const char *topic)
{
    auto_json json_t *notes = load(j);
    return job_notes_find(notes, topic) >= 0;
}

bool job_had_note(const struct job *j, const char *topic)
{
    auto_json json_t *notes = store_job_notes(j->daemon->store, j->id, j->attempts - 1);
    return job_notes_find(notes, topic) >= 0;
}

void job_remove_note(const struct job *j, const char *topic)
{
    auto_json json_t *notes = load(j);
    int at = job_notes_find(notes, topic);
    if (at >= 0 && json_array_remove(notes, (size_t)at) == 0)
        save(j, notes);
}

void job_import_notes(const struct job *j, int dir)
{
    auto_json json_t *reported = jobdir_read_notes(dir);
    if (!reported)
        return;
    auto_json json_t *notes = load(j);
    bool changed = false;
    for (size_t i = 0; i < json_array_size(reported); i++)
        changed |= job_notes_add(notes, job_notes_at(reported, i));
    if (changed)
        save(j, notes);
}

static void advise(const struct job *j, const char *text)
{
    job_add_note(j, (struct job_note){ .text = text });
}

static bool names_shell_or_script(const char *word)
{
    const char *suffix = strrchr(word, '.');
    return program_is_shell(word) || (suffix && program_is_shell(suffix + 1));
}

/* A launcher may come first, as in `uv run bash train.sh`. */
static bool runs_shell_script(const struct job_spec *job)
{
    for (char *const *word = job->argv; *word; word++)
        if (names_shell_or_script(*word))
            return true;
    return job->script != NULL;
}

static void note_hook_in_empty_path(const struct job *j, const struct jobdir_spec *spec)
{
    static const char text[] =
        "PYTHONPATH holds Divvy's PyTorch hook. If the script expects it to be empty, as "
        "${PYTHONPATH:-src} does, submit with DIVVY_PYTORCH_HOOK=off";
    if (pytorch_hook_fills_empty_path(spec) && runs_shell_script(&spec->job))
        job_add_note(j, (struct job_note){ .text = text, .kind = JOB_NOTE_DETAIL });
}

const char *job_rerun_notice(const struct job *j)
{
    if (job_share_is_replaced(j))
        return "this job ran out of memory in its GPU share, so it was started again on a whole "
               "GPU. Next time, request a larger --gpu-mem. Check the results: " FILES_REMAIN;
    if (j->auto_rerun && j->request.auto_mem)
        return "the size from --gpu-mem auto was too small; running again on a whole GPU. Next "
               "time, request --gpus 1, with --gpu-mem if the GPUs differ. Check the "
               "results: " FILES_REMAIN;
    return NULL;
}

static bool has_run_before(const struct job *j)
{
    if (j->has_run)
        return true;
    return j->copy_of && store_original_has_run(j->daemon->store, &j->facts);
}

static void note_earlier_run(const struct job *j)
{
    job_add_note(j, (struct job_note){ .text = "this job has run before; " FILES_REMAIN,
                                       .kind = JOB_NOTE_DETAIL });
}

static void repeat_note(const struct job *j, const char *topic)
{
    auto_json json_t *earlier = store_job_notes(j->daemon->store, j->id, j->attempts - 1);
    int at = job_notes_find(earlier, topic);
    auto_json json_t *notes = at < 0 ? NULL : load(j);
    if (at < 0 || job_notes_find(notes, topic) >= 0)
        return;
    json_add(notes, json_incref(json_array_get(earlier, (size_t)at)));
    save(j, notes);
}

void job_add_launch_notes(const struct job *j, const struct jobdir_spec *spec)
{
    if (job_lacks_time(&j->facts))
        repeat_note(j, NOTE_LOWERED_LIMIT);
    note_hook_in_empty_path(j, spec);
    if (j->request.no_shim && j->attempt->place.count && j->attempt->place.items[0].shim)
        advise(j, "--no-shim is ignored, because this server now requires the CUDA shim");
    if (j->moving) /* its reason says so */
        return;
    if (spec->first_line)
        advise(j, spec->first_line);
    else if (!j->resumable && has_run_before(j)) /* it expects the files of its earlier run */
        note_earlier_run(j);
}
