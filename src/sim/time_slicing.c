#include "sim/time_slicing.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/text.h"
#include "sim/process.h"

#define LANES_MAX 256
#define NO_RUNNER SIM_RUNNERS_MAX
/* A timestamp further than this from now means that the file was corrupted. */
#define CLOCK_SKEW_MAX_US (10 * CLOCK_MINUTE)
/* The longest sleep when alone, and when sharing with processes that may get killed. */
#define POLL_ALONE_US CLOCK_SECOND
#define POLL_US (CLOCK_SECOND / 50)

/* ---- pure ---- */

int64_t sim_quantum_us(uint32_t timeslice)
{
    static const int64_t lengths[] = { SIM_QUANTUM_US, SIM_QUANTUM_US / 2, SIM_QUANTUM_US * 2,
                                       SIM_QUANTUM_US * 4 }; /* the real ones are not published */
    return lengths[timeslice < 4 ? timeslice : 0];
}

static int64_t left_of(const struct sim_runner *r)
{
    return r->pid ? r->submitted_us - r->done_us : 0;
}

int64_t sim_runqueue_add(struct sim_runqueue *l, uint32_t runner, int64_t length_us)
{
    l->runners[runner].submitted_us += length_us;
    return l->runners[runner].submitted_us;
}

/* The next runner with work after `from`, which itself comes last. */
static uint32_t next_runner(const struct sim_runqueue *l, uint32_t from)
{
    for (uint32_t i = 1; i <= SIM_RUNNERS_MAX; i++) {
        uint32_t at = (from + i) % SIM_RUNNERS_MAX;
        if (left_of(&l->runners[at]) > 0)
            return at;
    }
    return NO_RUNNER;
}

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

void sim_runqueue_advance(struct sim_runqueue *l, int64_t now_us, int64_t quantum_us)
{
    while (l->at_us < now_us) {
        struct sim_runner *r = &l->runners[l->turn];
        if (left_of(r) <= 0 || l->quantum_left_us <= 0) {
            uint32_t next = next_runner(l, l->turn);
            if (next == NO_RUNNER) {
                l->at_us = now_us;
                return;
            }
            l->turn = next;
            l->quantum_left_us = quantum_us;
            continue;
        }
        int64_t step = least(least(left_of(r), l->quantum_left_us), now_us - l->at_us);
        r->done_us += step;
        l->quantum_left_us -= step;
        l->at_us += step;
        if (left_of(r) == 0)
            l->quantum_left_us = 0; /* further work waits for its next time slice */
    }
}

int64_t sim_runqueue_finish_time(const struct sim_runqueue *l, uint32_t runner, int64_t target_us,
                                 int64_t until_us, int64_t quantum_us)
{
    struct sim_runqueue ahead = *l;
    while (ahead.runners[runner].done_us < target_us && ahead.at_us < until_us)
        sim_runqueue_advance(
            &ahead, least(until_us, ahead.at_us + target_us - ahead.runners[runner].done_us),
            quantum_us);
    return ahead.at_us;
}

/* ---- the file ---- */

struct turns_file {
    int32_t holder; /* atomic: PID of the lock holder; 0: unlocked */
    uint32_t reserved;
    struct sim_runqueue lanes[LANES_MAX];
};

struct time_slicer {
    const struct machine *machine;
    struct turns_file *file;
    bool shared; /* otherwise private memory */
};

int time_slicer_create_file(int dir_fd, const char *dir, struct err *e)
{
    auto_close int fd =
        openat(dir_fd, "turns", O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0 || ftruncate(fd, sizeof(struct turns_file)) < 0 || fchmod(fd, 0666) < 0)
        return err_sys(e, "cannot create %s/turns", dir);
    return 0;
}

