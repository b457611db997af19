#include "daemon/jobs/dependencies.h"

#include <errno.h>
#include <inttypes.h>

#include "daemon/jobs/internal.h"

char *dependency_never_text(const struct depend *item)
{
    AUTO(text) struct text t = TEXT_INIT;
    depend_add_text(&t, item);
    return text_fmt("%s can never be met: that %s", t.buf,
                    item->kind == DEPEND_AFTEROK ? "did not complete" : "did not fail");
}

/* ---- checks at submission ---- */

/* Reports the time left, not a clock time, because the client may be in another time zone. */
static int check_deadline(const struct job_spec *s, struct now now, struct err *e)
{
    AUTO(text) struct text left = TEXT_INIT, limit = TEXT_INIT;
    int64_t begin = s->begin_wall_us > now.wall_us ? s->begin_wall_us : now.wall_us;
    int64_t left_us = s->deadline_wall_us - begin;
    if (!s->deadline_wall_us || job_nominal_us(&s->facts) < left_us)
        return 0;
    if (left_us <= 0)
        return err_set(e, -EINVAL, "its deadline %s",
                       begin == now.wall_us ? "has passed" : "is before the time it may begin");
    text_add_duration(&left, left_us);
    text_add_limit(&limit, job_nominal_us(&s->facts));
    return err_set(e, -EINVAL,
                   "its deadline leaves %s, but its time limit is %s; set a shorter --time",
                   left.buf, limit.buf);
}

static int check_unknown(const struct depend *item, const char *words, uint64_t last, struct err *e)
{
    if (item->id > last)
        return err_set(e, -EINVAL, "dependency %s: there is no job %" PRIu64, words, item->id);
    if (item->index >= 0)
        return err_set(e, -EINVAL,
                       "dependency %s: there is no task %" PRId64 " of an array %" PRIu64, words,
                       item->index, item->id);
    if (item->kind == DEPEND_AFTER || item->kind == DEPEND_AFTERANY)
        return 0;
    return err_set(
        e, -EINVAL,
        "dependency %s: job %" PRIu64
        " ended too long ago to know its result; to wait only for its end: afterany:%" PRIu64,
        words, item->id, item->id);
}

static int check_item(struct daemon *d, const struct depend *item, bool may_be_never, struct err *e)
{
    AUTO(text) struct text words = TEXT_INIT;
    struct depend_counts facts = { .count = 0 };
    uint64_t last = 0;
    if (item->kind == DEPEND_SINGLETON)
        return 0;
    depend_add_text(&words, item);
    int r = store_depend_counts(d->store, item, &facts, e);
    if (r == 0)
        r = store_last_job_id(d->store, &last, e);
    if (r < 0)
        return r;
    if (!facts.count)
        return check_unknown(item, words.buf, last, e);
    if (may_be_never || depend_evaluate(item->kind, &facts) != DEPEND_NEVER)
        return 0;
    auto_free char *why = dependency_never_text(item);
    return err_set(e, -EINVAL, "dependency %s", why);
}

int eligibility_check(struct daemon *d, const struct job_spec *s, struct err *e)
{
    AUTO(depend_list) struct depend_list l = { .items = NULL };
    int r = check_deadline(s, clock_now(), e);
    if (r == 0 && s->dependency)
        r = depend_parse(s->dependency, &l, e);
    for (size_t i = 0; r == 0 && i < l.count; i++)
        r = check_item(d, &l.items[i], l.any || s->keep_invalid, e);
    return r;
}
