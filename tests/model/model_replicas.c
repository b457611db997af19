/*
 * Random jobs, replicas and schedules on servers of two to six GPUs. Replicas stay within their
 * GPUs, a job that needs one whole GPU always gets a start time, the first in line keeps it, and scheduled
 * replicas start on time.
 */
#include "lib/assert_range.h"
#include "lib/queued_server.h"

#include <string.h>

#include "core/sched/services/sched_services.h"
#include "lib/random.h"

#define RUNS 60
#define STEPS 150
#define SERVICES 3
#define STEP_US (10 * CLOCK_MINUTE)

static struct record {
    enum { GONE = 0, WAITS, RUNS_NOW } state;
    int service; /* -1: an ordinary job */
    bool whole;
    int64_t ends_us, promised_us; /* 0: none */
} jobs[QUEUED_MOST];
static uint64_t last_id;
static struct request requests[SERVICES];
static const struct replica_hints no_hints = { .lead_us = 0 };

static struct request any_request(struct dice *d)
{
    static const char *const profiles[] = { "1g.10gb", "2g.20gb", "3g.40gb" };
    uint64_t kind = dice_below(d, 4);
    return kind == 3 ? ask_gpus(1) : ask_slices(profiles[kind], 1);
}

static struct sched_job job_of(int service, struct request r)
{
    struct sched_job j = { .uid = 1000, .account = "lab", .request = r };
    if (service >= 0)
        j.service[0] = (char)('a' + service);
    return j;
}

static void submit(int service, struct request r, int64_t limit_us)
{
    struct sched_job j = job_of(service, r);
    j.id = ++last_id;
    j.replica = (uint32_t)j.id;
    j.limit_us = limits[j.id] = limit_us;
    jobs[j.id] = (struct record){ WAITS, service, .whole = service < 0 && r.kind == REQUEST_GPUS };
    sched_add(queue, &j);
}

static void submit_job(struct dice *d)
{
    struct request r = any_request(d);
    submit(-1, r, (int64_t)(1 + dice_below(d, 12)) * STEP_US);
}

static void stop_job(uint64_t id)
{
    if (jobs[id].state == RUNS_NOW)
        end(id);
    else
        sched_remove(queue, id);
    jobs[id].state = GONE;
}

static void advance(void)
{
    pass(STEP_US);
    for (uint64_t id = 1; id <= last_id; id++)
        if (jobs[id].state == RUNS_NOW && jobs[id].ends_us && jobs[id].ends_us <= now.boot_us)
            stop_job(id);
}

static void schedule(void)
{
    cycle();
    for (size_t i = 0; i < start_count; i++) {
        uint64_t id = started[i];
        jobs[id].state = RUNS_NOW;
        jobs[id].ends_us = limits[id] ? now.boot_us + limits[id] : 0;
    }
    start_count = 0;
}

static uint32_t gpus_with_replicas(void)
{
    uint32_t n = 0;
    for (size_t i = 0; i < inv.gpu_count; i++) {
        bool has = false;
        const struct inventory_allocation *p;
        for (size_t k = 0; (p = inventory_allocation(&inv.gpus[i], k)); k++)
            has |= p->holder.kind == HOLDER_JOB && jobs[p->holder.job_id].service >= 0;
        n += has;
    }
    return n;
}

static void begin_run(struct dice *d, size_t gpus, uint32_t service_gpus)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.mode_hold_us = 0;
    policy.reservations = SCHED_RESERVATIONS_MAX;
    policy.service_gpus = service_gpus;
    begin_server(&policy);
    for (size_t i = 0; i < gpus; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
    for (int i = 0; i < SERVICES; i++)
        requests[i] = any_request(d);
    last_id = 0;
}

/* Returns the number of whole-GPU jobs that wait. */
static size_t check_promises(void)
{
    struct sched_reservation r;
    size_t waiting = 0, promised = 0;
    for (size_t i = 0; sched_reservation(queue, i, &r); i++) {
        struct record *j = &jobs[r.job_id];
        if (!j->whole)
            continue;
        assert_true(r.when_us != INT64_MAX && r.when_us > now.boot_us);
        assert_true(i > 0 || !j->promised_us || r.when_us <= j->promised_us);
        j->promised_us = i == 0 ? r.when_us : 0; /* later ones yield when the first moves up */
        promised++;
    }
    for (uint64_t id = 1; id <= last_id; id++)
        waiting += jobs[id].whole && jobs[id].state == WAITS;
    assert_int_equal(promised, waiting);
    return waiting;
}

static void change_services(struct dice *d)
{
    int service = (int)dice_below(d, SERVICES);
    uint64_t id = 1 + dice_below(d, last_id + 1), what = dice_below(d, 8);
    struct sched_job scheduled = job_of(service, requests[service]);
    if (what < 3 && sched_pending(queue) < 30)
        submit(service, requests[service], 0);
    else if (what == 3)
        (void)sched_reserve_replicas(queue, &scheduled, &no_hints, (uint32_t)dice_below(d, 5),
                                     now.boot_us + 9 * STEP_US);
    else if (id <= last_id && jobs[id].service >= 0 && jobs[id].state != GONE)
        stop_job(id);
}

static void replicas_leave_a_gpu_that_can_be_promised(void **state)
{
    struct dice d = dice_new(1);
    size_t waits = 0, at_limit = 0;
    for (int run = 0; run < dice_cases(RUNS); run++) {
        uint32_t gpus = 2 + (uint32_t)dice_below(&d, 5), limit = (uint32_t)dice_below(&d, gpus);
        begin_run(&d, gpus, limit);
        for (int step = 0; step < STEPS; step++) {
            advance();
            change_services(&d);
            if (sched_pending(queue) < 40 && dice_below(&d, 2))
                submit_job(&d);
            schedule();
            assert_int_in_range(gpus_with_replicas(), 0, limit ? limit : gpus - 1);
            at_limit += gpus_with_replicas() == limit;
            waits += check_promises();
        }
        (void)end_server(state);
    }
    assert_true(waits > RUNS && at_limit > RUNS);
}

/* The schedule is known further ahead than any job or reservation reaches when it is made. */
static void scheduled_replicas_start_on_time_on_a_busy_server(void **state)
{
    struct dice d = dice_new(1);
    for (int run = 0; run < dice_cases(RUNS); run++) {
        uint32_t gpus = 2 + (uint32_t)dice_below(&d, 5), limit = (gpus + 1) / 2;
        begin_run(&d, gpus, 0);
        uint32_t per_gpu = requests[0].kind == REQUEST_GPUS ? 1 : 2;
        uint32_t replicas = 1 + (uint32_t)dice_below(&d, (uint64_t)limit * per_gpu);
        struct sched_job scheduled = job_of(0, requests[0]);
        for (uint32_t i = 0; i < gpus; i++)
            submit_job(&d);
        schedule();
        (void)sched_reserve_replicas(queue, &scheduled, &no_hints, replicas,
                                     now.boot_us + 40 * STEP_US);
        for (int step = 0; step < 40; step++) {
            submit_job(&d);
            submit_job(&d);
            schedule();
            advance();
        }
        for (uint32_t i = 0; i < replicas; i++)
            submit(0, requests[0], 0);
        schedule();
        assert_int_equal(sched_running_replicas(queue), replicas);
        (void)end_server(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replicas_leave_a_gpu_that_can_be_promised),
        cmocka_unit_test(scheduled_replicas_start_on_time_on_a_busy_server),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