struct time_slicer *time_slicer_open(const struct machine *m)
{
    struct time_slicer *t = mem_new(sizeof *t);
    auto_free char *path = text_fmt("%s/turns", machine_dir(m));
    auto_close int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    struct stat st;
    void *map = MAP_FAILED;
    if (fd >= 0 && fstat(fd, &st) == 0 && st.st_size == (off_t)sizeof *t->file)
        map = mmap(NULL, sizeof *t->file, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    t->machine = m;
    t->shared = map != MAP_FAILED;
    t->file = t->shared ? map : mem_new(sizeof *t->file);
    return t;
}

void time_slicer_close(struct time_slicer *t)
{
    if (!t)
        return;
    if (t->shared)
        (void)munmap(t->file, sizeof *t->file); /* our own mapping */
    else
        free(t->file);
    free(t);
}

static void pause_us(long us)
{
    /* an early wakeup is harmless */
    (void)nanosleep(&(struct timespec){ .tv_nsec = us * 1000 }, NULL);
}

/* A spinlock, held for under a microsecond. It is broken if its holder was killed. */
static void lock(struct time_slicer *t)
{
    int32_t me = getpid();
    for (;;) {
        int32_t holder = 0;
        if (__atomic_compare_exchange_n(&t->file->holder, &holder, me, false, __ATOMIC_ACQUIRE,
                                        __ATOMIC_RELAXED))
            return;
        pause_us(20);
        if (holder <= 0 || (kill(holder, 0) < 0 && errno == ESRCH))
            (void)__atomic_compare_exchange_n(&t->file->holder, &holder, 0, false, __ATOMIC_RELAXED,
                                              /* fails if another process was first */
                                              __ATOMIC_RELAXED);
    }
}

static void unlock(struct time_slicer *t)
{
    __atomic_store_n(&t->file->holder, 0, __ATOMIC_RELEASE);
}

static bool is_here(const struct sim_runqueue *l, const struct sim_runner_id *s)
{
    return l->used && l->gpu == s->gpu && l->gi == s->gi && l->ci == s->ci;
}

static struct sim_runqueue *find_runqueue(struct time_slicer *t, const struct sim_runner_id *s,
                                          int64_t now_us)
{
    size_t at = LANES_MAX;
    for (size_t i = 0; i < LANES_MAX; i++) {
        if (is_here(&t->file->lanes[i], s)) {
            at = i;
            break;
        }
        if (at == LANES_MAX && !t->file->lanes[i].used)
            at = i;
    }
    /* Only a corrupted file has no free run queue; reuse the first. */
    struct sim_runqueue *found = &t->file->lanes[at < LANES_MAX ? at : 0];
    if (!is_here(found, s))
        *found = (struct sim_runqueue){
            .gpu = s->gpu, .gi = s->gi, .ci = s->ci, .used = 1, .at_us = now_us
        };
    if (found->turn >= SIM_RUNNERS_MAX || found->at_us > now_us + CLOCK_SKEW_MAX_US ||
        found->at_us < now_us - CLOCK_SKEW_MAX_US)
        found->turn = 0, found->at_us = now_us;
    return found;
}

static void remove_dead(struct sim_runqueue *l)
{
    for (uint32_t i = 0; i < SIM_RUNNERS_MAX; i++) {
        struct sim_runner *r = &l->runners[i];
        uint64_t ticks = 0;
        if (r->pid && (!sim_process_start_time(r->pid, &ticks) || ticks != r->start_ticks))
            *r = (struct sim_runner){ .pid = 0 };
    }
}

static uint32_t find_runner(const struct sim_runqueue *l, const struct sim_runner_id *s)
{
    for (uint32_t i = 0; i < SIM_RUNNERS_MAX; i++)
        if (l->runners[i].pid == s->pid && l->runners[i].start_ticks == s->start_ticks)
            return i;
    return NO_RUNNER;
}

/* Finds or assigns the caller's slot. The last slot is reused if all are taken. */
static uint32_t claim_slot(struct sim_runqueue *l, const struct sim_runner_id *s)
{
    uint32_t at = find_runner(l, s);
    for (uint32_t i = 0; at == NO_RUNNER && i < SIM_RUNNERS_MAX; i++)
        if (!l->runners[i].pid || i == SIM_RUNNERS_MAX - 1) {
            at = i;
            l->runners[i] = (struct sim_runner){ .pid = s->pid, .start_ticks = s->start_ticks };
        }
    return at;
}

static bool is_alone(const struct sim_runqueue *l, uint32_t runner)
{
    return next_runner(l, runner) == runner;
}

int64_t time_slicer_add(struct time_slicer *t, const struct sim_runner_id *s, int64_t length_us)
{
    int64_t now_us = clock_now().boot_us;
    int64_t quantum_us = sim_quantum_us(machine_timeslice(t->machine, s->gpu));
    lock(t);
    struct sim_runqueue *l = find_runqueue(t, s, now_us);
    sim_runqueue_advance(l, now_us, quantum_us);
    int64_t target_us = sim_runqueue_add(l, claim_slot(l, s), length_us);
    unlock(t);
    return target_us;
}

int64_t time_slicer_progress(struct time_slicer *t, const struct sim_runner_id *s,
                             int64_t target_us, int64_t *ret_poll_us)
{
    int64_t now_us = clock_now().boot_us;
    int64_t quantum_us = sim_quantum_us(machine_timeslice(t->machine, s->gpu));
    lock(t);
    struct sim_runqueue *l = find_runqueue(t, s, now_us);
    uint32_t me = find_runner(l, s);
    if (me != NO_RUNNER && !is_alone(l, me))
        remove_dead(l);
    sim_runqueue_advance(l, now_us, quantum_us);
    int64_t done_us = me == NO_RUNNER ? target_us : l->runners[me].done_us;
    int64_t until_us =
        me != NO_RUNNER && is_alone(l, me) ? now_us + POLL_ALONE_US : now_us + POLL_US;
    *ret_poll_us =
        done_us >= target_us ? 0 : sim_runqueue_finish_time(l, me, target_us, until_us, quantum_us);
    unlock(t);
    return done_us;
}

void time_slicer_leave(struct time_slicer *t, const struct sim_runner_id *s)
{
    lock(t);
    struct sim_runqueue *l = find_runqueue(t, s, clock_now().boot_us);
    uint32_t me = find_runner(l, s);
    if (me != NO_RUNNER)
        l->runners[me] = (struct sim_runner){ .pid = 0 };
    uint32_t left = 0;
    for (uint32_t i = 0; i < SIM_RUNNERS_MAX; i++)
        left += l->runners[i].pid != 0;
    l->used = left > 0;
    unlock(t);
}
