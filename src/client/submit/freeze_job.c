#include "client/submit/freeze_job.h"

#include <elf.h>
#include <fcntl.h>

#include "base/environment.h"
#include "base/file.h"
#include "client/command/cluster.h"
#include "core/job/job_params.h"
#include "host/snapshot/file_kind.h"
#include "host/snapshot/freeze/frozen.h"
#include "host/snapshot/freeze/preload.h"
#include "host/snapshot/freeze/table.h"

#define WORD_SEPARATORS " \t\n,;=&|<>()'\""

static char *path_in(const char *cwd, const char *name)
{
    return name[0] == '/' ? text_dup(name) : text_fmt("%s/%s", cwd, name);
}

/* ---- refusals ---- */

static bool is_static_program(const char *path)
{
    auto_close int fd = file_is_elf(path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    Elf64_Ehdr header;
    Elf64_Phdr segment;
    if (pread(fd, &header, sizeof header, 0) != sizeof header)
        return false;
    for (size_t i = 0; i < header.e_phnum; i++) {
        off_t at = (off_t)(header.e_phoff + i * sizeof segment);
        if (pread(fd, &segment, sizeof segment, at) != sizeof segment ||
            segment.p_type == PT_INTERP)
            return false;
    }
    return true;
}

static int check_interpreter(const struct job_spec *spec, struct err *e)
{
    const char *name = spec->argv[0], *search_path = environment_find(spec->env, "PATH");
    auto_free char *program = NULL;
    if (!freeze_is_reader(file_base_name(name)) && !text_same(file_base_name(name), "sh"))
        return 0;
    if (strchr(name, '/'))
        program = path_in(spec->cwd, name);
    else if (search_path)
        program = file_find_program(search_path, name);
    if (program && is_static_program(program))
        return err_set(e, -EINVAL,
                       "--freeze: %.200s is statically linked, so it would read the current files; "
                       "submit from a git worktree instead",
                       program);
    return 0;
}

static int check_place(const struct session *session, const char *cwd, struct err *e)
{
    auto_free char *enclosing = snapshot_of_path(cwd);
    auto_free char *root = client_root(session->root);
    if (cluster_uses_slurm(session))
        return err_set(
            e, -EINVAL,
            "--freeze does not work on a Slurm cluster; submit from a git worktree instead");
    if (enclosing)
        return err_set(e, -EINVAL,
                       "--freeze: the job's directory is inside a snapshot; submit the command "
                       "from the project");
    int r = freeze_preload_check(root, e);
    return r < 0 ? err_wrap(e, r, "--freeze") : 0;
}

/* ---- source that is not frozen ---- */

static bool has_shebang(const char *path)
{
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    char start[3] = "";
    return read(fd, start, 2) == 2 && text_same(start, "#!");
}

static bool is_unfrozen_source(const struct job_snapshot *s, const char *path)
{
    struct stat st;
    if (stat(path, &st) < 0 || !S_ISREG(st.st_mode))
        return false;
    auto_free char *relative = frozen_relative_path(s->dir, path);
    if (!relative)
        return file_kind_of(file_base_name(path)) != FILE_DATA;
    if (manifest_find(&s->project.files, relative))
        return false;
    if (file_kind_of(relative) != FILE_DATA)
        return true;
    bool is_tracked = manifest_find(&s->project.watched, relative);
    return is_tracked && (text_same(strrchr(relative, '.'), ".json") || has_shebang(path));
}

static void warn_of_word(struct job_snapshot *s, const char *cwd, const char *word)
{
    auto_free char *path = path_in(cwd, word);
    if (s->warned || !word[0] || !is_unfrozen_source(s, path))
        return;
    auto_free char *name = text_dup(word);
    text_make_printable(name);
    subcommand_note("%s is not frozen, so later edits reach the job; --freeze copies only the "
                    "project's Python, shell and configuration files, unless git ignores them",
                    name);
    s->warned = true;
}

static void warn_of_words(struct job_snapshot *s, const char *cwd, const char *text)
{
    auto_free char *words = text_dup(text);
    for (char *rest = words, *word; (word = strsep(&rest, WORD_SEPARATORS));)
        warn_of_word(s, cwd, word);
}

/* A batch script itself is submitted with the job. */
static void warn_of_unfrozen_source(struct job_snapshot *s, const struct job_spec *spec)
{
    auto_json json_t *values = job_params_values(spec->params, 0);
    AUTO(task_command) struct job_command first = job_params_command(&spec->command, values);
    for (char **word = first.argv + (spec->script != NULL); *word; word++) {
        warn_of_word(s, spec->cwd, *word);
        warn_of_words(s, spec->cwd, *word);
    }
    warn_of_words(s, spec->cwd, spec->params);
}

/* ---- submission ---- */

static bool is_in_project_of(const char *snapshot, const char *cwd)
{
    auto_free char *relative = snapshot ? frozen_relative_path(snapshot, cwd) : NULL;
    return relative != NULL;
}

static int create(const struct session *session, struct job_snapshot *s, const char *cwd,
                  struct err *e)
{
    int r = check_place(session, cwd, e);
    return r < 0 ? r : job_snapshot_create(s, cwd, e);
}

int job_freeze_apply(const struct session *session, struct job_snapshot *s, struct job_spec *spec,
                     struct err *e)
{
    if (spec->container.image)
        return err_set(e, -EINVAL, JOB_FREEZE_IN_CONTAINER);
    if (is_in_project_of(spec->freeze, spec->cwd)) /* inherited */
        return 0;
    int r = check_interpreter(spec, e);
    if (r == 0 && !s->dir)
        r = create(session, s, spec->cwd, e);
    if (r < 0)
        return r;
    if (!is_in_project_of(s->dir, spec->cwd))
        return err_set(
            e, -EINVAL,
            "--freeze: %.200s is outside the project %.200s; submit each project's jobs separately",
            spec->cwd, s->project.root);
    warn_of_unfrozen_source(s, spec);
    free((char *)spec->freeze);
    spec->freeze = text_dup(s->dir);
    return 0;
}

int job_freeze_renew(const struct session *session, struct job_snapshot *s,
                     const struct job_view *v, json_t *change, struct err *e)
{
    auto_free char *project = v->freeze ? frozen_project_of(v->freeze) : text_dup(v->cwd);
    int r = create(session, s, project, e);
    if (r == 0)
        json_put(change, "snapshot",
                 json_pack("{ss*sssb}", "from", v->freeze, "to", s->dir, "freeze", true));
    return r;
}

int job_freeze_inherit(const struct session *session, struct job_spec *spec, struct err *e)
{
    auto_free char *snapshot = freeze_preload_own_snapshot();
    freeze_preload_remove(&spec->env);
    if (!snapshot || spec->container.image || cluster_uses_slurm(session))
        return 0;
    spec->freeze = take_ptr(snapshot);
    return job_snapshot_record_server(spec->freeze, e);
}

char *job_freeze_script_path(const char *path)
{
    auto_free char *snapshot = freeze_preload_own_snapshot();
    char *copy = frozen_copy_of(snapshot, path);
    return copy ? copy : text_dup(path);
}
