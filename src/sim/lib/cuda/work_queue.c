#include "sim/lib/cuda/work_queue.h"

#include <errno.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "sim/lib/cuda/mps_client.h"
#include "sim/shared_run_queues.h"

#define LOAD_WINDOW_US CLOCK_SECOND /* NVML's load is an average, too */
#define LOAD_STEP_MS 100
#define DELAY_POLL_US 100
#define KERNEL_MAX_NS (UINT64_C(1000) * CLOCK_DAY)

/* The work beyond its position is kept from the slicer until it is over. */
struct delay {
    struct delay *next;
    int64_t position_us, length_us;
    int64_t until_us;         /* 0: it has not begun */
    void (*function)(void *); /* to call before it begins; NULL: none, or called */
    void *data;
};

struct work_queue {
    struct time_slicer *slicer; /* NULL: no work since the last discard */
    int64_t base_us;            /* the position at which the slicer started */
    int64_t end_us, done_us;
    uint64_t carry_ns;          /* not queued yet: less than a microsecond */
    struct work_marker markers; /* the head of a ring of the pending ones, by position */
    bool advanced; /* a marker took the next kernel's first microsecond, to get a time slice */
    struct delay *delays, *last_delay;
    bool load_thread_runs, delay_thread_runs;
    int64_t window_us, window_done_us; /* the load window's start, and the work complete by then */
};

/* ---- progress ---- */

/* The slicer's history is short, so markers get their time as soon as progress is known. */
static void note_progress(struct work_queue *q)
{
    q->done_us = q->base_us + time_slicer_known_progress(q->slicer);
    for (struct work_marker *m;
         (m = q->markers.next) != &q->markers && m->position_us <= q->done_us;) {
        int64_t reached_us = time_slicer_time_of(q->slicer, m->position_us - q->base_us);
        if (reached_us > m->reached_us)
            m->reached_us = reached_us;
        work_marker_cancel(m);
    }
}

static bool poll_progress(struct work_queue *q, int64_t position_us, int64_t *ret_poll_us)
{
    if (!q || position_us <= q->done_us)
        return true;
    bool delayed = q->delays && position_us > q->delays->position_us;
    int64_t target_us = delayed ? q->delays->position_us : position_us;
    (void)time_slicer_progress(q->slicer, target_us - q->base_us, ret_poll_us); /* read next */
    note_progress(q);
    if (delayed && ret_poll_us && !*ret_poll_us) {
        int64_t soon_us = clock_now().boot_us + DELAY_POLL_US;
        *ret_poll_us = q->delays->until_us > soon_us ? q->delays->until_us : soon_us;
    }
    return position_us <= q->done_us;
}

bool work_queue_is_complete(struct device *d, int64_t position_us)
{
    return poll_progress(d->use.queue, position_us, NULL);
}

bool work_queue_is_idle(struct device *d)
{
    return !d->use.queue || work_queue_is_complete(d, d->use.queue->end_us);
}

static void sleep_unlocked(int64_t until_us)
{
    const struct timespec t = { .tv_sec = until_us / CLOCK_SECOND,
                                .tv_nsec = until_us % CLOCK_SECOND * 1000 };
    library_unlock();
    while (clock_nanosleep(CLOCK_BOOTTIME, TIMER_ABSTIME, &t, NULL) == EINTR)
        ;
    library_lock();
}

CUresult work_queue_wait(struct device *d, int64_t position_us)
{
    struct sim_gpu gpu;
    library_unlock();
    machine_apply_delay_faults(library_machine(), d->place.ordinal, &gpu);
    library_lock();
    for (int64_t poll_us = 0; !poll_progress(d->use.queue, position_us, &poll_us);)
        sleep_unlocked(poll_us);
    return device_check(d);
}

/* ---- load ---- */

/* Returns whether there is still a load to publish. */
static bool publish_load(struct device *d)
{
    struct work_queue *q = d->use.queue;
    bool idle = work_queue_is_complete(d, q->end_us);
    int64_t elapsed_us = clock_now().boot_us - q->window_us;
    int64_t percent = elapsed_us > 0 ? (q->done_us - q->window_done_us) * 100 / elapsed_us : 0;
    device_set_load(d, (uint32_t)(percent > 100 ? 100 : percent));
    if (elapsed_us >= LOAD_WINDOW_US) { /* keep half the window: a decaying average */
        q->window_us += elapsed_us / 2;
        q->window_done_us += (q->done_us - q->window_done_us) / 2;
    }
    return percent > 0 || !idle;
}

static void *run_load_thread(void *device)
{
    struct device *d = device;
    library_lock();
    do
        sleep_unlocked(clock_now().boot_us + (int64_t)LOAD_STEP_MS * 1000);
    while (publish_load(d));
    d->use.queue->load_thread_runs = false;
    library_unlock();
    return NULL;
}

static void start_load_thread(struct device *d)
{
    struct work_queue *q = d->use.queue;
    q->window_us = clock_now().boot_us;
    q->window_done_us = q->done_us;
    q->load_thread_runs = true;
    (void)library_start_thread(run_load_thread, d); /* otherwise only load reporting is lost */
}

