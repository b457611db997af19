/* API handlers that make, cancel and list bookings. */
#include "daemon/bookings/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "core/job/charge.h"
#include "core/messages/reason.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"
#include "daemon/maintenance/windows.h"
#include "daemon/reconfig/outside_users.h"
#include "daemon/store/recovery/restored_ids.h"
#include "daemon/users/users.h"
#include "daemon/api/route.h"

#define OPERATORS_ONLY 8u /* of BOOKINGS_MAX, so that users cannot lock operators out */

/* ---- permissions and limits ---- */

static int refuse_duration(const char *rule, int64_t most_us, const char *key, struct err *e)
{
    AUTO(text) struct text most = TEXT_INIT;
    text_add_limit(&most, most_us);
    return err_set(e, -EDQUOT, "%s %s (bookings.%s in divvy.yaml)", rule, most.buf, key);
}

static uint32_t count_made_by(const struct daemon *d, uid_t uid, uint32_t except)
{
    uint32_t n = 0;
    for (size_t i = 0; i < d->bookings->count; i++)
        n += d->bookings->list[i].by_uid == uid && d->bookings->list[i].id != except;
    return n;
}

int booking_check_release(const struct daemon *d, struct booking_release r, struct err *e)
{
    int64_t most_us = d->config.bookings.release_after_us;
    if (!r.set || !most_us || (r.after_us && r.after_us <= most_us))
        return 0;
    return refuse_duration("only operators may keep unused GPUs for longer than", most_us,
                           "release_after", e);
}

int booking_check_user(const struct daemon *d, const struct api_caller *who,
                       const struct booking_request *o, uint32_t id, struct now now, struct err *e)
{
    const struct config_bookings *c = &d->config.bookings;
    if (!c->per_user)
        return err_set(e, -EPERM,
                       "only operators may book GPUs here; ask one to book for you, or to set "
                       "bookings.per_user in divvy.yaml");
    if (o->holder.uid != BOOKING_NO_USER && o->holder.uid != who->uid)
        return err_set(e, -EPERM, "only operators may book for another user");
    if (o->weekly && !c->weekly)
        return err_set(e, -EPERM,
                       "only operators may book weekly here (bookings.weekly in divvy.yaml)");
    if (o->length_us > c->max_time_us)
        return refuse_duration("you may book for at most", c->max_time_us, "max_time", e);
    if (o->from_wall_us > now.wall_us + c->max_ahead_us)
        return refuse_duration("your booking must begin within", c->max_ahead_us, "max_ahead", e);
    if (count_made_by(d, who->uid, id) >= c->per_user)
        return err_set(e, -EDQUOT,
                       "you may have %u booking%s at a time (bookings.per_user in divvy.yaml); "
                       "cancel one with divvy book cancel ID",
                       c->per_user, c->per_user == 1 ? "" : "s");
    if (!id && d->bookings->count >= BOOKINGS_MAX - OPERATORS_ONLY)
        return err_set(e, -EDQUOT, "the server has %zu bookings, and only operators may add more",
                       d->bookings->count);
    return booking_check_release(d, o->release, e);
}

/* Fractions are rounded, so that seven sevenths may exceed a GPU by a few ppm. */
int booking_check_size(const struct daemon *d, double ppm, struct err *e)
{
    double gpus = ppm / PPM, most = d->config.bookings.max_gpus;
    if (gpus <= most + 1e-3)
        return 0;
    return err_set(e, -EDQUOT,
                   "you may book at most %.3g GPU%s, not %.3g (bookings.max_gpus in divvy.yaml)",
                   most, most > 1 ? "s" : "", gpus);
}

/* ---- a new booking ---- */

