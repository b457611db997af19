#include "daemon/queue/next_job.h"

#include <errno.h>
#include <inttypes.h>

#include "base/log.h"
#include "core/proto/job_change.h"
#include "daemon/daemon.h"
#include "daemon/jobs/changed_by.h"
#include "daemon/users/users.h"

/* Later than every earlier request, even if the clock was set back. */
static int64_t request_time_us(const struct daemon *d)
{
    int64_t us = clock_now().wall_us;
    const struct job *j;
    for (size_t i = 0; (j = jobs_next(d, &i));)
        if (j->next_wall_us >= us)
            us = j->next_wall_us + 1;
    return us;
}

static void log_request(const struct job *j, size_t count, const struct api_caller *who)
{
    auto_free char *what = count > 1 ? text_fmt("%zu tasks of array %" PRIu64, count, j->array_id)
                                     : text_fmt("job %" PRIu64, j->id);
    log_line(LOG_NOTE, "%s put %s of %s first %s", user_name(j->daemon, who->uid), what, j->user,
             who->is_operator ? "in the queue" : "among their jobs");
}

int next_job_request(struct job *const *jobs, size_t count, const struct api_caller *who,
                     struct err *e)
{
    struct daemon *d = jobs[0]->daemon;
    if (!who->is_operator && sched_account_is_leaf(d->sched, jobs[0]->account))
        return err_set(
            e, -EPERM,
            "account %s has one order for the jobs of all its users, so only an operator "
            "can put a job first; to let another job of yours wait, change it with "
            "--nice 10",
            jobs[0]->account);
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    int64_t now_us = request_time_us(d);
    int r = 0;
    for (size_t i = 0; r == 0 && i < count; i++)
        if (who->is_operator || !jobs[i]->next_of_all)
            r = job_set_next(jobs[i], now_us, who->is_operator, e);
    for (size_t i = 0; r == 0 && i < count; i++)
        r = job_set_changed_by(jobs[i], who->uid, e);
    if (r == 0 && count == 1)
        eligibility_take_slot(jobs[0]);
    if (r == 0)
        log_request(jobs[0], count, who);
    return r;
}

/* 0 is a default or no limit, which may be more than any value. */
static bool is_more(uint64_t now, uint64_t before)
{
    return now != before && (!now || !before || now > before);
}

static bool requests_more(const struct job_spec *old, const struct job_spec *s)
{
    bool longer = old->limit_us && (!s->limit_us || s->limit_us > old->limit_us);
    return longer || !request_same(&old->request, &s->request) ||
           is_more(s->mem_bytes, old->mem_bytes) || is_more(s->cpu_milli, old->cpu_milli) ||
           !text_same(s->account, old->account) || !text_same(s->qos, old->qos) ||
           !text_same(s->array, old->array);
}

int next_job_after_change(struct job *const *jobs, size_t count, const struct api_caller *who,
                          const json_t *change, const struct job_spec *old,
                          const struct job_spec *changed, struct err *e)
{
    bool undone = job_change_has(change, "nice");
    bool outgrown = !who->is_operator && requests_more(old, changed);
    int r = 0, lost = 0;
    for (size_t i = 0; r == 0 && i < count; i++) {
        struct job *j = jobs[i];
        if (undone && j->next_wall_us) {
            r = job_set_next(j, 0, false, e);
        } else if (outgrown && j->next_of_all) {
            r = job_set_next(j, j->next_wall_us, false, e);
            lost = 1;
        }
    }
    return r < 0 ? r : lost;
}
