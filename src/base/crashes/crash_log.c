#include "base/crashes/crash_log.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/text.h"

#define BYTES_MAX 65536

static const char *const names[] = { [SIGSEGV] = "SIGSEGV",
                                     [SIGABRT] = "SIGABRT",
                                     [SIGBUS] = "SIGBUS",
                                     [SIGILL] = "SIGILL",
                                     [SIGFPE] = "SIGFPE" };
#define NAME_COUNT ((int)(ARRAY_LEN(names)))

const char *crash_signal_name(int signal)
{
    return signal > 0 && signal < NAME_COUNT ? names[signal] : NULL;
}

const char *crash_status_name(int status)
{
    return WIFSIGNALED(status) ? crash_signal_name(WTERMSIG(status)) : NULL;
}

const char *crash_short_signal_name(const char *name)
{
    for (int i = 0; name && i < NAME_COUNT; i++)
        if (names[i] && strcmp(names[i] + strlen("SIG"), name) == 0)
            return names[i];
    return NULL;
}

static bool parse_line(const char *line, struct crash *ret)
{
    int64_t seconds; /* 12 digits cannot overflow as microseconds */
    if (!text_is_printable(line) ||
        sscanf(line, "%12" SCNd64 " %15[A-Z] %63[^\n]", &seconds, ret->signal, ret->process) != 3)
        return false;
    ret->wall_us = seconds * CLOCK_SECOND;
    return true;
}

size_t crash_log_read(const char *state_dir, struct crash **ret)
{
    auto_free char *path = text_fmt("%s/" CRASH_LOG_NAME, state_dir);
    auto_free char *text = NULL;
    struct crash *list = NULL, one;
    size_t len = 0, count = 0, alloc = 0;
    char *rest = file_read(AT_FDCWD, path, BYTES_MAX, &text, &len, NULL) < 0 ? NULL : text;
    for (const char *line; (line = strsep(&rest, "\n"));)
        if (parse_line(line, &one)) {
            ARRAY_ROOM(list, alloc, count + 1);
            list[count++] = one;
        }
    *ret = list;
    return count;
}

static void add_line(struct text *t, int64_t wall_us, const char *signal, const char *process)
{
    text_addf(t, "%" PRId64 " %s %s\n", wall_us / CLOCK_SECOND, signal, process);
}

int crash_log_add(const char *state_dir, int64_t wall_us, const char *signal, const char *process,
                  struct err *e)
{
    AUTO(text) struct text t = TEXT_INIT;
    auto_free struct crash *old = NULL;
    auto_close int dir = open(state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return err_sys(e, "cannot open %s", state_dir);
    size_t count = crash_log_read(state_dir, &old);
    for (size_t i = count < CRASH_LOG_MAX ? 0 : count - CRASH_LOG_MAX + 1; i < count; i++)
        add_line(&t, old[i].wall_us, old[i].signal, old[i].process);
    add_line(&t, wall_us, signal, process);
    return file_replace(dir, CRASH_LOG_NAME, t.buf, t.len, 0644, e);
}
