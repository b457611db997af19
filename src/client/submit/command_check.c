/* Checks that a job's command can run, and suggests a corrected command line. */
#include "client/submit/command_check.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/parse/known_programs.h"
#include "base/parse/string_table.h"
#include "base/macros.h"
#include "base/strv.h"
#include "client/submit/visible_devices.h"
#include "client/render/job_name.h"
#include "base/parse/shell_quote.h"
#include "base/parse/shell_scan.h"
#include "base/parse/suggest.h"

#define PATH_OF_LIBC "/bin:/usr/bin" /* where execvp looks without a PATH */
#define NEAR_MAX 1000u               /* files per directory searched for a similar name */

static char *resolve_path(const char *cwd, const char *path)
{
    return path[0] == '/' ? text_dup(path)
                          : text_fmt("%s/%s", cwd, path + (text_starts(path, "./") ? 2 : 0));
}

/* Returns the job's PATH, with relative and empty entries resolved against its directory. */
static char *search_path(const char *cwd, char *const *env)
{
    AUTO(text) struct text t = TEXT_INIT;
    const char *path = environment_find(env, "PATH");
    for (const char *p = path ? path : PATH_OF_LIBC;; p++) {
        size_t len = strcspn(p, ":");
        if (p[0] != '/')
            text_addf(&t, "%s%s", cwd, len ? "/" : "");
        text_addn(&t, p, len);
        p += len;
        if (!*p)
            return text_take(&t);
        text_add(&t, ":");
    }
}

bool command_in_path(const char *name, const char *cwd, char *const *env)
{
    auto_free char *path = search_path(cwd, env);
    auto_free char *found = name[0] && !strchr(name, '/') ? file_find_program(path, name) : NULL;
    return found != NULL;
}

/* ---- the suggested command line ---- */

/* "divvy submit --gpus 1 -- FIRST train.py --lr 0.1", from argv[at] on. */
static char *line_with(const struct command_check_input *c, const char *first, size_t at)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_addf(&t, "%s -- %s", c->before, first);
    for (size_t i = at; c->argv[i]; i++)
        shell_quote_args(&t, c->argv + i, 1);
    return text_take(&t);
}

/* ---- shell syntax ---- */

static bool is_word_of(const char *word, const char *const *list, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(word, list[i]) == 0)
            return true;
    return false;
}

/* Builtins that only change the state of their shell. */
static const char *const state_builtins[] = { "source", ".",     "cd",    "export", "module",
                                              "ml",     "alias", "unset", "ulimit", "umask",
                                              "set",    "shopt", "pushd", "popd",   "declare",
                                              "local",  "workon" };
static const char *const shell_keywords[] = { "eval",  "exec",     "if",   "for",
                                              "while", "until",    "case", "{",
                                              "(",     "[[",       "trap", "!",
                                              "time",  "function", "exit", "command" };
static const char *const condas[] = { "conda", "mamba", "micromamba" };

static size_t first_operator(char *const *argv)
{
    size_t i = 0;
    while (argv[i] && !shell_is_operator(argv[i]))
        i++;
    return i;
}

bool command_is_activate(char *const *argv)
{
    return is_word_of(file_base_name(argv[0]), condas, ARRAY_LEN(condas)) &&
           text_same(argv[1], "activate");
}

bool command_changes_shell_state(char *const *argv)
{
    return is_word_of(argv[0], state_builtins, ARRAY_LEN(state_builtins)) ||
           command_is_activate(argv);
}

bool command_is_shell_word(const char *word)
{
    return is_word_of(word, state_builtins, ARRAY_LEN(state_builtins)) ||
           is_word_of(word, shell_keywords, ARRAY_LEN(shell_keywords));
}

