#include "supervise/pause/pause.h"

#include <signal.h>

#include "supervise/stops.h"

static void set_suspended(struct attempt *a, bool suspended)
{
    if (a->pause.suspended != suspended)
        tree_signal(&a->tree, suspended ? SIGSTOP : SIGCONT);
    a->pause.suspended = suspended;
}

void pause_obey(struct attempt *a)
{
    struct pause *p = &a->pause;
    if (a->stage != STAGE_RUNNING)
        return;
    struct jobdir_pause request = jobdir_read_pause(a->dir);
    if (request.serial <= p->serial)
        return;
    p->serial = request.serial;
    if (p->wanted != request.suspended)
        stops_log_signal(a, request.suspended ? SIGSTOP : SIGCONT, "as requested");
    p->wanted = request.suspended;
    set_suspended(a, p->wanted);
}

void pause_let_save(struct attempt *a)
{
    set_suspended(a, false);
}

void pause_end_saving(struct attempt *a)
{
    if (a->stage == STAGE_RUNNING)
        set_suspended(a, a->pause.wanted);
}
