#include "daemon/jobs/changed_by.h"

#include <inttypes.h>

#include "base/text.h"
#include "daemon/daemon.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/store/jobs.h"
#include "daemon/users/users.h"

void job_log_author(const struct job *j, size_t count, uid_t by, const char *what)
{
    if (by == j->uid)
        return;
    if (count == 1)
        job_log(j, LOG_NOTE, "%s by %s", what, user_name(j->daemon, by));
    else
        log_line(LOG_NOTE, "job %" PRIu64 " of %s: %zu tasks %s by %s", j->array_id, j->user, count,
                 what, user_name(j->daemon, by));
}

int job_set_changed_by(struct job *j, uid_t by, struct err *e)
{
    struct daemon *d = j->daemon;
    if (by == j->uid)
        return 0;
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    text_fit(j->changed_by, sizeof j->changed_by, user_name(d, by));
    api_job_changed(d->api, j->id);
    return store_set_why(d->store, &j->facts, j->why, e);
}

int job_record_change(struct job *const *jobs, size_t count, uid_t by, json_t *change,
                      struct err *e)
{
    AUTO(text) struct text keys = TEXT_INIT;
    const char *key;
    json_t *value;
    for (size_t i = 0; i < count; i++) {
        int r = job_set_changed_by(jobs[i], by, e);
        if (r < 0)
            return r;
    }
    json_object_foreach(change, key, value)
    {
        text_addf(&keys, "%s%s", keys.len ? ", " : "", key);
    }
    auto_free char *what = text_fmt("changed (%s)", keys.buf);
    job_log_author(jobs[0], count, by, what);
    return 0;
}
