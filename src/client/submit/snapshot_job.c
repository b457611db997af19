#include "client/submit/snapshot_job.h"

#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <string.h>

#include "base/environment.h"
#include "base/file.h"
#include "base/location/id_prefix.h"
#include "base/macros.h"
#include "base/parse/shell_quote.h"
#include "base/strv.h"
#include "client/command/cluster.h"
#include "host/snapshot/create.h"
#include "host/snapshot/linked_directories.h"

#define COPY_TRIES 3 /* an editor may be saving a file */
#define PYTHON_FILE_MAX (1u << 20)

/* Returns the part of the real path that is below the snapshot's tree/, or NULL. Caller frees. */
static char *name_in_tree(const struct job_snapshot *s, const char *path)
{
    auto_free char *real = path[0] == '/' ? realpath(path, NULL) : NULL;
    auto_free char *inside = text_fmt("%s/", s->project.root);
    if (!real || (!text_same(real, s->project.root) && !text_starts(real, inside)))
        return NULL;
    return text_dup(real + strlen(s->project.parent) + 1);
}

/* Returns the copy of a file or directory with an absolute path, or NULL. Caller frees. */
static char *copy_of(const struct job_snapshot *s, const char *path)
{
    auto_free char *name = name_in_tree(s, path);
    if (!name || !manifest_find(&s->project.files, name))
        return NULL;
    return text_fmt("%s/tree/%s", s->dir, name);
}

/* For /home/a/net/conf/{model}.yaml, the directory that precedes the placeholder decides. */
static char *copy_of_pattern(const struct job_snapshot *s, const char *path)
{
    const char *rest = memrchr(path, '/', strcspn(path, "{"));
    if (!rest || !strchr(rest, '{'))
        return NULL;
    auto_free char *dir = text_fmt("%.*s", (int)(rest - path), path);
    auto_free char *copy = copy_of(s, dir);
    return copy ? text_fmt("%s%s", copy, rest) : NULL;
}

/* Also in --config=/home/a/net/base.yaml. */
static void redirect_arguments(const struct job_snapshot *s, char **argv)
{
    for (; *argv; argv++) {
        const char *equals = strchr(*argv, '=');
        const char *path = equals && **argv != '/' ? equals + 1 : *argv;
        auto_free char *copy = copy_of(s, path);
        if (!copy)
            copy = copy_of_pattern(s, path);
        if (!copy)
            continue;
        auto_free char *old = *argv;
        bool slash = path[strlen(path) - 1] == '/' && copy[strlen(copy) - 1] != '/';
        *argv = text_fmt("%.*s%s%s", (int)(path - old), old, copy, slash ? "/" : "");
    }
}

/* Paths in the values of parameters and in a shell's command are not redirected. */
static void warn_of_working_copy(struct job_snapshot *s, const char *text)
{
    auto_free char *words = s->warned ? NULL : text_dup(text);
    for (char *rest = words, *word; (word = strsep(&rest, " \t\n,;=&|'\""));) {
        auto_free char *copy = copy_of(s, word);
        if (!copy)
            continue;
        text_make_printable(word);
        subcommand_note(
            "%s leads to your working copy and not to the snapshot; use a relative path", word);
        s->warned = true;
        return;
    }
}

static void add_directory(struct text *list, const char *dir)
{
    auto_free char *all = text_fmt(":%s:", list->buf);
    auto_free char *one = text_fmt(":%s:", dir);
    if (!strstr(all, one))
        text_addf(list, "%s%s", list->len ? ":" : "", dir);
}

static void set_variable(char ***env, const char *name, const char *value)
{
    auto_free char *prefix = text_fmt("%s=", name);
    environment_remove_prefix(*env, prefix);
    environment_add(env, name, value);
}

static void redirect_search_path(const struct job_snapshot *s, char ***env, const char *name)
{
    AUTO(text) struct text t = TEXT_INIT;
    auto_free char *dirs = text_dup(environment_find(*env, name));
    for (char *rest = dirs, *dir; (dir = strsep(&rest, ":"));) {
        auto_free char *copy = copy_of(s, dir);
        text_addf(&t, "%s%s", copy ? copy : dir, rest ? ":" : "");
    }
    if (dirs)
        set_variable(env, name, t.buf);
}

/*
 * An editable installation is a .pth file with one directory on each line, or a module of setuptools
 * with a line such as MAPPING = {'net': '/home/a/net/net'}.
 */
