#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/job/pause/pause_rules.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

/* ---- who can leave ---- */

static struct pause_subject able_job(const struct placement *place)
{
    return (struct pause_subject){
        .place = place, .tasks = 1, .driver_version = "580.95.05", .proven = true
    };
}

static enum pause_obstacle obstacle_on(enum allocation_kind kind, size_t count)
{
    struct placement_item items[2] = { { .kind = kind }, { .kind = kind } };
    struct placement place = { .items = items, .count = count };
    struct pause_subject job = able_job(&place);
    return pause_find_obstacle(&job);
}

static void only_a_job_with_one_gpu_or_share_can_leave(void **)
{
    assert_int_equal(obstacle_on(ALLOCATION_GPU, 1), PAUSE_POSSIBLE);
    assert_int_equal(obstacle_on(ALLOCATION_SHARE, 1), PAUSE_POSSIBLE);
    assert_int_equal(obstacle_on(ALLOCATION_GPU, 0), PAUSE_NO_GPU);
    assert_int_equal(obstacle_on(ALLOCATION_GPU, 2), PAUSE_SEVERAL);
    assert_int_equal(obstacle_on(ALLOCATION_SLICE, 1), PAUSE_SLICE);
}

/* Each fact is added to the earlier ones. */
static void the_most_lasting_obstacle_is_named(void **)
{
    struct placement_item item = { .kind = ALLOCATION_GPU };
    struct placement place = { .items = &item, .count = 1 };
    struct pause_subject job = able_job(&place);
    job.maintenance = true;
    assert_int_equal(pause_find_obstacle(&job), PAUSE_MAINTENANCE);
    job.proven = false;
    assert_int_equal(pause_find_obstacle(&job), PAUSE_UNPROVEN);
    job.barred = true;
    assert_int_equal(pause_find_obstacle(&job), PAUSE_BARRED);
    job.old_supervisor = true;
    assert_int_equal(pause_find_obstacle(&job), PAUSE_SUPERVISOR);
    job.driver_version = "575.57.08";
    assert_int_equal(pause_find_obstacle(&job), PAUSE_DRIVER);
    job.container = true;
    assert_int_equal(pause_find_obstacle(&job), PAUSE_CONTAINER);
    job.mps = true;
    assert_int_equal(pause_find_obstacle(&job), PAUSE_MPS);
    job.tasks = 2;
    assert_int_equal(pause_find_obstacle(&job), PAUSE_SEVERAL);
    job.own_job = true;
    assert_int_equal(pause_find_obstacle(&job), PAUSE_OWN_JOB);
}

static void drivers_are_compared_by_number(void **)
{
    assert_true(pause_driver_suffices("580.65.06"));
    assert_true(pause_driver_suffices("1000.1"));
    assert_false(pause_driver_suffices("579.999"));
    assert_false(pause_driver_suffices("96.43"));
    assert_false(pause_driver_suffices(""));
}

static void stored_names_of_obstacles_differ(void **)
{
    for (enum pause_obstacle a = PAUSE_POSSIBLE; a <= PAUSE_REFUSED; a++)
        for (enum pause_obstacle b = PAUSE_POSSIBLE; b < a; b++)
            assert_string_not_equal(pause_obstacle_name(a), pause_obstacle_name(b));
}

/* ---- the steps ---- */

static void a_whole_cycle(void **)
{
    struct pause_facts f = { .answered = true };
    assert_int_equal(pause_next_step(&f), PAUSE_STEP_NONE);
    f.wants_off = f.has_news = true;
    assert_int_equal(pause_next_step(&f), PAUSE_STEP_TELL);
    f.has_news = false;
    assert_int_equal(pause_next_step(&f), PAUSE_STEP_ASK_OUT);
    f.asked_out = true;
    assert_int_equal(pause_next_step(&f), PAUSE_STEP_REFUSED);
    f.out = true;
    assert_int_equal(pause_next_step(&f), PAUSE_STEP_RELEASE);
    f.released = f.away = true;
    f.wants_off = false;
    assert_int_equal(pause_next_step(&f), PAUSE_STEP_NONE);
    f.released = false;
    assert_int_equal(pause_next_step(&f), PAUSE_STEP_ASK_BACK);
    f.asked_out = f.out = false;
    assert_int_equal(pause_next_step(&f), PAUSE_STEP_FINISH);
}

