/*
 * What a cycle costs, counted in questions to plan/ and in jobs that are tried: the linker hands
 * calls of these functions to the counters here (--wrap).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/sched/blocked_capacity.h"
#include "core/sched/bookings/sched_bookings.h"
#include "core/sched/services/sched_services.h"
#include "lib/assert_range.h"
#include "lib/server.h"

static size_t asked, tried;

enum place_verdict __real_place_request(const struct inventory *inv, const struct request *r,
                                        const struct place_rules *rules,
                                        struct placement *ret_place, struct plan *ret_plan,
                                        struct reason *ret_why);
enum place_verdict __wrap_place_request(const struct inventory *inv, const struct request *r,
                                        const struct place_rules *rules,
                                        struct placement *ret_place, struct plan *ret_plan,
                                        struct reason *ret_why);

enum place_verdict __wrap_place_request(const struct inventory *inv, const struct request *r,
                                        const struct place_rules *rules,
                                        struct placement *ret_place, struct plan *ret_plan,
                                        struct reason *ret_why)
{
    asked++;
    return __real_place_request(inv, r, rules, ret_place, ret_plan, ret_why);
}

struct entry *__real_priority_next(struct sched *s, const struct inventory *inv, struct now now);
struct entry *__wrap_priority_next(struct sched *s, const struct inventory *inv, struct now now);

struct entry *__wrap_priority_next(struct sched *s, const struct inventory *inv, struct now now)
{
    struct entry *e = __real_priority_next(s, inv, now);
    tried += e != NULL;
    return e;
}

/* The start times that are tried, and the comparisons of booked slices that they take. */
static size_t periods, comparisons;

void __real_reserved_capacity_compute(const struct sched *s, const struct inventory *inv,
                                      const struct reservation_window *sp,
                                      struct reserved_capacity *ret);
void __wrap_reserved_capacity_compute(const struct sched *s, const struct inventory *inv,
                                      const struct reservation_window *sp,
                                      struct reserved_capacity *ret);

void __wrap_reserved_capacity_compute(const struct sched *s, const struct inventory *inv,
                                      const struct reservation_window *sp,
                                      struct reserved_capacity *ret)
{
    periods++;
    __real_reserved_capacity_compute(s, inv, sp, ret);
}

bool __real_allocation_conflicts(const struct allocation *a, const struct allocation *b);
bool __wrap_allocation_conflicts(const struct allocation *a, const struct allocation *b);

bool __wrap_allocation_conflicts(const struct allocation *a, const struct allocation *b)
{
    comparisons++;
    return __real_allocation_conflicts(a, b);
}

static struct inventory inv;
static struct sched *queue;
static const struct now now = { .boot_us = CLOCK_DAY, .wall_us = 100 * CLOCK_DAY };

static void submit(uint64_t id, const char *account, struct request r)
{
    struct sched_job job = {
        .id = id, .account = account, .request = r, .limit_us = (int64_t)id * CLOCK_SECOND
    };
    sched_add(queue, &job);
}

/* Both cards are taken whole; three kinds of jobs wait, of a hundred accounts. */
static int make_queue(size_t jobs)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    inv = (struct inventory){ .gpus = NULL };
    queue = sched_new(&policy);
    for (int i = 0; i < 2; i++)
        gpu_hold(inventory_add(&inv, gpu_model_a100_80()), 7, now.boot_us + CLOCK_HOUR);
    for (uint64_t id = 1; id <= jobs; id++) {
        char account[16];
        (void)snprintf(account, sizeof account, "user%u", (unsigned int)(id % 100));
        submit(id, account,
               id % 3 == 0   ? ask_gpus(2)
               : id % 3 == 1 ? ask_gpus(1)
                             : ask_slices("1g.10gb", 1));
    }
    return 0;
}

static void end_queue(void)
{
    inventory_done(&inv);
    sched_free(queue);
}

static size_t questions_of_a_cycle(size_t jobs)
{
    struct sched_decision d;
    (void)make_queue(jobs);
    sched_cycle(queue, now);
    asked = 0;
    assert_int_equal(sched_next(queue, &inv, now, &d), 0);
    size_t first = asked;
    assert_int_equal(sched_next(queue, &inv, now, &d), 0);
    assert_int_equal(asked, first); /* it is known by now */
    end_queue();
    return first;
}

static void what_does_not_fit_is_asked_at_most_twice_however_many_wait(void **state)
{
    (void)state;
    size_t few = questions_of_a_cycle(30);
    assert_int_in_range(few, 3, 6);
    assert_int_equal(questions_of_a_cycle(30000), few);
}

