#include "supervise/signals/family_order.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "base/proc.h"

#define WAIT_STEP_US 500
#define WAIT_STEPS_MAX 2000

void family_add(struct family *f, pid_t pid)
{
    struct proc_stat st;
    if (!proc_stat_of(pid, &st)) /* it is signalled all the same */
        st = (struct proc_stat){};
    ARRAY_ROOM(f->members, f->alloc, f->count + 1);
    f->members[f->count++] = (struct family_member){ pid, st.parent, st.start_ticks };
}

static int by_start(const void *first, const void *second)
{
    const struct family_member *a = first, *b = second;
    if (a->start_ticks != b->start_ticks)
        return a->start_ticks < b->start_ticks ? -1 : 1;
    return a->pid < b->pid ? -1 : a->pid > b->pid;
}

static bool has_child(const struct family *f, size_t at)
{
    for (size_t i = at + 1; i < f->count; i++)
        if (f->members[i].parent == f->members[at].pid)
            return true;
    return false;
}

static bool is_runnable(pid_t pid)
{
    struct proc_stat st;
    return proc_stat_of(pid, &st) && st.runnable;
}

/* A parent in waitpid looks at its children once more, before it takes the signal. */
static void stop_oldest_first(const struct family *f)
{
    unsigned steps = 0;
    for (size_t i = 0; i < f->count; i++) {
        pid_t pid = f->members[i].pid;
        (void)kill(pid, SIGSTOP); /* it may have exited already */
        for (bool waits = has_child(f, i); waits && steps < WAIT_STEPS_MAX && is_runnable(pid);
             steps++)
            (void)usleep(WAIT_STEP_US); /* an early wakeup is harmless */
    }
}

void family_signal(struct family *f, int sig)
{
    if (f->count)
        qsort(f->members, f->count, sizeof *f->members, by_start);
    if (sig == SIGSTOP)
        stop_oldest_first(f);
    for (size_t i = f->count; sig == SIGCONT && i > 0; i--)
        (void)kill(f->members[i - 1].pid, SIGCONT); /* likewise */
}

void family_done(struct family *f)
{
    free(f->members);
}
