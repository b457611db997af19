#include "daemon/queue/corrections.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/environment.h"
#include "base/location/id_prefix.h"
#include "base/parse/shell_quote.h"
#include "base/strv.h"
#include "core/job/job_array.h"
#include "core/job/job_json.h"
#include "core/job/job_params.h"
#include "core/job/job_umask.h"
#include "core/job/output/job_notes.h"
#include "core/job/own_variables.h"
#include "core/proto/job_change.h"
#include "daemon/daemon.h"
#include "daemon/queue/reruns.h"
#include "daemon/store/history/job_notes.h"
#include "daemon/store/jobs.h"
#include "daemon/store/task_specs.h"

#define ADDED_MAX 256 /* variables; each takes a search of the environment */

bool corrections_requested(const json_t *change)
{
    return job_change_has(change, "argv") || job_change_has(change, "environment") ||
           job_change_has(change, "snapshot");
}

static void set_variable(char ***env, const char *assignment)
{
    auto_free char *prefix = text_fmt("%.*s=", (int)strcspn(assignment, "="), assignment);
    if (*env)
        environment_remove_prefix(*env, prefix);
    strv_add(env, assignment);
}

/* These variables carry settings of the submission, and did not come from its shell. */
static bool is_setting(const struct job_spec *s, const char *variable)
{
    if (text_starts(variable, "SLURM_"))
        return s->srun_tasks != 0;
    return text_starts(variable, JOB_UMASK_PREFIX);
}

static void replace_variables(struct job_spec *s, char *const *variables)
{
    char **env = strv_copy(variables);
    environment_remove_prefix(env, JOB_UMASK_PREFIX);
    own_variables_forget(env);
    if (s->srun_tasks)
        environment_remove_prefix(env, "SLURM_");
    for (size_t i = 0, count = strv_count(s->env); i < count; i++)
        if (is_setting(s, s->env[i]))
            strv_add(&env, s->env[i]);
    strv_free(s->env);
    s->env = env;
}

/* Adds the variables of a shell. A map keeps this fast for the largest environments. */
static void inherit_variables(struct job_spec *s, char *const *variables)
{
    auto_json json_t *added = json_object();
    char **env = NULL;
    for (; *variables; variables++) {
        if (is_setting(s, *variables) || own_variables_has(s->env, *variables))
            continue;
        auto_free char *name = text_ndup(*variables, strcspn(*variables, "="));
        json_put_bool(added, name, true);
        strv_add(&env, *variables);
    }
    for (char **old = s->env; old && *old; old++) {
        auto_free char *name = text_ndup(*old, strcspn(*old, "="));
        if (!json_object_get(added, name))
            strv_add(&env, *old);
    }
    strv_free(s->env);
    s->env = env;
}

static int apply_environment(json_t *environment, struct job_spec *s, struct err *e)
{
    struct fields f;
    fields_open(&f, environment, "environment", e);
    bool keep = fields_bool(&f, "keep", false);
    char **variables =
        fields_strv(&f, "set", FIELD_REQUIRED, keep ? ADDED_MAX : JOB_ENV_MAX, JOB_ENV_MAX);
    char **named = fields_strv(&f, "named", FIELD_OPTIONAL, JOB_ARGS_MAX, JOB_ENV_MAX);
    char **shell = fields_strv(&f, "shell", FIELD_OPTIONAL, JOB_ENV_MAX, JOB_ENV_MAX);
    int r = fields_close(&f, FIELDS_STRICT);
    own_variables_forget(shell);
    if (!keep)
        replace_variables(s, variables);
    if (shell)
        inherit_variables(s, shell);
    for (size_t i = 0, count = strv_count(named); i < count; i++)
        own_variables_add(&s->env, named[i]);
    for (size_t i = 0, count = keep ? strv_count(variables) : 0; i < count; i++)
        set_variable(&s->env, variables[i]);
    for (size_t i = 0, count = s->container.image ? strv_count(named) : 0; i < count; i++)
        strv_add(&s->container.env, named[i]);
    strv_free(variables);
    strv_free(named);
    strv_free(shell);
    return r;
}

static int apply_command(json_t *change, struct job_spec *s, struct err *e)
{
    struct fields f;
    fields_open(&f, change, "the change", e);
    char **argv = fields_strv(&f, "argv", FIELD_REQUIRED, JOB_ARGS_MAX, JOB_COMMAND_MAX);
    int r = fields_close(&f, FIELDS_LENIENT);
    if (r == 0 && argv && s->params) {
        auto_free char *old = (char *)s->params;
        s->params = job_params_mark_unused(old, s->argv, argv);
    }
    strv_free(s->argv);
    s->argv = argv;
    free((char *)take_ptr(s->script));
    return r;
}

