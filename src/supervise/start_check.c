#include "supervise/start_check.h"

#include <errno.h>

int start_check_tasks(struct attempt *a, struct err *e)
{
    int64_t until_us = clock_now().boot_us + TASK_SETUP_US;
    int r = 0;
    if (!a->spec->may_wait)
        return 0;
    for (unsigned i = 0; r == 0 && i < a->running; i++)
        r = task_confirm(&a->tasks[i].process, a->dir, until_us, e);
    if (r == -ECANCELED)
        a->stop = jobdir_read_stop(a->dir, NULL);
    a->later = r == -EAGAIN;
    return r;
}
