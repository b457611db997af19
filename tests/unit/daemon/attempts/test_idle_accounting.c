#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/attempts/attempts.h"
#include "daemon/gpus/internal.h"
#include "daemon/jobs/internal.h"

#define GPU "GPU-00000000-0000-0000-0000-000000000000"

/* A job on half a GPU, sampled until second 100, after which divvyd restarted. */
struct world {
    struct daemon d;
    struct gpu_record gpu;
    struct gpus gpus;
    struct gpu_record *list[1];
    struct jobs jobs;
    struct placement_item item;
    struct attempt attempt;
    struct job job, *active[1];
    struct gpu_process process;
    uint64_t owner;
    struct idle_allocation idle;
};

static void begin(struct world *w)
{
    memset(w, 0, sizeof *w);
    memcpy(w->gpu.row.uuid, GPU, sizeof GPU);
    w->gpu.present = true;
    w->gpu.last.known = KNOWN_PROCESSES;
    w->gpu.owners = &w->owner;
    w->gpu.last.processes = &w->process;
    w->list[0] = &w->gpu;
    w->item = (struct placement_item){ .gpu_uuid = GPU, .gi = 3, .compute_ppm = 428571 };
    w->item.mem_ppm = 500000;
    w->attempt = (struct attempt){ .number = 1, .started_boot_us = 10 * CLOCK_SECOND };
    w->attempt.place = (struct placement){ .items = &w->item, .count = 1 };
    w->attempt.idle.allocations = &w->idle;
    w->attempt.samples = (struct attempt_samples){ .sampled_boot_us = 100 * CLOCK_SECOND,
                                                   .seen_gpu_us = 40e6,
                                                   .idle_gpu_us = 15e6 };
    w->job = (struct job){ .daemon = &w->d, .id = 7, .state = JOB_RUNNING };
    w->job.attempt = &w->attempt;
    w->active[0] = &w->job;
    w->gpus = (struct gpus){ .list = w->list, .count = 1 };
    w->jobs = (struct jobs){ .active = w->active, .active_count = 1 };
    w->d.gpus = &w->gpus;
    w->d.jobs = &w->jobs;
}

static void look(struct world *w, int64_t second)
{
    idle_accounting_update(&w->d, (struct now){ .boot_us = second * CLOCK_SECOND });
}

static void accounting_resumes_from_the_saved_samples(void **state)
{
    (void)state;
    struct world w;
    const struct attempt_samples *s = &w.attempt.samples;
    begin(&w);
    look(&w, 108);
    assert_true(s->seen_gpu_us == 44e6);
    assert_true(s->idle_gpu_us == 19e6);
    w.gpu.last.process_count = 1;
    w.process.gi = 3;
    w.owner = 7;
    look(&w, 110);
    assert_true(s->seen_gpu_us == 45e6);
    assert_true(s->idle_gpu_us == 19e6);
    assert_int_equal(s->sampled_boot_us, 110 * CLOCK_SECOND);
}

static void unobserved_time_is_not_counted(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    look(&w, 1000);
    assert_true(w.attempt.samples.seen_gpu_us == 40e6);
    look(&w, 1002);
    assert_true(w.attempt.samples.seen_gpu_us == 41e6);
}

static void time_without_a_process_list_is_not_counted_as_idle(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    w.gpu.last.known = 0;
    look(&w, 108);
    assert_true(w.attempt.samples.seen_gpu_us == 40e6);
    assert_true(w.attempt.samples.idle_gpu_us == 15e6);
}

static void a_pause_counts_if_its_process_ends_within_the_first_minute(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    w.gpu.last.known |= KNOWN_LOAD;
    w.gpu.last.process_count = 1;
    w.process.gi = 3;
    w.owner = 7;
    look(&w, 120);
    look(&w, 140);
    assert_true(w.attempt.samples.idle_gpu_us == 15e6);
    w.gpu.last.process_count = 0;
    look(&w, 160);
    look(&w, 180);
    assert_true(w.attempt.samples.idle_gpu_us == 15e6 + 80e6 / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(accounting_resumes_from_the_saved_samples),
        cmocka_unit_test(unobserved_time_is_not_counted),
        cmocka_unit_test(time_without_a_process_list_is_not_counted_as_idle),
        cmocka_unit_test(a_pause_counts_if_its_process_ends_within_the_first_minute),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
