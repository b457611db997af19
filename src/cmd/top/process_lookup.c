#include "cmd/top/process_lookup.h"

#include <fcntl.h>
#include <unistd.h>

#include "base/file_probe.h"
#include "base/proc.h"

#define COMMAND_LINE_BYTES 4096

static void read_arguments(struct process_details *d)
{
    AUTO(text) struct text arguments = TEXT_INIT;
    char line[COMMAND_LINE_BYTES + 1] = "";
    auto_free char *path = text_fmt("/proc/%d/cmdline", (int)d->pid);
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t len = fd < 0 ? 0 : read(fd, line, COMMAND_LINE_BYTES);
    for (ssize_t i = 1; i < len; i++)
        if (line[i] && !line[i - 1])
            text_addf(&arguments, "%s%s", arguments.len ? " " : "", &line[i]);
    text_fit(d->arguments, sizeof d->arguments, arguments.buf);
    text_make_printable(d->arguments);
}

static bool may_see_arguments(const struct server_state *s, const struct gpu_process *p)
{
    return p->uid == s->uid || s->uid == 0 || server_state_is_operator(s);
}

/* The command line of a process that hangs in the driver can block its reader, so that waits. */
static bool look_up(const struct server_state *s, const struct gpu_process *p,
                    struct process_details *ret)
{
    struct proc_stat st;
    if (!proc_stat_of(p->pid, &st) || st.start_ticks != p->start_ticks || st.uninterruptible)
        return false;
    if (!process_memory_responds(p->pid))
        return false;
    int64_t tick_us = CLOCK_SECOND / sysconf(_SC_CLK_TCK);
    *ret = (struct process_details){ .pid = p->pid,
                                     .start_ticks = p->start_ticks,
                                     .start_boot_us = (int64_t)p->start_ticks * tick_us };
    if (may_see_arguments(s, p))
        read_arguments(ret);
    return true;
}

void process_lookup_step(struct server_state *s)
{
    struct process_details *list = NULL;
    size_t count = 0, alloc = 0;
    for (size_t i = 0; i < s->inventory.gpu_count; i++) {
        const struct gpu *gpu = &s->inventory.gpus[i].gpu;
        for (size_t k = 0; k < gpu->process_count; k++) {
            const struct process_details *known = server_state_find_process(s, &gpu->processes[k]);
            ARRAY_ROOM(list, alloc, count + 1);
            if (known)
                list[count++] = *known;
            else if (look_up(s, &gpu->processes[k], &list[count]))
                count++;
        }
    }
    free(s->processes);
    s->processes = list;
    s->process_count = count;
}