static void add_editable(const struct job_snapshot *s, const char *file, struct text *dirs)
{
    auto_free char *data = NULL;
    if (file_read(AT_FDCWD, file, PYTHON_FILE_MAX, &data, NULL, NULL) < 0)
        return;
    for (char *lines = data, *line; (line = strsep(&lines, "\n"));) {
        bool mapping = text_starts(line, "MAPPING");
        for (char *word; (word = strsep(&line, mapping ? "'" : "\r"));) {
            auto_free char *copy = copy_of(s, mapping ? dirname(word) : word);
            if (copy)
                add_directory(dirs, copy);
        }
    }
}

static void add_editables_below(const struct job_snapshot *s, const char *prefix, struct text *dirs)
{
    AUTO(text) struct text pattern = TEXT_INIT;
    glob_t found;
    for (const char *p = prefix; *p; p++)
        text_addf(&pattern, "%s%c", strchr("*?[]{},\\", *p) ? "\\" : "", *p);
    text_add(&pattern, "/lib/python3*/{site,dist}-packages/{*.pth,__editable__*_finder.py}");
    if (glob(pattern.buf, GLOB_BRACE, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc; i++)
            add_editable(s, found.gl_pathv[i], dirs);
    globfree(&found);
}

/* Returns the installation prefix of a program, such as a venv. Caller frees. */
static char *prefix_of(const struct job_spec *spec, const char *name)
{
    const char *path = environment_find(spec->env, "PATH");
    auto_free char *program = NULL;
    if (strchr(name, '/'))
        program = name[0] == '/' ? text_dup(name) : text_fmt("%s/%s", spec->cwd, name);
    else if (path)
        program = file_find_program(path, name);
    return program ? text_dup(dirname(dirname(program))) : NULL;
}

/* PYTHONPATH precedes the editable installations of the environments that the job may use. */
static void redirect_python(const struct job_snapshot *s, struct job_spec *spec)
{
    AUTO(text) struct text dirs = TEXT_INIT;
    const char *home = environment_find(spec->env, "HOME");
    char *prefixes[] = { prefix_of(spec, spec->argv[0]), prefix_of(spec, "python3"),
                         text_fmt("%s/.venv", s->project.root),
                         home ? text_fmt("%s/.local", home) : NULL };
    redirect_search_path(s, &spec->env, "PYTHONPATH");
    const char *own = environment_find(spec->env, "PYTHONPATH");
    text_add(&dirs, own ? own : "");
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        if (prefixes[i])
            add_editables_below(s, prefixes[i], &dirs);
        free(prefixes[i]);
    }
    if (dirs.len)
        set_variable(&spec->env, "PYTHONPATH", dirs.buf);
    /* uv run would install the snapshot into the project's environment, in the project's place. */
    if (file_exists_under(s->project.root, "/.venv") && !environment_find(spec->env, "UV_NO_SYNC"))
        environment_add(&spec->env, "UV_NO_SYNC", "1");
}

static const char *name_of_copy(bool frozen)
{
    return frozen ? "frozen copy" : "snapshot";
}

static void print_location(const struct job_snapshot *s)
{
    auto_free char *script = text_fmt("%s/remove", s->dir);
    auto_free char *quoted = shell_quoted(script);
    auto_free char *large = text_dup(s->project.first_large);
    subcommand_note("the %s has %zu file%s%s; to remove it after its jobs: sh %s",
                    name_of_copy(s->project.freezes), s->project.count,
                    s->project.count == 1 ? "" : "s",
                    s->project.freezes ? " (Python, shell and configuration)"
                                       : ", and results go to the project",
                    quoted);
    if (!large)
        return;
    text_make_printable(large);
    subcommand_note("files over %d MiB are not copied, so jobs read them from the project: %s%s",
                    SNAPSHOT_FILE_MIB_MAX, large, s->project.large > 1 ? " and others" : "");
}

static void print_deprecation(const struct job_snapshot *s)
{
    auto_free char *linked = linked_directories_text(&s->project);
    if (linked) {
        text_make_printable(linked);
        subcommand_note("these directories will be links in the job: %s", linked);
    }
    subcommand_note("--snapshot is deprecated: jobs see data and earlier results as links, which "
                    "cp -r, tar, find and rmtree treat differently; use --freeze instead");
}

int job_snapshot_record_server(const char *dir, struct err *e)
{
    const char *server = id_prefix_server();
    auto_free char *path =
        server ? text_fmt("%s/servers/%s", dir, server) : text_fmt("%s/local", dir);
    return file_mkdirs(path, 0700, e);
}

