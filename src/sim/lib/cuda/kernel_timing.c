/* Kernel completion times and load, with time-slicing between the processes on a device. */
#include <errno.h>
#include <pthread.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "sim/lib/cuda/cuda.h"
#include "sim/time_slicing.h"

#define LOAD_WINDOW_US CLOCK_SECOND /* NVML's load is an average, too */
#define LOAD_STEP_MS 100

/* This process's work on one device. */
struct run {
    bool used;
    int64_t asked_us;                  /* total queued */
    int64_t window_us, window_done_us; /* the window's start, and the work completed by then */
    uint32_t load_percent;             /* as last computed */
};

static struct run runs[VISIBLE_MAX]; /* by device */
static struct time_slicer *slicer;
static bool load_thread_runs;

static struct sim_runner_id runner_id(CUdevice device)
{
    static pid_t pid; /* detects a fork */
    static uint64_t start_ticks;
    const struct visible_device *p = &device_at(device)->place;
    if (pid != getpid()) {
        pid = getpid();
        (void)sim_process_start_time(pid,
                                     /* without /proc, no other process is visible either */
                                     &start_ticks);
    }
    return (struct sim_runner_id){
        .gpu = p->ordinal, .gi = p->gi, .ci = p->ci, .pid = pid, .start_ticks = start_ticks
    };
}

/* ---- load ---- */

static bool measure(CUdevice device, int64_t now_us)
{
    struct run *r = &runs[device];
    struct sim_runner_id s = runner_id(device);
    int64_t poll_us;
    int64_t elapsed_us = now_us - r->window_us;
    int64_t done_us = time_slicer_progress(slicer, &s, r->asked_us, &poll_us);
    if (elapsed_us > 0) {
        int64_t percent = (done_us - r->window_done_us) * 100 / elapsed_us;
        r->load_percent = (uint32_t)(percent > 100 ? 100 : percent < 0 ? 0 : percent);
    }
    if (elapsed_us >= LOAD_WINDOW_US) { /* keep half the window: a decaying average */
        r->window_us += elapsed_us / 2;
        r->window_done_us += (done_us - r->window_done_us) / 2;
    }
    return r->load_percent > 0 || poll_us;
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
        (void)context_register_locked(); /* the next CUDA call reports any error */
    return busy;
}

/* A thread that publishes the load; it exits when the process is idle. */
static void *report_load(void *arg)
{
    const struct timespec step = { .tv_nsec = LOAD_STEP_MS * 1000000L };
    bool busy = true;
    while (busy) {
        (void)nanosleep(&step, NULL); /* an early wakeup is harmless */
        device_lock();
        busy = measure_all();
        load_thread_runs = busy;
        device_unlock();
    }
    return arg;
}

static void start_load_thread_locked(void)
{
    pthread_t thread;
    if (load_thread_runs || pthread_create(&thread, NULL, report_load, NULL) != 0)
        return;                   /* without the thread, only load reporting is lost */
    (void)pthread_detach(thread); /* cannot fail on a new thread */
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
    if (!slicer)
        slicer = time_slicer_open(device_machine());
    struct sim_runner_id s = runner_id(device);
    int64_t asked_us = time_slicer_add(slicer, &s, length_us);
    if (!r->used || (r->load_percent == 0 && !load_thread_runs)) { /* it was idle */
        r->window_us = clock_now().boot_us;
        r->window_done_us = asked_us - length_us;
    }
    r->used = true;
    r->asked_us = asked_us;
    start_load_thread_locked();
    return asked_us;
}

static void sleep_until(int64_t until_us)
{
    const struct timespec t = { .tv_sec = until_us / CLOCK_SECOND,
                                .tv_nsec = until_us % CLOCK_SECOND * 1000 };
    while (clock_nanosleep(CLOCK_BOOTTIME, TIMER_ABSTIME, &t, NULL) == EINTR)
        ;
}

void kernel_wait(CUdevice device, int64_t asked_us)
{
    for (int64_t poll_us = 0; slicer && runs[device].used;) {
        device_lock();
        struct sim_runner_id s = runner_id(device);
        (void)time_slicer_progress(slicer, &s, asked_us, &poll_us); /* only poll_us is needed */
        device_unlock();
        if (!poll_us)
            return;
        sleep_until(poll_us);
    }
}

void kernel_queue_leave(void)
{
    for (CUdevice i = 0; slicer && i < (CUdevice)device_count(); i++) {
        struct sim_runner_id s = runner_id(i);
        if (runs[i].used)
            time_slicer_leave(slicer, &s);
    }
}
