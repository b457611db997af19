#include "supervise/batch_script_source.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/parse/shell_quote.h"
#include "base/strv.h"
#include "host/snapshot/freeze/frozen.h"
#include "host/snapshot/freeze/table.h"
#include "supervise/script_location.h"

#define BLANK " \t"
#define SHEBANG_MAX 255     /* the kernel's limit for a "#!" line */
#define BASH_ENV_FD_MIN 100 /* above the descriptors that a profile may redirect */

enum { ARG_OPTIONS = 1, ARG_SCRIPT }; /* in the command of a login script */

/* Splits "#!/usr/bin/env -S bash -e" into "/usr/bin/env" and "-S bash -e". False if invalid. */
static bool parse_shebang(const char *text, char **ret_program, char **ret_argument)
{
    size_t len = strcspn(text, "\n");
    if (!text_starts(text, "#!") || len > SHEBANG_MAX)
        return false;
    const char *end = text + len;
    const char *program = text + 2 + strspn(text + 2, BLANK);
    size_t size = strcspn(program, BLANK "\n");
    const char *argument = program + size + strspn(program + size, BLANK);
    while (end > argument && strchr(BLANK, end[-1]))
        end--;
    if (!size)
        return false;
    *ret_program = text_fmt("%.*s", (int)size, program);
    *ret_argument = end > argument ? text_fmt("%.*s", (int)(end - argument), argument) : NULL;
    return true;
}

static char *script_path(const struct job_spec *job)
{
    const char *name = job->argv[0];
    while (text_starts(name, "./"))
        name += 2;
    if (name[0] == '/')
        return text_dup(name);
    return text_fmt("%s/%s", job->submit_dir ? job->submit_dir : job->cwd, name);
}

static bool file_equals(const char *path, const char *text)
{
    struct stat st;
    size_t len = strlen(text), at = 0;
    /* O_NONBLOCK, in case it is now a FIFO. */
    auto_close int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) || (size_t)st.st_size != len)
        return false;
    while (at < len) {
        char piece[4096];
        ssize_t n = read(fd, piece, sizeof piece);
        if (n <= 0 || (size_t)n > len - at || memcmp(piece, text + at, (size_t)n) != 0)
            return false;
        at += (size_t)n;
    }
    return true;
}

static bool names_reader_of_copies(const char *text)
{
    auto_free char *line = text_ndup(text + 2, strcspn(text + 2, "\n"));
    for (char *rest = line, *word; (word = strsep(&rest, BLANK));)
        if (freeze_is_reader(file_base_name(word)) || text_same(file_base_name(word), "sh"))
            return true;
    return false;
}

/* With --freeze, the interpreter gets the snapshot's copy when it opens the path. */
static bool path_gives_script(const struct job_spec *job, const char *path)
{
    auto_free char *copy =
        names_reader_of_copies(job->script) ? frozen_copy_of(job->freeze, path) : NULL;
    return file_equals(copy ? copy : path, job->script);
}

/* sbatch names a script from --wrap or from its input. Neither ever had a directory, nor has a pipe. */
static bool had_file(const struct job_spec *job, const char *path)
{
    struct stat st;
    if (text_same(job->argv[0], "wrap") || text_same(job->argv[0], "sbatch"))
        return false;
    if (text_same(path, "/dev/stdin") || text_starts(path, "/dev/fd/") ||
        text_starts(path, "/proc/"))
        return false;
    return stat(path, &st) < 0 || !S_ISFIFO(st.st_mode);
}

static int check_copy(const struct job_spec *job, const char *path, struct err *e)
{
    if (!had_file(job, path) || !script_uses_directory(job->script, path, job->srun_tasks))
        return 0;
    if (job->has_run)
        return err_set(e, -ESTALE,
                       "%.64s was changed or removed after the submission, and its copy would not "
                       "find the files beside it; restore the submitted version",
                       file_base_name(path));
    return err_set(e, -ESTALE,
                   "%.64s was changed or removed after the submission, and its copy would not find "
                   "the files beside it; submit the current file, with --freeze to keep editing",
                   file_base_name(path));
}

char *script_interpreter(const char *script)
{
    char *program = NULL;
    auto_free char *argument = NULL;
    return parse_shebang(script, &program, &argument) ? program : NULL;
}

int script_file_argv(const struct job_spec *job, char ***ret_argv, struct err *e)
{
    auto_free char *program = NULL;
    auto_free char *argument = NULL;
    if (!script_may_read_path(job->script) || !parse_shebang(job->script, &program, &argument))
        return 0;
    auto_free char *path = script_path(job);
    if (!path_gives_script(job, path))
        return check_copy(job, path, e);
    char **list = NULL;
    strv_add(&list, program);
    if (argument)
        strv_add(&list, argument);
    strv_add(&list, path);
    for (char **a = job->argv + 1; *a; a++)
        strv_add(&list, *a);
    *ret_argv = list;
    return 1;
}

/* "--login", "-l" or "-el". */
static bool is_login_option(const char *word)
{
    if (text_starts(word, "--"))
        return text_same(word, "--login");
    return word[0] == '-' && strchr(word, 'l');
}

/* True if the first line starts this shell as a login shell, which reads /etc/profile. */
static bool names_login_shell(const char *text, const char *shell)
{
    if (!text_starts(text, "#!"))
        return false;
    auto_free char *line = text_ndup(text + 2, strcspn(text + 2, "\n"));
    bool found = false;
    for (char *rest = line, *word; (word = strsep(&rest, BLANK));) {
        if (found && is_login_option(word))
            return true;
        found |= text_same(file_base_name(word), shell);
    }
    return false;
}

