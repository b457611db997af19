#include "supervise/batch_script_source.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/parse/shell_quote.h"
#include "base/strv.h"

#define BLANK " \t"
#define SHEBANG_MAX 255 /* the kernel's limit for a "#!" line */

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

static bool is_shell(const char *word, size_t len)
{
    return len >= 2 && memcmp(word + len - 2, "sh", 2) == 0;
}

/* Checks every word of the first line, since the shell may follow env and its options. */
static bool names_shell(const char *text)
{
    const char *end = text + strcspn(text, "\n");
    for (const char *p = text + 2; p < end;) {
        p += strspn(p, BLANK);
        size_t len = strcspn(p, BLANK "\n");
        if (is_shell(p, len))
            return true;
        p += len;
    }
    return false;
}

static bool has_any(const char *text, const char *const list[], size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strstr(text, list[i]))
            return true;
    return false;
}

#define HAS_ANY(text, list) has_any(text, list, ARRAY_LEN(list))

enum script_path_need script_classify(const char *text)
{
    static const char *const names[] = { "$0", "${0", "BASH_SOURCE", ".sh.file", "%x" };
    static const char *const dirs[] = { "dirname", "realpath",    "readlink", "${0%",
                                        "${0:",    "BASH_SOURCE", ".sh.file", "%x" };
    if (!names_shell(text))
        return SCRIPT_NEEDS_DIR; /* Python and others implicitly load modules from there */
    if (!HAS_ANY(text, names))
        return SCRIPT_NEEDS_NO_PATH;
    return HAS_ANY(text, dirs) ? SCRIPT_NEEDS_DIR : SCRIPT_NEEDS_NAME;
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

char **script_file_argv(const struct job_spec *job, char **ret_warning)
{
    auto_free char *program = NULL;
    auto_free char *argument = NULL;
    enum script_path_need needs = script_classify(job->script);
    *ret_warning = NULL;
    if (needs == SCRIPT_NEEDS_NO_PATH || !parse_shebang(job->script, &program, &argument))
        return NULL;
    auto_free char *path = script_path(job);
    if (!file_equals(path, job->script)) {
        if (needs == SCRIPT_NEEDS_DIR)
            *ret_warning =
                text_fmt("%s was changed or removed after it was submitted. Running the submitted "
                         "copy, which cannot find files relative to its own path.",
                         path);
        return NULL;
    }
    char **list = NULL;
    strv_add(&list, program);
    if (argument)
        strv_add(&list, argument);
    strv_add(&list, path);
    for (char **a = job->argv + 1; *a; a++)
        strv_add(&list, *a);
    return list;
}

/* "--login", "-l" or "-el". */
static bool is_login_option(const char *word)
{
    if (text_starts(word, "--"))
        return text_same(word, "--login");
    return word[0] == '-' && strchr(word, 'l');
}

/* True if the first line starts a shell that reads /etc/profile, and accepts -c after that line. */
static bool names_login_shell(const char *text)
{
    auto_free char *line = text_fmt("%.*s", (int)strcspn(text + 2, "\n"), text + 2);
    bool shell = false, login = false;
    for (char *rest = line, *word; (word = strsep(&rest, BLANK));) {
        const char *name = file_base_name(word);
        if (!shell)
            shell = text_same(name, "bash") || text_same(name, "sh") || text_same(name, "dash");
        else if (text_same(word, "--") || text_same(word, "-"))
            return false;
        else
            login |= is_login_option(word);
    }
    return login;
}

/* Such a script would take itself for a library, and do nothing. */
static bool detects_sourcing(const char *text)
{
    static const char *const idioms[] = { "(return",     "( return", "return 2>",
                                          "return 0 2>", "FUNCNAME", "(caller" };
    return HAS_ANY(text, idioms);
}

char **script_login_argv(const struct job_spec *job, const char *path, const char *directory)
{
    auto_free char *program = NULL;
    auto_free char *argument = NULL;
    if (!parse_shebang(job->script, &program, &argument))
        return NULL;
    if (!names_login_shell(job->script) || detects_sourcing(job->script))
        return NULL;
    auto_free char *quoted = shell_quoted(directory);
    auto_free char *command = text_fmt("PATH=%s:$PATH; . \"$0\"", quoted);
    char **list = NULL;
    strv_add(&list, program);
    strv_add(&list, argument);
    strv_add(&list, "-c");
    strv_add(&list, command);
    strv_add(&list, path);
    for (char **a = job->argv + 1; *a; a++)
        strv_add(&list, *a);
    return list;
}