static void a_restored_database_catches_up(void **)
{
    struct pause_facts missed_return = { .answered = true, .released = true, .away = true };
    struct pause_facts missed_cycle = { .answered = true, .has_new_time = true };
    assert_int_equal(pause_next_step(&missed_return), PAUSE_STEP_RECLAIM);
    assert_int_equal(pause_next_step(&missed_cycle), PAUSE_STEP_FINISH);
}

static void no_combination_of_facts_leads_to_an_unsafe_step(void **)
{
    for (unsigned n = 0; n < 1u << 9; n++) {
        struct pause_facts f = { n & 1,  n & 2,  n & 4,   n & 8,  n & 16,
                                 n & 32, n & 64, n & 128, n & 256 };
        enum pause_step step = pause_next_step(&f);
        assert_int_equal(step == PAUSE_STEP_FAIL, f.failed);
        if (!f.failed && !f.answered)
            assert_int_equal(step, PAUSE_STEP_NONE);
        if (step == PAUSE_STEP_ASK_BACK || step == PAUSE_STEP_RELEASE)
            assert_true(f.out && !f.released);
        if (step == PAUSE_STEP_ASK_OUT || step == PAUSE_STEP_FINISH)
            assert_false(f.out || f.released);
    }
}

/* ---- room and time ---- */

static void an_empty_gpu_needs_no_margin(void **)
{
    struct pause_room room = { .free_bytes = 20 * GIB, .is_empty = true };
    assert_true(pause_has_room(&room, 20 * GIB));
    assert_false(pause_has_room(&room, 20 * GIB + 1));
}

static void beside_a_process_the_margin_grows_with_the_size(void **)
{
    struct pause_room room = { .free_bytes = 50 * GIB };
    assert_false(pause_has_room(&room, 50 * GIB));
    assert_int_equal(pause_needed_bytes(&room, 50 * MIB), (50 + 256 + 1) * MIB);
    assert_int_equal(pause_needed_bytes(&room, 50 * GIB), 51 * GIB + 256 * MIB);
}

static void memory_promised_to_others_is_no_room(void **)
{
    struct pause_room room = { .free_bytes = 20 * GIB,
                               .promised_bytes = 8 * GIB,
                               .is_empty = true };
    assert_true(pause_has_room(&room, 12 * GIB));
    assert_false(pause_has_room(&room, 12 * GIB + 1));
}

static void a_job_without_gpu_memory_returns_to_a_full_gpu(void **)
{
    assert_true(pause_has_room(&(struct pause_room){ .promised_bytes = GIB }, 0));
}

/* An H200 took 0.77 s a GiB out, and 0.33 s back. */
static void times_count_the_size(void **)
{
    assert_in_range(pause_return_us(100 * GIB), 30 * CLOCK_SECOND, 36 * CLOCK_SECOND);
    assert_true(pause_copy_limit_us(100 * GIB) > 4 * 77 * CLOCK_SECOND);
    assert_true(pause_copy_limit_us(0) > 10 * CLOCK_SECOND); /* the lock's own limit */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_job_with_one_gpu_or_share_can_leave),
        cmocka_unit_test(the_most_lasting_obstacle_is_named),
        cmocka_unit_test(drivers_are_compared_by_number),
        cmocka_unit_test(stored_names_of_obstacles_differ),
        cmocka_unit_test(a_whole_cycle),
        cmocka_unit_test(a_restored_database_catches_up),
        cmocka_unit_test(no_combination_of_facts_leads_to_an_unsafe_step),
        cmocka_unit_test(an_empty_gpu_needs_no_margin),
        cmocka_unit_test(beside_a_process_the_margin_grows_with_the_size),
        cmocka_unit_test(memory_promised_to_others_is_no_room),
        cmocka_unit_test(a_job_without_gpu_memory_returns_to_a_full_gpu),
        cmocka_unit_test(times_count_the_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
