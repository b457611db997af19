/* How long kernels take, beside those of other processes on the same device. */
#include <errno.h>
#include <pthread.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "sim/lib/cuda/cuda.h"
#include "sim/time_slicing.h"

#define LOAD_WINDOW_US CLOCK_SECOND /* NVML's load is an average, too */
#define LOAD_STEP_MS 100

/* What this process has of one device. */
struct run {
    bool used;
    int64_t asked_us;                  /* of all that was queued */
    int64_t window_us, window_done_us; /* when the window began, and what was done by then */
    uint32_t load_percent;             /* as last computed */
};

static struct run runs[VISIBLE_MAX]; /* by device */
static struct time_slicer *turns;
static bool load_thread_runs;

static struct sim_runner_id seat_on(CUdevice device)
{
    static pid_t pid; /* a child that was forked has its own */
    static uint64_t start_ticks;
    const struct visible_device *p = &device_at(device)->place;
    if (pid != getpid()) {
        pid = getpid();
        (void)sim_process_start_time(pid,
                                     &start_ticks); /* without /proc nobody else is seen either */
    }
    return (struct sim_runner_id){
        .gpu = p->ordinal, .gi = p->gi, .ci = p->ci, .pid = pid, .start_ticks = start_ticks
    };
}

/* ---- load ---- */

static bool measure(CUdevice device, int64_t now_us)
{
    struct run *r = &runs[device];
    struct sim_runner_id s = seat_on(device);
    int64_t look_us;
    int64_t elapsed_us = now_us - r->window_us;
    int64_t done_us = time_slicer_progress(turns, &s, r->asked_us, &look_us);
    if (elapsed_us > 0) {
        int64_t percent = (done_us - r->window_done_us) * 100 / elapsed_us;
        r->load_percent = (uint32_t)(percent > 100 ? 100 : percent < 0 ? 0 : percent);
    }
    if (elapsed_us >= LOAD_WINDOW_US) { /* half of the past stays: a fading average */
        r->window_us += elapsed_us / 2;
        r->window_done_us += (done_us - r->window_done_us) / 2;
    }
    return r->load_percent > 0 || look_us;
}

static bool measure_all(void)
{
    int64_t now_us = clock_now().boot_us;
    bool changed = false;
    bool busy = false;
    for (CUdevice i = 0; i < (CUdevice)device_count(); i++) {
        uint32_t before = runs[i].load_percent;
        busy |= runs[i].used && measure(i, now_us);
        changed |= runs[i].load_percent != before;
    }
    if (changed)
        (void)context_register_locked(); /* a machine that is gone shows at the next call */
    return busy;
}

/* Lives while there is load to tell of. */
static void *tell_load(void *arg)
{
    const struct timespec step = { .tv_nsec = LOAD_STEP_MS * 1000000L };
    bool busy = true;
    while (busy) {
        (void)nanosleep(&step, NULL); /* cut short: measured a little early */
        device_lock();
        busy = measure_all();
        load_thread_runs = busy;
        device_unlock();
    }
    return arg;
}

static void start_telling_locked(void)
{
    pthread_t thread;
    if (load_thread_runs || pthread_create(&thread, NULL, tell_load, NULL) != 0)
        return;                   /* without the thread only the load is not told */
    (void)pthread_detach(thread); /* just made by us */
    load_thread_runs = true;
}

uint32_t kernel_load_percent(CUdevice device)
{
    return runs[device].load_percent;
}

/* ---- work ---- */

int64_t kernel_queue_locked(CUdevice device, int64_t length_us)
{
    struct run *r = &runs[device];
    if (!turns)
        turns = time_slicer_open(device_machine());
    struct sim_runner_id s = seat_on(device);
    int64_t asked_us = time_slicer_add(turns, &s, length_us);
    if (!r->used || (r->load_percent == 0 && !load_thread_runs)) { /* it was idle */
        r->window_us = clock_now().boot_us;
        r->window_done_us = asked_us - length_us;
    }
    r->used = true;
    r->asked_us = asked_us;
    start_telling_locked();
    return asked_us;
}

static void sleep_until(int64_t until_us)
{
    const struct timespec t = { .tv_sec = until_us / CLOCK_SECOND,
                                .tv_nsec = until_us % CLOCK_SECOND * 1000 };
    while (clock_nanosleep(CLOCK_BOOTTIME, TIMER_ABSTIME, &t, NULL) == EINTR)
        ;
}

void subprocess_run(CUdevice device, int64_t asked_us)
{
    for (int64_t look_us = 0; turns && runs[device].used;) {
        device_lock();
        struct sim_runner_id s = seat_on(device);
        (void)time_slicer_progress(turns, &s, asked_us, &look_us); /* when to look says it all */
        device_unlock();
        if (!look_us)
            return;
        sleep_until(look_us);
    }
}

void kernel_queue_leave(void)
{
    for (CUdevice i = 0; turns && i < (CUdevice)device_count(); i++) {
        struct sim_runner_id s = seat_on(i);
        if (runs[i].used)
            time_slicer_leave(turns, &s);
    }
}
