#include "daemon/jobs/notes/notes.h"

#include "base/log.h"
#include "daemon/daemon.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/store/history/job_notes.h"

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

void job_add_launch_notes(const struct job *j)
{
    if (j->request.no_shim && j->attempt->place.count && j->attempt->place.items[0].shim)
        advise(j, "--no-shim is ignored, because this server now requires the CUDA shim");
    if (j->auto_rerun && j->request.auto_mem)
        advise(j, "the size from --gpu-mem auto was too small; running again on a whole GPU");
}