static int set_holder(struct daemon *d, const struct api_caller *who,
                      const struct booking_request *o, struct booking *b, struct err *e)
{
    const struct booking_user *u = &o->holder;
    const char *account = NULL;
    bool for_other = u->uid != BOOKING_NO_USER && u->uid != who->uid;
    /* An operator may name any account for the user, but the default is the user's own. */
    const struct api_caller other = { .uid = u->uid,
                                      .gid = (gid_t)-1,
                                      .groups = (gid_t *)u->groups.ids,
                                      .group_count = u->groups.count,
                                      .is_operator = o->account[0] };
    b->by_uid = who->uid;
    b->uid = for_other ? u->uid : who->uid;
    b->for_account = o->account[0] && u->uid == BOOKING_NO_USER;
    text_fit(b->by, sizeof b->by, user_name(d, who->uid));
    text_fit(b->user, sizeof b->user, for_other ? u->name : b->by);
    int r = for_other ? account_of_user(d, &other, u->name, o->account, &account, e)
                      : account_of(d, who, o->account, &account, e);
    if (r == 0)
        text_fit(b->account, sizeof b->account, account);
    return r;
}

static int check_possible(struct daemon *d, struct request *r, struct now now, struct err *e)
{
    struct reason why;
    if (!gpus_have_snapshot(d) || gpus_driver_error(d))
        return gpus_no_snapshot_error(d, e);
    const struct inventory *inv = gpus_current_inventory(d);
    place_apply_default_type(inv, d->config.default_gpu, r);
    if (place_possible(inv, r, NULL, &why) == PLACE_NEVER)
        return format_reason_to_err(e, -EINVAL, &why, now);
    return 0;
}

static bool has_compute_instance(const struct placement *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].ci_slices)
            return true;
    return false;
}

static int place(struct daemon *d, const struct api_caller *who, struct booking *b, struct now now,
                 struct err *e)
{
    bool limited = !who->is_operator;
    int r = check_possible(d, &b->request, now, e);
    if (r == 0 && limited && b->request.kind == REQUEST_GPUS)
        r = booking_check_size(d, (double)b->request.count * PPM, e);
    if (r < 0)
        return r;
    maintenance_windows_reserve(d, now); /* one may have been planned since the last cycle */
    if (!sched_place_booking(d->sched, gpus_current_inventory(d), bookings_all(d), b, now,
                             &b->place))
        return booking_refuse_conflict(d, b, now, e);
    if (has_compute_instance(&b->place))
        return err_set(e, -EINVAL, "a compute instance cannot be booked; book its GPU instance");
    return limited ? booking_check_size(d, (double)charge_dominant_ppm(&b->place), e) : 0;
}

json_t *booking_view(const struct daemon *d, const struct booking *b)
{
    json_t *j = booking_to_json(b);
    const struct booking_watch *w = booking_watch_of(d, b);
    json_put_bool(j, "at_risk", w->at_risk);
    json_put_text(j, "suspended", booking_is_suspended(d, b) ? w->problem : NULL);
    json_put_i64(j, "release_after_us", booking_release_after_us(d, b));
    return j;
}

static int make(struct daemon *d, const struct api_caller *who, const struct booking_request *o,
                struct err *e)
{
    struct now now = clock_now();
    int r = booking_request_check(o, now.wall_us, e);
    if (r == 0 && !who->is_operator)
        r = booking_check_user(d, who, o, 0, now, e);
    if (r == 0 && d->bookings->count == BOOKINGS_MAX)
        r = err_set(e, -EDQUOT, "the server's limit of %u bookings is reached", BOOKINGS_MAX);
    if (r < 0)
        return r;
    struct booking b = booking_from_request(o, now.wall_us);
    b.spares_before_wall_us = who->is_operator ? 0 : now.wall_us;
    r = set_holder(d, who, o, &b, e);
    if (r == 0)
        r = place(d, who, &b, now, e);
    if (r == 0)
        r = commit_begin_admission(d, e);
    if (r < 0) {
        booking_done(&b);
        return r;
    }
    b.id = (uint32_t)store_issue_ids(d->store, COUNTER_BOOKINGS, d->bookings->last_id, 1);
    d->bookings->last_id = b.id;
    bookings_add(d, &b);
    log_line(LOG_NOTE, "%s made booking %u for %s", b.by, b.id, booking_holder(&b));
    return bookings_save(d, e);
}

