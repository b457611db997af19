/* Changes to the times of a booking. */
#include "core/booking/booking.h"

#include <errno.h>
#include <string.h>

/* ---- skipped weeks ---- */

static bool is_on_day(const struct booking_change *c, int64_t from_wall_us)
{
    return !c->day.from_wall_us ||
           (c->day.from_wall_us <= from_wall_us && from_wall_us < c->day.until_wall_us);
}

/* Returns the index of a skipped occurrence that has not ended, or skipped_count. */
static size_t find_skipped(const struct booking *b, const struct booking_change *c, struct now now)
{
    size_t i = 0;
    while (i < b->skipped_count && (b->skipped_wall_us[i] + b->length_us <= now.wall_us ||
                                    !is_on_day(c, b->skipped_wall_us[i])))
        i++;
    return i;
}

static void insert_skipped(struct booking *b, int64_t from_wall_us)
{
    size_t at = b->skipped_count++;
    for (; at > 0 && b->skipped_wall_us[at - 1] > from_wall_us; at--)
        b->skipped_wall_us[at] = b->skipped_wall_us[at - 1];
    b->skipped_wall_us[at] = from_wall_us;
}

static int refuse_day(const struct booking *b, struct err *e)
{
    AUTO(text) struct text when = TEXT_INIT;
    weekly_time_add_text(&when, &b->weekly);
    return err_set(e, -EINVAL,
                   "booking %u has no occurrence left that begins on that day; it repeats on %s in "
                   "the server's time zone",
                   b->id, when.buf);
}

static int skip(struct booking *b, const struct booking_change *c, struct now now, struct err *e)
{
    int64_t from_us = b->from_wall_us;
    if (c->day.from_wall_us > now.wall_us + BOOKING_AHEAD_MAX_US)
        return err_set(e, -EINVAL, "only a week within a year from now can be skipped");
    while (from_us && from_us < c->day.from_wall_us)
        from_us = booking_next_start_us(b, from_us);
    if (!from_us || !is_on_day(c, from_us))
        return find_skipped(b, c, now) < b->skipped_count ? 0 : refuse_day(b, e);
    if (b->skipped_count == BOOKING_SKIPS_MAX)
        return err_set(e, -EINVAL, "a booking can skip at most %u weeks; end it with --last",
                       BOOKING_SKIPS_MAX);
    if (from_us != b->from_wall_us) {
        insert_skipped(b, from_us);
        return 0;
    }
    if (b->resumes_wall_us)
        from_us = weekly_time_last_us(&b->weekly, b->resumes_wall_us - CLOCK_DAY);
    insert_skipped(b, from_us);
    if (!booking_advance(b, now.wall_us))
        return err_set(e, -EINVAL,
                       "this is the last week of booking %u; to drop it: divvy book cancel %u",
                       b->id, b->id);
    return 0;
}

static int unskip(struct booking *b, const struct booking_change *c, struct now now, struct err *e)
{
    size_t at = find_skipped(b, c, now);
    if (at == b->skipped_count)
        return err_set(e, -EINVAL,
                       "booking %u skips no %s whose usual time has not ended; divvy book list "
                       "shows its weeks, and any other time needs a new booking",
                       b->id, c->day.from_wall_us ? "occurrence on that day" : "week");
    int64_t from_us = b->skipped_wall_us[at];
    memmove(&b->skipped_wall_us[at], &b->skipped_wall_us[at + 1],
            (--b->skipped_count - at) * sizeof from_us);
    if (from_us >= (b->resumes_wall_us ? b->resumes_wall_us - CLOCK_DAY : b->from_wall_us))
        return 0;
    if (b->resumes_wall_us)
        return err_set(e, -EINVAL,
                       "a later week of booking %u was changed with --once, so this one cannot "
                       "come back; book it separately",
                       b->id);
    booking_set_occurrence(b, from_us);
    return 0;
}

/* ---- start, length and last date ---- */

static int64_t changed_length_us(const struct booking_change *c, int64_t length_us)
{
    return c->length_us ? c->length_us : length_us + c->add_us;
}

static void set_present(struct booking *b, int64_t from_wall_us, int64_t lasts_us)
{
    b->from_wall_us = from_wall_us;
    b->shortened_us = b->length_us - lasts_us;
}

static int change_present(struct booking *b, const struct booking_change *c, struct now now,
                          struct err *e)
{
    const struct booking_request o = {
        .from_wall_us = c->from_wall_us ? c->from_wall_us : b->from_wall_us,
        .length_us = changed_length_us(c, booking_until_us(b) - b->from_wall_us),
        .weekly = true
    };
    if (!b->resumes_wall_us)
        b->resumes_wall_us = weekly_time_next_us(&b->weekly, b->from_wall_us + CLOCK_DAY);
    set_present(b, o.from_wall_us, o.length_us);
    return booking_times_check(&o, c->from_wall_us, now.wall_us, e);
}

/* The new start may fall into a week that is skipped. */
static int leave_skipped_week(struct booking *b, struct now now, struct err *e)
{
    const struct booking_change week = { .day = { b->from_wall_us - CLOCK_DAY,
                                                  b->from_wall_us + CLOCK_DAY } };
    if (find_skipped(b, &week, now) == b->skipped_count || booking_advance(b, now.wall_us))
        return 0;
    return err_set(e, -EINVAL,
                   "booking %u skips every week from then to its last date; set a later one with "
                   "--last",
                   b->id);
}

