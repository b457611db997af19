#include "core/sched/bookings/booking_windows.h"

#include <stdlib.h>

#include "core/sched/blocked_capacity.h"

#define OCCURRENCES_MIN 3  /* with a window of their own */
#define OCCURRENCES_MAX 60 /* likewise */

/* ---- the windows ---- */

/* The two clocks are not read atomically, so their difference jitters. */
int64_t sched_boot_us(struct sched *s, int64_t wall_us, struct now now)
{
    int64_t offset_us = now.wall_us - now.boot_us;
    if (llabs(offset_us - s->wall_offset_us) > CLOCK_SECOND / 10)
        s->wall_offset_us = offset_us;
    return wall_us - s->wall_offset_us;
}

struct window_user booking_window_user(const struct booking *b)
{
    struct window_user user = { .holder = { .kind = WINDOW_BOOKING, .booking = b->id } };
    text_fit(user.holder.name, sizeof user.holder.name, booking_holder(b));
    return user;
}

static struct node_need default_need(const struct sched *s, const struct placement *p)
{
    const struct fit_query without_request = { .request.kind = REQUEST_GPUS };
    return node_need_for_placement(s, &without_request, p);
}

static struct time_window *add_window(struct sched *s, const struct booking *b,
                                      int64_t from_wall_us, struct now now)
{
    struct window_holder holder = booking_window_user(b).holder;
    struct reservation kept = { .from_us = sched_boot_us(s, from_wall_us, now) };
    kept.until_us = kept.from_us + (booking_end_us(b, from_wall_us) - from_wall_us);
    holder.later = from_wall_us != b->from_wall_us;
    if (holder.later)
        placement_copy(&b->place, &kept.place);
    else
        kept.place = booking_remaining(b);
    if (!holder.later && kept.from_us > now.boot_us &&
        (b->preparing || from_wall_us <= now.wall_us))
        kept.from_us = now.boot_us;
    kept.need = default_need(s, &kept.place);
    time_window_add(s, &holder, &kept);
    struct time_window *added = &s->windows.list[s->windows.count - 1];
    added->spares_before_wall_us = b->spares_before_wall_us;
    return added;
}

static void add_window_for_the_rest(struct sched *s, const struct booking *b, int64_t from_wall_us,
                                    struct now now)
{
    struct time_window *w = add_window(s, b, from_wall_us, now);
    w->kept.until_us = INT64_MAX;
    if (b->last_wall_us)
        w->kept.until_us =
            sched_boot_us(s, weekly_time_last_us(&b->weekly, b->last_wall_us), now) + b->length_us;
    w->gap_us = BOOKING_WEEK_US - b->length_us;
}

/* Returns the start of the first occurrence that got no window, or 0. */
static int64_t add_windows(struct sched *s, const struct booking *b, size_t least,
                           int64_t before_wall_us, struct now now)
{
    int64_t from_us = b->from_wall_us;
    for (size_t i = 0; from_us && i < OCCURRENCES_MAX && (i < least || from_us < before_wall_us);
         i++) {
        (void)add_window(s, b, from_us, now);
        from_us = booking_next_start_us(b, from_us);
    }
    return from_us;
}

int64_t booking_reservations_end_us(const struct sched *s, struct now now)
{
    int64_t end_us = now.boot_us;
    for (size_t i = 0; i < s->timed_reservations.count; i++) {
        const struct reservation *r = &s->timed_reservations.list[i];
        int64_t last_us = r->until_us == INT64_MAX ? r->from_us : r->until_us;
        end_us = last_us > end_us ? last_us : end_us;
    }
    return now.wall_us + (end_us - now.boot_us);
}

void booking_windows_set_exact(struct sched *s, struct booking_list all, uint32_t skip,
                               int64_t before_wall_us, struct now now)
{
    (void)time_windows_drop_kind(s, WINDOW_BOOKING);
    for (size_t i = 0; i < all.count; i++)
        if (all.list[i].id != skip)
            (void)add_windows(s, &all.list[i], 0, before_wall_us, now);
}