/* ---- work ---- */

static struct work_queue *open_queue(struct device *d)
{
    if (!d->use.queue) {
        d->use.queue = mem_new(sizeof *d->use.queue);
        struct work_marker *head = &d->use.queue->markers;
        head->previous = head->next = head;
    }
    struct work_queue *q = d->use.queue;
    if (!q->slicer)
        q->slicer = time_slicer_open(
            library_machine(),
            &(struct sim_runner_id){ .gpu = d->place.ordinal,
                                     .gi = d->place.gi,
                                     .ci = d->place.ci,
                                     .mps_server = mps_client_grant()->server,
                                     .mps_percent = (uint16_t)mps_client_grant()->thread_percent });
    if (!q->load_thread_runs)
        start_load_thread(d);
    return q;
}

int64_t work_queue_add(struct device *d, uint64_t duration_ns)
{
    struct work_queue *q = open_queue(d);
    q->carry_ns += duration_ns < KERNEL_MAX_NS ? duration_ns : KERNEL_MAX_NS;
    if (q->carry_ns >= 1000) {
        int64_t us = (int64_t)(q->carry_ns / 1000);
        us -= q->advanced && us > 1;
        q->advanced = false;
        q->end_us = q->delays ? q->end_us + us : q->base_us + time_slicer_add(q->slicer, us);
        q->carry_ns %= 1000;
        note_progress(q);
    }
    return q->end_us;
}

static void end_delay(struct work_queue *q)
{
    auto_free struct delay *over = q->delays;
    q->delays = over->next;
    int64_t next_us = q->delays ? q->delays->position_us : q->end_us;
    (void)time_slicer_add(q->slicer, next_us - over->position_us); /* the position is known */
}

/* The delay may be discarded meanwhile. */
static void call_unlocked(struct delay *delay)
{
    const struct delay copy = *delay;
    delay->function = NULL;
    library_unlock();
    copy.function(copy.data);
    library_lock();
}

static void *run_delay_thread(void *queue)
{
    struct work_queue *q = queue;
    library_lock();
    for (int64_t poll_us = 0; q->delays;) {
        struct delay *first = q->delays;
        if (!poll_progress(q, first->position_us, &poll_us))
            sleep_unlocked(poll_us);
        else if (first->function)
            call_unlocked(first);
        else if (!first->until_us)
            first->until_us = clock_now().boot_us + first->length_us;
        else if (clock_now().boot_us < first->until_us)
            sleep_unlocked(first->until_us);
        else
            end_delay(q);
    }
    q->delay_thread_runs = false;
    library_unlock();
    return NULL;
}

/* It ends with a microsecond of work, so that the positions before and after it differ. */
static int64_t add_delay(struct device *d, struct delay wanted)
{
    struct work_queue *q = open_queue(d);
    q->delay_thread_runs = q->delay_thread_runs || library_start_thread(run_delay_thread, q);
    if (!q->delay_thread_runs)
        return q->end_us;
    struct delay *delay = mem_new(sizeof *delay);
    *delay = wanted;
    delay->position_us = q->end_us;
    *(q->delays ? &q->last_delay->next : &q->delays) = delay;
    q->last_delay = delay;
    return ++q->end_us;
}

int64_t work_queue_add_delay(struct device *d, int64_t length_us)
{
    return add_delay(d, (struct delay){ .length_us = length_us });
}

int64_t work_queue_add_call(struct device *d, void (*function)(void *), void *data)
{
    return add_delay(d, (struct delay){ .function = function, .data = data });
}

void work_queue_discard(struct device *d)
{
    struct work_queue *q = d->use.queue;
    if (!q)
        return;
    while (q->delays)
        end_delay(q);
    time_slicer_close(take_ptr(q->slicer));
    q->window_done_us += q->end_us - q->done_us; /* discarded work is not load */
    q->base_us = q->done_us = q->end_us;
}

/* ---- markers ---- */

void work_marker_cancel(struct work_marker *m)
{
    if (!m->next)
        return;
    m->next->previous = m->previous;
    m->previous->next = m->next;
    m->previous = m->next = NULL;
}

void work_marker_set(struct device *d, struct work_marker *m, int64_t position_us)
{
    struct work_queue *q = d->use.queue;
    work_marker_cancel(m);
    int64_t slice_us = q && q->slicer && !q->delays ? time_slicer_await_slice(q->slicer) : 0;
    if (slice_us) {
        position_us = q->end_us = q->base_us + slice_us;
        q->advanced = true;
    }
    m->position_us = position_us;
    m->reached_us = clock_now().boot_us;
    if (!q || position_us <= q->done_us)
        return;
    m->next = &q->markers; /* whose position is 0 */
    while (m->next->previous->position_us > position_us)
        m->next = m->next->previous;
    m->previous = m->next->previous;
    m->previous->next = m->next->previous = m;
}