/*
 * Responds with the booking. -EPERM: only operators may make it. -EDQUOT: it exceeds a limit in
 * divvy.yaml. -EINVAL: it is impossible. -EBUSY: a conflict; the message has the next free time.
 */
static int make_booking(struct daemon *d, struct route_call *c, struct err *e)
{
    struct booking_request request;
    int r = booking_request_from_json(c->body, &request, e);
    if (r < 0)
        return r;
    partitioning_ignore(d, true);
    r = make(d, c->who, &request, e);
    partitioning_ignore(d, false);
    if (r < 0)
        return commit_defer_error(d, c->req, e);
    const struct booking *made = bookings_find(d, d->bookings->last_id);
    json_t *view = booking_view(d, made);
    const char *effect = outside_users_effect(d, &made->request, &made->place);
    if (effect) {
        auto_free char *note = text_fmt("This booking uses MIG, and %s.", effect);
        json_put_text(view, "note", note);
    }
    return commit_defer_json(d, c->req, view);
}

/* ---- cancel and list ---- */

int bookings_find_own(struct daemon *d, const struct api_caller *who, uint64_t id, const char *verb,
                      struct booking **ret, struct err *e)
{
    struct booking *b = bookings_find(d, id);
    if (!b)
        return err_set(e, -ENOENT, "there is no booking %" PRIu64 "; divvy book list shows them",
                       id);
    if (!who->is_operator && who->uid != b->by_uid && who->uid != b->uid)
        return err_set(e, -EPERM, "only %s and operators may %s booking %u", b->user, verb, b->id);
    *ret = b;
    return 0;
}

static int cancel(struct daemon *d, const struct api_caller *who, uint64_t id, struct err *e)
{
    struct booking *b = NULL;
    int r = bookings_find_own(d, who, id, "cancel", &b, e);
    if (r < 0 || !b)
        return r;
    if (!commit_begin_write(d))
        return commit_write_error(d, e);
    log_line(LOG_NOTE, "%s cancelled booking %u", user_name(d, who->uid), b->id);
    bookings_remove(d, b, clock_now());
    return bookings_save(d, e);
}

/* For operators, the user who made it and the user who holds it. Its jobs keep running. */
static int cancel_booking(struct daemon *d, struct route_call *c, struct err *e)
{
    if (cancel(d, c->who, c->id, e) < 0)
        return commit_defer_error(d, c->req, e);
    return commit_defer_ok(d, c->req, NULL);
}

static int by_start(const void *x, const void *y)
{
    const struct booking *a = *(const struct booking *const *)x;
    const struct booking *b = *(const struct booking *const *)y;
    if (a->from_wall_us != b->from_wall_us)
        return a->from_wall_us < b->from_wall_us ? -1 : 1;
    return a->id < b->id ? -1 : a->id > b->id;
}

json_t *bookings_to_json(struct daemon *d)
{
    const struct booking *sorted[BOOKINGS_MAX];
    json_t *list = json_array();
    for (size_t i = 0; i < d->bookings->count; i++)
        sorted[i] = &d->bookings->list[i];
    qsort(sorted, d->bookings->count, sizeof(const struct booking *), by_start);
    for (size_t i = 0; i < d->bookings->count; i++)
        json_add(list, booking_view(d, sorted[i]));
    return list;
}

static json_t *list_bookings(struct daemon *d)
{
    return json_pack("{so}", "bookings", bookings_to_json(d));
}

const struct api_route booking_routes[] = {
    { "GET", "/v1/bookings", ROUTE_ANYBODY, .view = list_bookings },
    { "POST", "/v1/bookings", ROUTE_ANYBODY, make_booking, API_BODY_OBJECT },
    { "DELETE", "/v1/bookings/{}", ROUTE_ANYBODY, cancel_booking, API_BODY_EMPTY },
    { NULL },
};