void sched_set_bookings(struct sched *s, const struct booking *list, size_t count, struct now now)
{
    if (!time_windows_drop_kind(s, WINDOW_BOOKING) && !count)
        return;
    int64_t reserved_us = booking_reservations_end_us(s, now);
    if (reserved_us > s->exact_weeks_wall_us) /* never back: a reservation may rely on the gaps */
        s->exact_weeks_wall_us = reserved_us;
    for (size_t i = 0; i < count; i++) {
        int64_t rest_us = add_windows(s, &list[i], OCCURRENCES_MIN, s->exact_weeks_wall_us, now);
        if (rest_us)
            add_window_for_the_rest(s, &list[i], rest_us, now);
    }
    time_windows_changed(s);
}

/* ---- reservations that yield ---- */

struct sched_yield sched_yield_begin(struct sched *s)
{
    struct sched_yield y = { .s = s,
                             .untimed = s->reservation.entry,
                             .untimed_gpus = s->reservation.count };
    for (size_t i = 0; i < s->timed_reservations.count; i++) {
        y.from_us[i] = s->timed_reservations.list[i].from_us;
        y.until_us[i] = s->timed_reservations.list[i].until_us;
    }
    return y;
}

void sched_yield_job(struct sched_yield *y, uint64_t job_id)
{
    struct sched *s = y->s;
    struct reservations *all = &s->timed_reservations;
    for (struct reservation *r = all->list; r < all->list + all->count; r++)
        if (r->entry->id == job_id)
            r->from_us = r->until_us = 0;
    if (s->reservation.entry && s->reservation.entry->id == job_id) {
        s->reservation.entry = NULL;
        s->reservation.count = 0;
    }
}

void sched_yield_end(struct sched_yield *y)
{
    struct sched *s = y->s;
    for (size_t i = 0; i < s->timed_reservations.count; i++) {
        s->timed_reservations.list[i].from_us = y->from_us[i];
        s->timed_reservations.list[i].until_us = y->until_us[i];
    }
    s->reservation.entry = y->untimed;
    s->reservation.count = y->untimed_gpus;
    on_timeline_changed(s);
}

/* ---- the jobs in a booking ---- */

int64_t booking_limit_us(const struct entry *e, int64_t longest_us, int64_t left_us)
{
    int64_t rest_us = (left_us - BOOKING_END_MARGIN_US) / CLOCK_SECOND * CLOCK_SECOND;
    if (rest_us <= 0)
        return e->nominal_us;
    if (longest_us)
        return longest_us < rest_us ? longest_us : rest_us;
    bool shortens = e->nominal_us > rest_us && e->nominal_us - left_us <= BOOKING_SHORTEN_MAX_US;
    return shortens ? rest_us : e->nominal_us;
}

/* No other job can start there during the window. The second allows for the clocks' jitter. */
static bool contains_job(const struct time_window *w, const struct entry *e)
{
    return w->holder.kind == WINDOW_BOOKING && !w->holder.later &&
           e->run->since_us > w->kept.from_us - CLOCK_SECOND &&
           booking_placement_contains(&w->kept.place, &e->run->place);
}

const struct time_window *booking_window_of_job(const struct sched *s, const struct entry *e)
{
    for (size_t i = 0; i < s->windows.count; i++)
        if (contains_job(&s->windows.list[i], e))
            return &s->windows.list[i];
    return NULL;
}

bool booking_user_of_job(const struct sched *s, const struct entry *e, struct window_user *ret)
{
    const struct time_window *w = booking_window_of_job(s, e);
    if (w && ret)
        *ret =
            (struct window_user){ .holder = w->holder,
                                  .takes = booking_need_taken(s, &e->run->need, &e->run->place) };
    return w;
}