int job_snapshot_create(struct job_snapshot *s, const char *cwd, struct err *e)
{
    int r = -EAGAIN;
    for (int i = 0; r == -EAGAIN && i < COPY_TRIES; i++) {
        project_files_done(&s->project);
        r = project_files_list(cwd, &s->project, e);
        if (r == 0)
            r = snapshot_create(&s->project, &s->dir, e);
    }
    if (r >= 0 && job_snapshot_record_server(s->dir, e) < 0)
        return e->code;
    if (r < 0)
        return err_wrap(e, r, s->project.freezes ? "--freeze" : "--snapshot");
    print_location(s);
    if (!s->project.freezes)
        print_deprecation(s);
    return 0;
}

static void redirect_directory(const struct job_snapshot *s, const char **dir)
{
    char *copy = *dir ? copy_of(s, *dir) : NULL;
    if (!copy)
        return;
    free((char *)*dir);
    *dir = copy;
}

int job_snapshot_apply(const struct session *session, struct job_snapshot *s, struct job_spec *spec,
                       struct err *e)
{
    auto_free char *enclosing = snapshot_of_path(spec->cwd);
    if (cluster_uses_slurm(session))
        return err_set(e, -EINVAL, "--snapshot has no equivalent on a Slurm cluster");
    if (spec->container.image)
        return err_set(e, -EINVAL,
                       "--snapshot cannot be combined with --container, in which the project's "
                       "data would be missing");
    if (enclosing) /* a job in a snapshot submits another */
        return 0;
    int r = s->dir ? 0 : job_snapshot_create(s, spec->cwd, e);
    if (r < 0)
        return r;
    auto_free char *cwd = copy_of(s, spec->cwd);
    if (!cwd)
        return err_set(e, -EINVAL, "--snapshot: %.200s has none of the files of the project %.200s",
                       spec->cwd, s->project.root);
    free((char *)take_ptr(spec->freeze)); /* inherited */
    redirect_python(s, spec);
    redirect_search_path(s, &spec->env, "PATH");
    redirect_arguments(s, spec->argv);
    warn_of_working_copy(s, spec->params);
    for (char **word = spec->argv; *word; word++)
        warn_of_working_copy(s, *word);
    redirect_directory(s, &spec->submit_dir);
    redirect_directory(s, &spec->cwd);
    return 0;
}

int job_snapshot_renew(struct job_snapshot *s, const char *cwd, json_t *change, struct err *e)
{
    auto_free char *old = snapshot_of_path(cwd);
    if (!old)
        return err_set(e, -EINVAL,
                       "--again --snapshot renews a job's snapshot, and this job has none; submit "
                       "the command again with --snapshot");
    /* The job's directory must be copied, or ../train.py would lead to the working copy. */
    const char *name = cwd + strlen(old) + strlen("/tree");
    auto_free char *project = text_dup(old);
    auto_free char *dir =
        text_fmt("%s%s", dirname(dirname(project)), name[0] ? strchrnul(name + 1, '/') : "");
    int r = job_snapshot_create(s, dir, e);
    if (r == 0)
        json_put(change, "snapshot", json_pack("{ssss}", "from", old, "to", s->dir));
    return r;
}

static char *snapshot_of_job(const struct job_command *job)
{
    return job->freeze ? text_dup(job->freeze) : snapshot_of_path(job->cwd);
}

int job_snapshot_adopt(const struct job_command *job, struct err *e)
{
    auto_free char *dir = snapshot_of_job(job);
    if (!dir)
        return 0;
    int r = job_snapshot_check_kept(job, e);
    return r < 0 ? r : job_snapshot_record_server(dir, e);
}

static const char *option_of_job(const struct job_command *job)
{
    return job->freeze ? "--freeze" : "--snapshot";
}

int job_snapshot_check_kept(const struct job_command *job, struct err *e)
{
    auto_free char *dir = snapshot_of_job(job);
    if (!dir || access(dir, F_OK) == 0 || errno != ENOENT)
        return 0;
    return err_set(e, -ENOENT,
                   "the job's %s %.200s no longer exists; add %s to run the "
                   "project's files as they are now",
                   name_of_copy(job->freeze != NULL), dir, option_of_job(job));
}

bool job_snapshot_is_used(const struct job_command *job)
{
    auto_free char *dir = snapshot_of_job(job);
    return dir != NULL;
}

void job_snapshot_note_copy(const struct job_snapshot *s, const struct job_command *job)
{
    auto_free char *old = snapshot_of_job(job);
    if (old && s->dir)
        subcommand_note("the copy runs the project's files as they are now");
    else if (old)
        subcommand_note("the copy runs %s, without later edits; with %s, a copy runs them as they "
                        "are now",
                        job->freeze ? "the job's frozen files" : "the files of the job's snapshot",
                        option_of_job(job));
}

void job_snapshot_done(struct job_snapshot *s)
{
    free(take_ptr(s->dir));
    strv_free(take_ptr(s->unfrozen));
    project_files_done(&s->project);
}
