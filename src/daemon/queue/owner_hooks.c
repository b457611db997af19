/* Runs the owners' hooks as jobs, submitted in the same transaction as the event. */
#include "daemon/queue/queue.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "daemon/daemon.h"
#include "daemon/notify/notify.h"

/* A hook that reports on a whole array has the array's command and variables. */
static int read_told(struct store *store, const struct owner_hook *h, struct job_spec *ret,
                     struct err *e)
{
    int r = store_run_spec(store, h->job.id, ret, e);
    bool ends_array = ret->notify_once && h->kind == NOTIFICATION_END;
    if (r < 0 || (!h->of_sweep && !ends_array))
        return r;
    job_spec_done(ret);
    return store_job_spec(store, h->job.id, ret, e);
}

static int submit(struct daemon *d, const struct owner_hook *h, struct err *e)
{
    const struct job_attrs *j = &h->job;
    AUTO(job_spec) struct job_spec told = {};
    AUTO(job_spec) struct job_spec s = {};
    auto_free gid_t *groups = NULL;
    size_t count = 0;
    int r = read_told(d->store, h, &told, e);
    if (r == 0)
        r = store_job_groups(d->store, j->id, &groups, &count, e);
    if (r < 0)
        return r;
    struct job_submitter by = {
        .uid = j->uid, .gid = j->gid, .user = j->user, .groups = groups, .group_count = count
    };
    uint64_t id = 0;
    owner_hook_spec(h, &told, &s);
    r = job_spec_check(&s, e);
    return r < 0 ? r : submit_enqueue(d, &by, &s, &id, e);
}

void owner_hooks_submit(struct daemon *d)
{
    size_t count;
    const struct owner_hook *hooks = owner_hooks(d->notify, &count);
    for (size_t i = 0; i < count && commit_begin_write(d); i++) {
        struct err e = ERR_INIT;
        if (submit(d, &hooks[i], &e) < 0)
            log_line(LOG_ERROR, "cannot run the notification command of job %" PRIu64 ": %s",
                     hooks[i].job.id, e.text);
    }
    owner_hooks_forget(d->notify);
}