/* `amount` and `ppm` are the job's need of one resource, of which the node has `whole`. */
static uint64_t taken_ppm(const struct sched *s, uint64_t amount, uint64_t ppm, uint64_t whole,
                          uint64_t most_ppm)
{
    double requested = whole ? (double)amount / (double)whole * s->node.gpus * PPM : 0;
    if ((double)ppm + requested >= (double)most_ppm)
        return most_ppm;
    uint64_t floor_ppm = (uint64_t)requested;
    return ppm + floor_ppm + ((double)floor_ppm < requested); /* or the rest would not fit */
}

struct node_need booking_need_taken(const struct sched *s, const struct node_need *need,
                                    const struct placement *p)
{
    const struct sched_node *node = &s->policy.node;
    struct node_need most = default_need(s, p);
    return (struct node_need){
        .cpu_ppm = taken_ppm(s, need->cpu_milli, need->cpu_ppm, node->cpu_milli, most.cpu_ppm),
        .mem_ppm = taken_ppm(s, need->mem_bytes, need->mem_ppm, node->mem_bytes, most.mem_ppm)
    };
}

static void take(struct node_need *left, struct node_need part)
{
    left->cpu_ppm -= part.cpu_ppm < left->cpu_ppm ? part.cpu_ppm : left->cpu_ppm;
    left->mem_ppm -= part.mem_ppm < left->mem_ppm ? part.mem_ppm : left->mem_ppm;
}

static struct node_need item_need(const struct sched *s, struct placement_item *item)
{
    return default_need(s, &(struct placement){ .items = item, .count = 1 });
}

/* True if `other` counts first for the GPUs that both have at that time. */
static bool precedes(const struct time_window *other, const struct time_window *rest, int64_t at_us)
{
    return other->holder.kind == WINDOW_BOOKING && (!other->gap_us || other < rest) &&
           other->kept.from_us <= at_us && at_us < other->kept.until_us;
}

/* Bookings of the same GPU never take place together, so their CPUs and RAM must not add up. */
static struct node_need need_of_the_rest(const struct sched *s, const struct time_window *rest,
                                         int64_t at_us)
{
    struct node_need sum = {};
    for (size_t i = 0; i < rest->kept.place.count; i++) {
        struct placement_item *item = &rest->kept.place.items[i];
        struct node_need left = item_need(s, item);
        for (const struct time_window *w = s->windows.list;
             w < s->windows.list + s->windows.count && (left.cpu_ppm || left.mem_ppm); w++)
            for (size_t k = 0; precedes(w, rest, at_us) && k < w->kept.place.count; k++)
                if (allocation_conflicts(&item->part, &w->kept.place.items[k].part))
                    take(&left, item_need(s, &w->kept.place.items[k]));
        node_add(&sum, &left);
    }
    return sum;
}

struct node_need booking_rests_need(const struct sched *s, int64_t at_us,
                                    struct time_window *begins)
{
    struct node_need sum = {};
    if (begins && begins->rests_known)
        return begins->rests;
    for (const struct time_window *w = s->windows.list; w < s->windows.list + s->windows.count; w++)
        if (w->gap_us && w->kept.from_us <= at_us && at_us < w->kept.until_us) {
            struct node_need need = need_of_the_rest(s, w, at_us);
            node_add(&sum, &need);
        }
    if (begins) {
        begins->rests = sum;
        begins->rests_known = true;
    }
    return sum;
}

struct node_need booking_window_need(const struct sched *s, const struct time_window *w,
                                     const struct window_user *user, int64_t still_us)
{
    struct node_need left = w->kept.need;
    if (w->holder.later)
        return left;
    for (const struct entry *e = s->runs; e; e = e->right)
        if (contains_job(w, e) &&
            (still_us == INT64_MIN || (!e->run->leaving && entry_ends_us(e) > still_us)))
            take(&left, booking_need_taken(s, &e->run->need, &e->run->place));
    if (user && window_holders_equal(&w->holder, &user->holder))
        take(&left, user->takes);
    return left;
}