/* NULL if the job has no Slurm commands. divvyd puts their directory first in PATH. */
static char *path_assignment(const struct job_spec *job, char *const *env)
{
    const char *path = environment_find(env, "PATH");
    if (!job->srun_tasks || !path)
        return NULL;
    auto_free char *directory = text_fmt("%.*s", (int)strcspn(path, ":"), path);
    auto_free char *quoted = shell_quoted(directory);
    return text_fmt("PATH=%s:$PATH", quoted);
}

static const char *first_command(const char *text)
{
    while (*text == '#') {
        text += strcspn(text, "\n");
        text += strspn(text, BLANK "\n");
    }
    return text;
}

static bool runs_in_login_shell(const char *script)
{
    static const char *const shells[] = { "bash", "sh", "dash", NULL };
    for (const char *const *shell = shells; *shell; shell++)
        if (names_login_shell(script, *shell))
            return true;
    return false;
}

char *script_copy_text(const struct job_spec *job, char *const *env)
{
    const char *text = job->script, *command = first_command(text);
    auto_free char *assignment = runs_in_login_shell(text) ? path_assignment(job, env) : NULL;
    if (!assignment || !command[0])
        return text_dup(text);
    return text_fmt("%.*s%s; %s", (int)(command - text), text, assignment, command);
}

/* With these settings, bash ignores BASH_ENV or reads no profile. */
static bool has_unusual_startup(const char *options, char *const *env)
{
    auto_free char *copy = text_dup(options);
    for (char *rest = copy, *word; (word = strsep(&rest, BLANK));) {
        if (text_same(word, "--login"))
            continue;
        if (word[0] == '-' && strpbrk(word, "ipr"))
            return true;
    }
    const char *inherited = environment_find(env, "SHELLOPTS");
    if (inherited && strstr(inherited, "posix"))
        return true;
    return strpbrk(options, "='\"") || strstr(options, "posix") ||
           environment_find(env, "POSIXLY_CORRECT");
}

/* Returns the path of a startup file for bash, or NULL. Its descriptor stays open for the shell. */
static char *make_startup_file(const char *assignment, const char *own_bash_env)
{
    static const char profiles[] =
        "if [ -e /etc/profile ]; then . /etc/profile; fi\n"
        "if [ -e ~/.bash_profile ]; then . ~/.bash_profile\n"
        "elif [ -e ~/.bash_login ]; then . ~/.bash_login\n"
        "elif [ -e ~/.profile ]; then . ~/.profile; fi\n"
        "eval \"_divvy_file=\\\"${BASH_ENV-}\\\"\"\n" /* bash expands the value */
        "_divvy_file=${_divvy_file/#\\~/~}\n"
        "if [ -e \"$_divvy_file\" ]; then . \"$_divvy_file\"; fi\n"
        "unset _divvy_file\n";
    auto_free char *quoted = own_bash_env ? shell_quoted(own_bash_env) : NULL;
    auto_free char *restore = quoted ? text_fmt("BASH_ENV=%s", quoted) : text_dup("unset BASH_ENV");
    auto_close int file = memfd_create("divvy-path", MFD_CLOEXEC);
    int fd = fcntl(file, F_DUPFD, BASH_ENV_FD_MIN);
    if (fd < 0 || dprintf(fd, "exec %d<&-\n%s\n%s%s\n", fd, restore, profiles, assignment) < 0)
        return NULL;
    return text_fmt("/proc/self/fd/%d", fd);
}

static void insert_word(char ***argv, size_t index, const char *word)
{
    strv_add(argv, word);
    size_t last = strv_count(*argv) - 1;
    char *added = (*argv)[last];
    memmove(*argv + index + 1, *argv + index, (last - index) * sizeof **argv);
    (*argv)[index] = added;
}

/* A profile may overwrite BASH_ENV, as Lmod's does. So that file comes first, and reads them. */
static void restore_path_in_bash(const char *assignment, char ***argv, char ***env)
{
    char *options = (*argv)[ARG_OPTIONS];
    if (has_unusual_startup(options, *env))
        return;
    auto_free char *file = make_startup_file(assignment, environment_find(*env, "BASH_ENV"));
    if (!file)
        return;
    environment_remove_prefix(*env, "BASH_ENV=");
    environment_add(env, "BASH_ENV", file);
    const char *name = strstr(options, "bash"); /* as in "env -S bash -l" */
    if (!name) {
        insert_word(argv, ARG_OPTIONS, "--noprofile");
        return;
    }
    const char *rest = name + strcspn(name, BLANK);
    (*argv)[ARG_OPTIONS] = text_fmt("%.*s --noprofile%s", (int)(rest - options), options, rest);
    free(options);
}

/* dash has no such file. Unlike bash, it treats errors and `return` alike in a sourced script. */
static void restore_path_in_dash(const char *assignment, char ***argv)
{
    auto_free char *command = text_fmt("%s; . \"$0\"", assignment);
    insert_word(argv, ARG_SCRIPT, command);
    insert_word(argv, ARG_SCRIPT, "-c");
}

static bool names_login_dash(const char *text)
{
    if (!names_login_shell(text, "sh"))
        return names_login_shell(text, "dash");
    auto_free char *shell = realpath("/bin/sh", NULL);
    return shell && text_same(file_base_name(shell), "dash");
}

void script_restore_path(const struct job_spec *job, char *const *task_env, char ***argv,
                         char ***env)
{
    auto_free char *assignment = path_assignment(job, task_env);
    if (!assignment)
        return;
    if (names_login_shell(job->script, "bash"))
        restore_path_in_bash(assignment, argv, env);
    else if (names_login_dash(job->script))
        restore_path_in_dash(assignment, argv);
}