/* 4 to 80 GiB in so many steps: on an A100 they come to seven different things. */
static void submit_sizes(uint64_t steps)
{
    for (uint64_t i = 0; i < steps; i++) {
        struct request r = { .kind = REQUEST_BY_SIZE, .count = 1 };
        r.mem_bytes = 4 * GIB + i * (76 * GIB / steps);
        struct sched_job job = {
            .id = 100 + i, .account = "sizes", .request = r, .limit_us = CLOCK_HOUR
        };
        sched_add(queue, &job);
    }
}

/* What a cycle asks and tries when so many sizes wait, once it has begun before. */
static size_t cost_of_sizes(uint64_t steps)
{
    struct sched_decision d;
    (void)make_queue(30);
    submit_sizes(steps);
    for (int i = 0; i < 2; i++) {
        sched_cycle(queue, now);
        asked = tried = 0;
        assert_int_equal(sched_next(queue, &inv, now, &d), 0);
    }
    end_queue();
    return tried;
}

static void sizes_that_come_to_the_same_are_asked_as_one(void **state)
{
    (void)state;
    (void)cost_of_sizes(3000);
    assert_int_in_range(asked, 6, 16);
}

static void sizes_that_come_to_the_same_are_tried_as_one(void **state)
{
    (void)state;
    size_t few = cost_of_sizes(100);
    assert_int_in_range(few, 1, 8);
    assert_int_equal(cost_of_sizes(3000), few);
}

static void a_job_in_memory_takes_less_than_a_hundred_bytes(void **state)
{
    (void)state;
    (void)make_queue(100000);
    assert_int_in_range(sched_bytes(queue) / 100000, sizeof(uint64_t) * 8, 110);
    end_queue();
}

/* One cycle on four GPUs, with services that each want two slices and RAM from this afternoon on. */
static void cycle_with_schedules(unsigned services, unsigned bookings)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    struct booking list[BOOKINGS_MAX];
    struct sched_decision d;
    policy.node = (struct sched_node){ .mem_bytes = 1024 * GIB, .mem_shares = true };
    inv = (struct inventory){ .now = now };
    queue = sched_new(&policy);
    for (int i = 0; i < 4; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
    for (unsigned i = 0; i < bookings; i++) {
        struct booking_request o = { .request = ask_slices("1g.10gb", 7),
                                     .length_us = CLOCK_HOUR,
                                     .weekly = true };
        o.from_wall_us = now.wall_us + (24 + 2 * i) * CLOCK_HOUR;
        list[i] = booking_from_request(&o, now.wall_us);
        assert_true(sched_place_booking(queue, &inv, (struct booking_list){ list, i }, &list[i],
                                        now, &list[i].place));
        list[i].id = i + 1;
    }
    for (unsigned i = 0; i < services; i++) {
        struct sched_job job = { .account = "lab",
                                 .request = ask_slices("1g.10gb", 1),
                                 .mem_bytes = GIB };
        (void)snprintf(job.service, sizeof job.service, "s%u", i);
        assert_true(sched_reserve_replicas(queue, &job, &(struct replica_hints){ .lead_us = 0 }, 2,
                                           now.boot_us + CLOCK_HOUR));
    }
    sched_set_bookings(queue, list, bookings, now);
    sched_cycle(queue, now);
    periods = comparisons = 0;
    assert_int_equal(sched_next(queue, &inv, now, &d), 0);
    for (unsigned i = 0; i < bookings; i++)
        booking_done(&list[i]);
    end_queue();
}

static void a_service_without_room_costs_one_try_however_many_bookings_there_are(void **state)
{
    (void)state;
    for (unsigned bookings = 4; bookings <= BOOKINGS_MAX; bookings *= 4) {
        cycle_with_schedules(30, bookings);
        size_t few_periods = periods, few_comparisons = comparisons;
        cycle_with_schedules(130, bookings);
        assert_int_equal(periods - few_periods, 100);
        assert_int_in_range(comparisons - few_comparisons, 0, 100 * bookings * 7 * 7);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_does_not_fit_is_asked_at_most_twice_however_many_wait),
        cmocka_unit_test(sizes_that_come_to_the_same_are_asked_as_one),
        cmocka_unit_test(sizes_that_come_to_the_same_are_tried_as_one),
        cmocka_unit_test(a_job_in_memory_takes_less_than_a_hundred_bytes),
        cmocka_unit_test(a_service_without_room_costs_one_try_however_many_bookings_there_are),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