/* conda activate modifies the calling shell, so it always fails as a program. */
static int refuse_activate(const struct command_check_input *c, struct err *e)
{
    AUTO(text) struct text t = TEXT_INIT;
    char *const *rest = c->argv + first_operator(c->argv);
    const char *name = c->argv[2] && !shell_is_operator(c->argv[2]) ? c->argv[2] : "base";
    text_addf(&t, "%s -- %s run %s%s", c->before, c->argv[0],
              strcmp(file_base_name(c->argv[0]), "conda") == 0 ? "--no-capture-output " : "",
              strchr(name, '/') ? "-p" : "-n");
    shell_quote_args(&t, (char *[]){ (char *)name }, 1);
    if (rest[0] && rest[1])
        for (size_t i = 1; rest[i]; i++)
            shell_quote_args(&t, rest + i, 1);
    else
        text_add(&t, " python3 train.py");
    return err_set(e, -ENOENT,
                   "%s activate works only in a shell. Activate the environment before you submit, "
                   "and the job inherits it; or write: %s",
                   c->argv[0], t.buf);
}

static int refuse_shell_word(const struct command_check_input *c, struct err *e)
{
    AUTO(text) struct text t = TEXT_INIT;
    const char *word = c->argv[0];
    bool alone = !c->argv[first_operator(c->argv)];
    bool prepares = is_word_of(word, state_builtins, ARRAY_LEN(state_builtins));
    text_addf(&t, "%s -- ", c->before);
    shell_quote_bash_command(&t, c->argv, prepares && alone ? "python3 train.py" : NULL);
    return err_set(e, -ENOENT, "%s is a shell command, not a program. Let a shell run it%s: %s",
                   word, prepares && alone ? ", together with your command" : "", t.buf);
}

static int refuse_setting(const struct command_check_input *c, struct err *e)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (c->argv[first_operator(c->argv)]) {
        text_addf(&t, "%s -- ", c->before);
        shell_quote_bash_command(&t, c->argv, NULL);
    } else {
        auto_free char *line = line_with(c, "env", 0);
        text_add(&t, line);
    }
    return err_set(e, -ENOENT, "%.64s sets a variable and is not a program; write: %s", c->argv[0],
                   t.buf);
}

/* "python3 train.py" in quotes. */
static int refuse_quoted(const struct command_check_input *c, struct err *e)
{
    AUTO(text) struct text t = TEXT_INIT;
    bool shell = strpbrk(c->argv[0], "&|;<>()$`\"'*?") || shell_is_assignment(c->argv[0]);
    text_addf(&t, "%s -- ", c->before);
    if (shell)
        shell_quote_bash_command(&t, c->argv, NULL);
    else
        text_add(&t, c->argv[0]);
    return err_set(e, -ENOENT,
                   "the quotes make it one word, and there is no program '%.64s'; %s: %s",
                   c->argv[0], shell ? "let a shell run it" : "leave them out", t.buf);
}

static int refuse_shell_syntax(const struct command_check_input *c, struct err *e)
{
    const char *word = c->argv[0];
    if (command_is_activate(c->argv))
        return refuse_activate(c, e);
    if (command_is_shell_word(word))
        return refuse_shell_word(c, e);
    if (shell_is_assignment(word) && !strchr(word, ' '))
        return refuse_setting(c, e);
    return strchr(word, ' ') && !c->argv[1] ? refuse_quoted(c, e) : 0;
}

int command_check_shell_syntax(const struct command_check_input *c, struct err *e)
{
    struct command_check_input rest = *c;
    struct err other = ERR_INIT;
    int r = refuse_shell_syntax(c, e);
    char **argv = r < 0 ? visible_devices_remove(c->argv) : NULL;
    if (!argv)
        return r;
    auto_free char *before =
        c->without_gpu ? text_fmt("%s --gpus %u", c->before, visible_devices_count(c->argv))
                       : text_dup(c->before);
    if (!argv[0]) {
        strv_add(&argv, "python3");
        strv_add(&argv, "train.py");
    }
    rest.argv = argv;
    rest.before = before;
    bool plain = refuse_shell_syntax(&rest, &other) == 0;
    auto_free char *path = resolve_path(c->cwd, argv[0]);
    bool is_file = !command_in_path(argv[0], c->cwd, c->env) && access(path, F_OK) == 0;
    auto_free char *line =
        is_file ? command_line_for_file(&rest, argv[0]) : line_with(&rest, "", 0);
    strv_free(argv);
    return err_set(e, r, "leave out CUDA_VISIBLE_DEVICES, which Divvy sets for each job; %s%s",
                   plain ? "write: " : "also, ", plain ? line : other.text);
}