/* A class that is under way is not cut off because the later weeks move. */
static int move_all(struct booking *b, int64_t from_wall_us, const struct booking *old,
                    struct now now, struct err *e)
{
    booking_set_start(b, from_wall_us);
    if (!b->weekly.days || !booking_is_active(old, now.wall_us) ||
        !booking_count_in_state(old, BOOKED_USED))
        return leave_skipped_week(b, now, e);
    if (from_wall_us < booking_until_us(old))
        return err_set(
            e, -EINVAL,
            "booking %u is in use; its later weeks can only move to a time after its end", b->id);
    b->resumes_wall_us = from_wall_us;
    set_present(b, old->from_wall_us, booking_until_us(old) - old->from_wall_us);
    return 0;
}

static int change_all(struct booking *b, const struct booking_change *c, struct now now,
                      struct err *e)
{
    const struct booking old = *b;
    bool moves = c->from_wall_us && (c->from_wall_us != b->from_wall_us || b->resumes_wall_us);
    const struct booking_request o = { .from_wall_us = moves ? c->from_wall_us : b->from_wall_us,
                                       .length_us = changed_length_us(c, b->length_us),
                                       .weekly = b->weekly.days,
                                       .last_wall_us = c->last_wall_us || !moves
                                                           ? c->last_wall_us
                                                           : b->last_wall_us };
    int r = booking_times_check(&o, moves, now.wall_us, e);
    if (r < 0)
        return r;
    b->length_us = o.length_us;
    b->last_wall_us = c->last_wall_us ? c->last_wall_us : b->last_wall_us;
    if (moves)
        return move_all(b, o.from_wall_us, &old, now, e);
    if (c->length_us) /* add_us leaves shortened_us as it is */
        booking_set_occurrence(b, b->from_wall_us);
    return 0;
}

static int change_times(struct booking *b, const struct booking_change *c, struct now now,
                        struct err *e)
{
    bool once = c->once && b->weekly.days;
    int r = once ? change_present(b, c, now, e) : change_all(b, c, now, e);
    if (r < 0 || (booking_until_us(b) > now.wall_us && booking_until_us(b) > b->from_wall_us) ||
        (!once && booking_advance(b, now.wall_us)))
        return r;
    return err_set(e, -EINVAL, "booking %u would already be over; to end it now: divvy book %s %u",
                   b->id, once ? "skip" : "cancel", b->id);
}

int booking_change_apply(const struct booking *b, const struct booking_change *c, struct now now,
                         struct booking *ret, struct err *e)
{
    struct booking changed = *b;
    if (c->skip && !b->weekly.days)
        return err_set(e, -EINVAL, "booking %u is not weekly; to drop it: divvy book cancel %u",
                       b->id, b->id);
    int r = c->skip == BOOKING_SKIP     ? skip(&changed, c, now, e)
            : c->skip == BOOKING_UNSKIP ? unskip(&changed, c, now, e)
                                        : change_times(&changed, c, now, e);
    if (r < 0)
        return r;
    int64_t next_us = booking_next_start_us(&changed, changed.from_wall_us);
    if (next_us && next_us < booking_until_us(&changed))
        return err_set(e, -EINVAL, "one week of booking %u must end before the next begins", b->id);
    if (c->release.set)
        changed.release = c->release;
    if (changed.from_wall_us != b->from_wall_us) {
        booking_reset_use(&changed);
        changed.preparing = false;
    }
    *ret = changed;
    return 0;
}

/* ---- what a change adds ---- */

size_t booking_list_added(const struct booking *b, const struct booking *old, int64_t now_wall_us,
                          int64_t before_wall_us, size_t most, struct booking_period *ret)
{
    size_t n = 0;
    int64_t old_us = old->from_wall_us;
    /* What was released is not the booking's any more. */
    if (b->from_wall_us != old_us && booking_count_in_state(old, BOOKED_RELEASED))
        old_us = booking_next_start_us(old, old_us);
    for (int64_t from_us = b->from_wall_us; from_us && from_us < before_wall_us && n < most;
         from_us = booking_next_start_us(b, from_us)) {
        int64_t at_us = from_us > now_wall_us ? from_us : now_wall_us;
        for (int64_t end_us = booking_end_us(b, from_us); at_us < end_us && n < most;) {
            while (old_us && booking_end_us(old, old_us) <= at_us)
                old_us = booking_next_start_us(old, old_us);
            if (old_us && old_us <= at_us) {
                at_us = booking_end_us(old, old_us);
                continue;
            }
            ret[n] = (struct booking_period){ at_us, old_us && old_us < end_us ? old_us : end_us };
            at_us = ret[n++].until_wall_us;
        }
    }
    return n;
}

bool booking_adds_time(const struct booking *b, const struct booking *old, int64_t now_wall_us)
{
    struct booking_period first;
    return (old->last_wall_us && b->last_wall_us > old->last_wall_us) ||
           booking_list_added(b, old, now_wall_us, now_wall_us + 2 * BOOKING_AHEAD_MAX_US, 1,
                              &first);
}
