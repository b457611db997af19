#include "supervise/batch_script.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/strv.h"

#define BLANK " \t"
#define HEAD_MAX 255 /* of a first line, which is all that the kernel reads of it */

/* "#!/usr/bin/env -S bash -e": "/usr/bin/env" and "-S bash -e". False: the kernel runs no such. */
static bool read_head(const char *text, char **ret_program, char **ret_argument)
{
    size_t len = strcspn(text, "\n");
    if (!text_starts(text, "#!") || len > HEAD_MAX)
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

/* Any word of the first line: env has the shell behind its options. */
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

static bool has_any(const char *text, const char *const words[], size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strstr(text, words[i]))
            return true;
    return false;
}

#define HAS_ANY(text, words) has_any(text, words, sizeof(words) / sizeof *(words))

enum script_path_need script_classify(const char *text)
{
    static const char *const names[] = { "$0", "${0", "BASH_SOURCE", ".sh.file", "%x" };
    static const char *const dirs[] = { "dirname", "realpath",    "readlink", "${0%",
                                        "${0:",    "BASH_SOURCE", ".sh.file", "%x" };
    if (!names_shell(text))
        return SCRIPT_NEEDS_DIR; /* Python and others look there for modules without being told */
    if (!HAS_ANY(text, names))
        return SCRIPT_NEEDS_NO_PATH;
    return HAS_ANY(text, dirs) ? SCRIPT_NEEDS_DIR : SCRIPT_NEEDS_NAME;
}

static char *own_path(const struct job_spec *job)
{
    const char *name = job->argv[0];
    while (text_starts(name, "./"))
        name += 2;
    if (name[0] == '/')
        return text_dup(name);
    return text_fmt("%s/%s", job->submit_dir ? job->submit_dir : job->cwd, name);
}

static bool has_text(const char *path, const char *text)
{
    struct stat st;
    size_t len = strlen(text), at = 0;
    /* A pipe of that name would block. */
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
    if (needs == SCRIPT_NEEDS_NO_PATH || !read_head(job->script, &program, &argument))
        return NULL;
    auto_free char *path = own_path(job);
    if (!has_text(path, job->script)) {
        if (needs == SCRIPT_NEEDS_DIR)
            *ret_warning =
                text_fmt("%s was changed or removed after it was submitted. The submitted text "
                         "runs, and cannot find by its own name what lies beside the file.",
                         path);
        return NULL;
    }
    char **words = NULL;
    strv_add(&words, program);
    if (argument)
        strv_add(&words, argument);
    strv_add(&words, path);
    for (char **a = job->argv + 1; *a; a++)
        strv_add(&words, *a);
    return words;
}