static int move_to_spec(json_t *change, struct job_spec *s, struct err *e)
{
    json_t *move = json_object_get(change, "snapshot");
    json_t *environment = json_object_get(change, "environment");
    if (s->attached)
        return err_set(
            e, -EINVAL,
            "the command and environment of an interactive job cannot be changed; start it again");
    int r = move ? rerun_move_snapshot(move, s, e) : 0;
    if (r == 0 && environment)
        r = apply_environment(environment, s, e);
    if (r == 0 && job_change_has(change, "argv"))
        r = apply_command(change, s, e);
    (void)json_object_del(change, "snapshot"); /* Each key may be absent. */
    (void)json_object_del(change, "environment");
    (void)json_object_del(change, "argv");
    return r;
}

int corrections_apply(struct job_spec *old, json_t *change, struct job_spec *ret, struct err *e)
{
    if (!corrections_requested(change))
        return job_change_apply(old, change, ret, e);
    auto_json json_t *rest = json_copy(change);
    int r = move_to_spec(rest, old, e);
    if (r < 0)
        return r;
    if (json_object_size(rest))
        return job_change_apply(old, rest, ret, e);
    auto_json json_t *corrected = job_spec_to_json(old, true);
    return job_spec_from_json(corrected, ret, e);
}

struct earlier_command {
    struct store *store;
    struct job_note note;
    const char *params;
    struct err *err;
};

static int note_task(const struct job_row *row, void *arg)
{
    const struct earlier_command *c = arg;
    if (!job_state_ended(row->state) || !row->last.attempt)
        return 0;
    auto_json json_t *own = store_task_spec_json(c->store, row->id);
    if (own)
        return 0;
    uint32_t attempt = row->last.attempt;
    auto_json json_t *notes = store_job_notes(c->store, row->id, attempt);
    if (job_notes_find(notes, JOB_PARAMS_EARLIER_COMMAND) >= 0 || !job_notes_add(notes, c->note))
        return 0;
    job_params_put_unused(json_array_get(notes, json_array_size(notes) - 1), c->params, NULL);
    return store_set_job_notes(c->store, row->id, attempt, notes, c->err);
}

int corrections_note_earlier_command(struct daemon *d, uint64_t array_id, struct err *e)
{
    AUTO(job_spec) struct job_spec spec = {};
    AUTO(job_array) struct job_array tasks = {};
    AUTO(text) struct text t = TEXT_INIT;
    int r = store_job_spec(d->store, array_id, &spec, e);
    if (r == 0)
        r = job_array_parse(spec.array, &tasks, e);
    if (r < 0)
        return r;
    text_add(&t, "this task started before the command was changed, and ran:");
    shell_quote_args(&t, spec.argv, strv_count(spec.argv));
    struct job_note note = { t.buf, JOB_PARAMS_EARLIER_COMMAND, JOB_NOTE_DETAIL };
    struct earlier_command command = { d->store, note, spec.params, e };
    struct job_query all = { .array_id = array_id, .limit = (uint32_t)tasks.count };
    return store_each_job(d->store, &all, note_task, &command, e);
}

/* ---- the changes that named a task ---- */

struct changed_tasks {
    struct job_array rerun;
    uint32_t *indices; /* those of `rerun` that a change has named */
    size_t count, alloc;
    uint64_t last_id;
};

static void changed_tasks_done(struct changed_tasks *l)
{
    job_array_done(&l->rerun);
    free(l->indices);
}

static void add_changed_task(uint64_t id, uint32_t index, void *arg)
{
    struct changed_tasks *l = arg;
    if (job_array_position(&l->rerun, index) < 0)
        return;
    ARRAY_ROOM(l->indices, l->alloc, l->count + 1);
    l->indices[l->count++] = index;
    l->last_id = id;
}

static int repeat_changes(struct store *store, uint64_t id, struct job_spec *s, struct err *e)
{
    auto_json json_t *changes = store_task_changes(store, id);
    int r = 0;
    for (size_t i = 0; r == 0 && i < json_array_size(changes); i++) {
        AUTO(job_spec) struct job_spec old = *s;
        *s = (struct job_spec){};
        r = corrections_apply(&old, json_array_get(changes, i), s, e);
        s->copy_of = old.copy_of;
    }
    s->begin_wall_us = s->deadline_wall_us = 0; /* as in every rerun */
    return r < 0 ? err_wrap(e, r, "cannot repeat the changes of job %" PRIu64, id) : 0;
}

int corrections_repeat_for_task(struct daemon *d, struct job_spec *s, struct text *notes,
                                struct err *e)
{
    AUTO(changed_tasks) struct changed_tasks l = {};
    if (!s->array || job_array_parse(s->array, &l.rerun, NULL) < 0)
        return 0; /* The submission reports a wrong array. */
    int r = store_each_changed_task(d->store, s->copy_of, add_changed_task, &l, e);
    if (r < 0 || !l.count)
        return r;
    if (l.rerun.count == 1)
        return repeat_changes(d->store, l.last_id, s, e);
    text_addf(rerun_note(notes), "the copy lacks the changes that named %" PRIu64 "_[", s->copy_of);
    job_array_add_text(notes, l.indices, l.count);
    text_addf(notes, "]; a rerun of one task keeps them: divvy submit --again %s%" PRIu64 "_%u",
              id_prefix(""), s->copy_of, l.indices[0]);
    return 0;
}