/* ---- missing or non-executable programs ---- */

/* Returns the file in `directory` whose name is closest to `name`, or NULL. Caller frees. */
static char *near_file(const char *directory, const char *name)
{
    char *names[NEAR_MAX];
    size_t n = 0;
    auto_dir DIR *dir = opendir(directory);
    for (struct dirent *d = dir ? readdir(dir) : NULL; d && n < NEAR_MAX; d = readdir(dir))
        if (d->d_name[0] != '.' && d->d_type != DT_DIR &&
            !text_same(d->d_name, name)) /* a broken link */
            names[n++] = text_dup(d->d_name);
    char *found = text_dup(suggest_name(name, (const char *const *)names, n));
    while (n)
        free(names[--n]);
    return found;
}

/* Returns the interpreter for this file extension, or NULL. */
static const char *interpreter_of(const char *file)
{
    return text_ends(file, ".py") ? "python3" : text_ends(file, ".sh") ? "bash" : NULL;
}

char *command_line_for_file(const struct command_check_input *c, const char *file)
{
    auto_free char *path = resolve_path(c->cwd, file);
    const char *with = access(path, X_OK) == 0 ? NULL : interpreter_of(file);
    AUTO(text) struct text first = TEXT_INIT;
    if (with)
        text_addf(&first, "%s ", with);
    else if (!strchr(file, '/'))
        text_add(&first, "./");
    shell_quote_arg(&first, file);
    return line_with(c, first.buf, 1);
}

static int refuse_missing_path(const struct command_check_input *c, struct err *e)
{
    const char *name = c->argv[0];
    auto_free char *path = resolve_path(c->cwd, name);
    size_t len = (size_t)(strrchr(path, '/') - path);
    auto_free char *directory = text_fmt("%.*s", len ? (int)len : 1, path);
    auto_free char *near = near_file(directory, file_base_name(name));
    const char *in = name[0] == '/' ? "" : " in ";
    if (!near)
        return err_set(e, -ENOENT, "there is no program %.200s%s%.200s", name, in,
                       in[0] ? c->cwd : "");
    auto_free char *meant = text_fmt("%.*s%s", (int)(file_base_name(name) - name), name, near);
    auto_free char *line = command_line_for_file(c, meant);
    return err_set(e, -ENOENT, "there is no program %.200s%s%.200s; did you mean: %s", name, in,
                   in[0] ? c->cwd : "", line);
}

/* Suggests a common program or a local file with a similar name. NULL: no match. */
static char *line_for_typo(const struct command_check_input *c)
{
    static const char *const programs[] = { "python3", "python", "bash", "torchrun", "accelerate" };
    const char *program = suggest_name(c->argv[0], programs, ARRAY_LEN(programs));
    if (program && command_in_path(program, c->cwd, c->env))
        return line_with(c, program, 1);
    auto_free char *near = near_file(c->cwd, c->argv[0]);
    return near ? command_line_for_file(c, near) : NULL;
}

static int refuse_missing_name(const struct command_check_input *c, struct err *e)
{
    const char *name = c->argv[0];
    auto_free char *path = resolve_path(c->cwd, name);
    struct stat st;
    if (name[0] && stat(path, &st) == 0 && S_ISREG(st.st_mode)) {
        auto_free char *line = command_line_for_file(c, name);
        return err_set(e, -ENOENT,
                       "%.200s is a file in this directory, not a program in PATH; write: %s", name,
                       line);
    }
    auto_free char *line = line_for_typo(c);
    return err_set(e, -ENOENT, "there is no program %.200s in PATH, and no such file in %.200s%s%s",
                   name[0] ? name : "''", c->cwd, line ? "; did you mean: " : "", line ? line : "");
}

