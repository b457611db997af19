#include "client/submit/path_check.h"

#include <errno.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/parse/json_fields.h"
#include "base/parse/shell_quote.h"
#include "core/job/job_array.h"
#include "core/job/job_params.h"

static int check_directory(const char *cwd, struct err *e)
{
    struct stat st;
    if (stat(cwd, &st) < 0)
        return err_set(e, -EINVAL, "--chdir: cannot use %.200s: %s", cwd, strerror(errno));
    if (!S_ISDIR(st.st_mode))
        return err_set(e, -EINVAL, "--chdir: %.200s is not a directory", cwd);
    return 0;
}

/* True if the caller may write to the nearest existing ancestor of the absolute `path`. */
static bool can_create_directory(const char *path)
{
    struct stat st;
    auto_free char *copy = text_dup(path);
    char *existing = copy;
    while (lstat(existing, &st) < 0 && errno == ENOENT)
        existing = dirname(existing);
    return access(existing, W_OK | X_OK) == 0;
}

/*
 * Checks the output directory now, not hours later when the job starts. Skipped if a dependency may
 * create it, if its name depends on the job, or if it is inaccessible (root on an NFS home).
 * A script for Slurm relies on its creation, so it is refused only if that would fail.
 */
static int check_output(const struct job_spec *s, const char *output, struct err *e)
{
    struct stat st;
    const char *slash = output ? strrchr(output, '/') : NULL;
    if (!slash || slash == output || s->dependency || memchr(output, '%', (size_t)(slash - output)))
        return 0;
    auto_free char *named = text_fmt("%.*s", (int)(slash - output), output);
    auto_free char *path = named[0] == '/' ? text_dup(named) : text_fmt("%s/%s", s->cwd, named);
    auto_free char *quoted = shell_quoted(path);
    bool missing = stat(path, &st) < 0 && (errno == ENOENT || errno == ENOTDIR);
    if (missing && s->srun_tasks && !can_create_directory(path))
        return err_set(e, -EINVAL,
                       "the output %.200s cannot be written: there is no directory %.200s, and it "
                       "cannot be created: %s",
                       output, path, strerror(errno));
    if (missing && !s->srun_tasks)
        return err_set(e, -EINVAL,
                       "the output %.200s cannot be written: there is no directory %.200s; create "
                       "it first: mkdir -p %s",
                       output, path, quoted);
    if (stat(path, &st) == 0 && !S_ISDIR(st.st_mode))
        return err_set(e, -EINVAL, "the output %.200s cannot be written: %.200s is not a directory",
                       output, path);
    return 0;
}

int path_check_job(const struct job_options *o, const struct job_spec *spec, struct err *e)
{
    int r = o->values[OPT_CHDIR].value ? check_directory(spec->cwd, e) : 0;
    AUTO(job_array) struct job_array tasks = { .indices = NULL };
    bool varies = spec->params && (strchr(spec->output, '{') || spec->error) &&
                  job_array_parse(spec->array, &tasks, NULL) == 0;
    for (size_t i = 0; r == 0 && i < (varies ? tasks.count : 1); i++) {
        auto_json json_t *values =
            varies ? job_params_values(spec->params, tasks.indices[i]) : NULL;
        AUTO(task_command) struct job_command task = job_params_command(&spec->command, values);
        r = check_output(spec, task.output, e);
        if (r == 0)
            r = check_output(spec, task.error, e);
    }
    return r;
}