static int refuse_file(const struct command_check_input *c, const char *path, struct err *e)
{
    const char *name = c->argv[0];
    struct stat st;
    if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
        return err_set(e, -EACCES, "%.200s is a directory, not a program", name);
    auto_free char *line = command_line_for_file(c, name);
    if (interpreter_of(name))
        return err_set(e, -EACCES, "%.200s is not executable; name the program that runs it: %s",
                       name, line);
    auto_free char *file = shell_quoted(access(name, F_OK) == 0 ? name : path); /* --chdir */
    return err_set(e, -EACCES, "%.200s is not executable; if it is a program: chmod +x %s", name,
                   file);
}

/* The carriage return becomes part of the last word of the #! line. Perl and env -S ignore it. */
static bool fails_at_carriage_return(const char *interpreter)
{
    auto_free char *line = text_ndup(interpreter, strcspn(interpreter, "\n"));
    auto_free char *path = text_ndup(line, strcspn(line, " \t"));
    const char *program = file_base_name(path);
    if (!text_ends(line, "\r"))
        return false;
    if (text_same(program, "env"))
        return !strstr(line, " -S");
    return text_same(path, line) || program_is_posix_shell(program) ||
           text_starts(program, "python");
}

int command_check_interpreter(const char *name, const char *text, struct err *e)
{
    const char *with = text + 2 + strspn(text_starts(text, "#!") ? text + 2 : "", " \t");
    size_t len = text_starts(text, "#!") ? strcspn(with, " \t\n") : 0;
    auto_free char *path = text_fmt("%.*s", (int)len, with);
    if (path[0] != '/' || !with[len])
        return 0;
    auto_free char *file = shell_quoted(name);
    if (fails_at_carriage_return(with))
        return err_set(e, -ENOENT,
                       "%.200s has Windows line endings, so its interpreter cannot start; to fix "
                       "it: sed -i 's/\\r$//' %s",
                       name, file);
    if (access(path, F_OK) == 0 || errno != ENOENT)
        return 0;
    return err_set(e, -ENOENT, "%.200s begins with #!%.100s, and there is no such program", name,
                   path);
}

/* For a missing interpreter, execve's ENOENT would seem to refer to the script. */
static int check_file(const char *name, const char *path, struct err *e)
{
    char begin[256] = "";
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t n = fd < 0 ? 0 : read(fd, begin, sizeof begin - 1);
    return n > 0 ? command_check_interpreter(name, begin, e) : 0;
}

int command_check(const struct command_check_input *c, struct err *e)
{
    const char *name = c->argv[0];
    auto_free char *path = resolve_path(c->cwd, name);
    struct stat st = {};
    bool named = strchr(name, '/') == NULL;
    bool there = named ? command_in_path(name, c->cwd, c->env)
                       : stat(path, &st) == 0 || (errno != ENOENT && errno != ENOTDIR);
    if (!there || command_is_activate(c->argv)) {
        int r = command_check_shell_syntax(c, e);
        return r < 0 ? r : named ? refuse_missing_name(c, e) : refuse_missing_path(c, e);
    }
    if (!named && (access(path, X_OK) < 0 || S_ISDIR(st.st_mode)))
        return refuse_file(c, path, e);
    return named ? 0 : check_file(name, path, e);
}

/* ---- the script of an interpreter ---- */

/* True for a container, and for an option such as the one in "conda run --cwd DIR". */
static bool changes_meaning_of_paths(const char *word)
{
    const struct wrapper *wrapper = program_wrapper(word);
    if (wrapper)
        return wrapper->container;
    if (text_same(word, "-m") || text_same(word, "-C") || text_same(word, "-D"))
        return true;
    return word[0] == '-' && (strstr(word, "wd") || strstr(word, "dir"));
}

static size_t likely_script_at(char *const *argv)
{
    size_t at = job_name_arg_index(argv);
    char *const *program = program_unwrap(argv);
    if (!program || (program != argv + at && !job_name_arg_index(program)))
        return 0; /* In `timeout 1h curl -o new.sh URL`, the file need not exist. */
    for (size_t i = 0; i < at; i++)
        if (changes_meaning_of_paths(argv[i]))
            return 0;
    /* uv also runs a URL, and Pixi a quoted command line. */
    return strpbrk(argv[at], ": ") ? 0 : at;
}

/* A shell also looks for its script in PATH, where it need not be executable. */
static bool readable_in_path(const struct command_check_input *c, const char *name)
{
    auto_free char *search = search_path(c->cwd, c->env);
    char *save = NULL;
    for (char *dir = strtok_r(search, ":", &save); dir; dir = strtok_r(NULL, ":", &save)) {
        auto_free char *path = resolve_path(dir, name);
        if (access(path, R_OK) == 0)
            return true;
    }
    return false;
}

int command_check_script_arg(const struct command_check_input *c, struct err *e)
{
    size_t sure = program_script_index(c->argv);
    size_t at = sure ? sure : likely_script_at(c->argv);
    const char *name = c->argv[at];
    auto_free char *path = resolve_path(c->cwd, name);
    struct stat st;
    bool shell_finds = !text_starts(file_base_name(c->argv[0]), "python") && !strchr(name, '/') &&
                       readable_in_path(c, name);
    /* ENOTDIR is inconclusive: Python can run app.zip/tool. */
    if (!at || stat(path, &st) == 0 || errno != ENOENT || shell_finds)
        return 0;
    auto_free char *directory = text_fmt("%.*s", (int)(strrchr(path, '/') - path), path);
    auto_free char *near = near_file(directory, file_base_name(name));
    AUTO(text) struct text t = TEXT_INIT;
    if (near) {
        auto_free char *meant = text_fmt("%.*s%s", (int)(file_base_name(name) - name), name, near);
        text_addf(&t, "; did you mean: %s --", c->before);
        shell_quote_args(&t, c->argv, at);
        shell_quote_args(&t, &meant, 1);
        for (size_t i = at + 1; c->argv[i]; i++)
            shell_quote_args(&t, c->argv + i, 1);
    }
    return err_set(e, sure ? -ENOENT : -EAGAIN, "there is no file %.200s%s%.200s%s", name,
                   name[0] == '/' ? "" : " in ", name[0] == '/' ? "" : c->cwd, t.buf);
}

/* After a shell's name, -c may be one of several letters, as in bash -euc. */
static bool precedes_shell_line(const char *word, bool follows_shell)
{
    if (text_same(word, "-c") || text_same(word, "-lc"))
        return true;
    return follows_shell && word[0] == '-' && word[1] != '-' && strchr(word, 'c');
}

char *command_unexpanded_variable(char *const *argv)
{
    static const char *const ours[] = { "DIVVY_", "SLURM_", "CUDA_VISIBLE_DEVICES" };
    bool follows_shell = false;
    for (size_t i = 0; argv[i]; i++) {
        if (precedes_shell_line(argv[i], follows_shell))
            return NULL; /* a shell expands the next argument */
        follows_shell = follows_shell || program_is_shell(argv[i]);
        for (const char *p = strchr(argv[i], '$'); p; p = strchr(p + 1, '$')) {
            const char *name = p + 1 + (p[1] == '{');
            size_t len = strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_");
            for (size_t k = 0; k < ARRAY_LEN(ours); k++)
                if (text_starts(name, ours[k]))
                    return text_fmt("$%.*s", (int)len, name);
        }
    }
    return NULL;
}
