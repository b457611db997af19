/*
 * Jobs for slices wait for a full server, which then becomes free except for some busy slices. A
 * search of all arrangements, which shares no code with the scheduler, says which of them fit.
 */
#include "lib/queued_server.h"

#include "base/macros.h"
#include "lib/random.h"

#define GPUS_MAX 8
#define JOBS_MAX 57
#define LEAVING 500u /* the holder of the slices that become free */
#define STAYING 501u
#define OPENS_US (10 * CLOCK_MINUTE)

struct load {
    uint32_t units, slices, jpegs;
};

struct scene {
    struct load busy[GPUS_MAX]; /* what stays */
    const char *profiles[JOBS_MAX + 1];
    int64_t promised_us[JOBS_MAX + 1]; /* by job ID, like `profiles`; 0: no reserved start */
    size_t count;
};

static struct dice dice;
static bool with_media; /* also profiles with the media engines, of which a GPU has one slice */

static bool load_add(struct load *l, const struct gpu_model *m, const struct profile *p,
                     uint32_t start)
{
    uint32_t units = ((1u << p->units) - 1) << start;
    if ((l->units & units) || l->slices + p->slices > m->slices || l->jpegs + p->jpegs > m->jpegs)
        return false;
    *l = (struct load){ l->units | units, l->slices + p->slices, l->jpegs + p->jpegs };
    return true;
}

/* Jobs with one profile take ascending positions; `from` is the first that is left. */
/* NOLINTNEXTLINE(misc-no-recursion): one level for each job */
static bool arrange(struct load *loads, const char *const *profiles, size_t count, size_t from)
{
    for (size_t at = from; count && at < inv.gpu_count * 8; at++) {
        const struct gpu_model *m = &inv.gpus[at / 8].gpu.gpu_model;
        const struct profile *p = gpu_model_profile_by_name(m, profiles[0]);
        struct load before = loads[at / 8];
        if (!p || at % 8 >= p->start_count || !load_add(&loads[at / 8], m, p, p->starts[at % 8]))
            continue;
        bool repeats = count > 1 && strcmp(profiles[0], profiles[1]) == 0;
        bool found = arrange(loads, profiles + 1, count - 1, repeats ? at + 1 : 0);
        loads[at / 8] = before;
        if (found)
            return true;
    }
    return count == 0;
}

static int descending(const void *a, const void *b)
{
    return strcmp(*(const char *const *)b, *(const char *const *)a);
}

static bool first_jobs_fit(struct scene *s, size_t count)
{
    const char *sorted[JOBS_MAX];
    memcpy(sorted, s->profiles + 1, count * sizeof *sorted);
    qsort(sorted, count, sizeof *sorted, descending);
    return arrange(s->busy, sorted, count, 0);
}

/* The last profile of a model is the whole GPU. */
static const struct profile *roll_profile(const struct gpu_model *m)
{
    const struct profile *p;
    do
        p = &m->profiles[dice_below(&dice, m->profile_count - 1)];
    while (p->jpegs && !with_media);
    return p;
}

/* Returns a random slice that fits beside `l` and adds it, or NULL once there is none. */
static const struct profile *roll_slice(const struct gpu_model *m, struct load *l,
                                        uint32_t *ret_start)
{
    for (int tries = 0; tries < 500; tries++) {
        const struct profile *p = roll_profile(m);
        *ret_start = p->starts[dice_below(&dice, p->start_count)];
        if (load_add(l, m, p, *ret_start))
            return p;
    }
    return NULL;
}

static struct holder holder_of(uint64_t id)
{
    int64_t for_us = id == LEAVING ? OPENS_US : 30 * CLOCK_DAY;
    return (
        struct holder){ .kind = HOLDER_LEASE, .job_id = id, .until_boot_us = now.boot_us + for_us };
}

/* The GPU will be empty, or have idle slices, or idle and busy ones. */
static void add_full_gpu(struct scene *s, struct gpu_model model)
{
    struct inventory_gpu *c = inventory_add(&inv, model);
    const struct gpu_model *m = &c->gpu.gpu_model;
    uint64_t state = dice_below(&dice, 3);
    struct load all = { 0 };
    uint32_t start;
    if (state == 0)
        c->holder = holder_of(LEAVING);
    for (const struct profile *p; state && (p = roll_slice(m, &all, &start));) {
        bool stays = state == 2 && dice_below(&dice, 3) == 0;
        gpu_cut(c, p->name, start, LEAVING)->holder = holder_of(stays ? STAYING : LEAVING);
        if (stays)
            assert_true(load_add(&s->busy[inv.gpu_count - 1], m, p, start));
    }
}

static void begin(struct scene *s, size_t gpus, uint32_t reservations)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.reservations = reservations;
    (void)end_server(NULL);
    begin_server(&policy);
    *s = (struct scene){ .count = 0 };
    with_media = gpus <= 2; /* on more GPUs, the bounded search misses some of their arrangements */
    for (size_t i = 0; i < gpus; i++)
        add_full_gpu(s, dice_below(&dice, 5) ? gpu_model_a100_80() : gpu_model_a30());
}

/* Jobs that fill the room, in a random order. */
static void roll_jobs_that_fit(struct scene *s)
{
    for (size_t i = 0; i < inv.gpu_count; i++) {
        struct load l = s->busy[i];
        uint32_t start;
        for (const struct profile *p; (p = roll_slice(&inv.gpus[i].gpu.gpu_model, &l, &start));) {
            size_t at = 1 + dice_below(&dice, ++s->count);
            s->profiles[s->count] = s->profiles[at];
            s->profiles[at] = p->name;
        }
    }
}

static void note_promises(struct scene *s, uint64_t last_id)
{
    for (uint64_t id = 1; id <= last_id; id++) {
        struct sched_explanation x;
        sched_explain(queue, &inv, id, now, &x);
        if (x.why == WHY_RESERVED)
            s->promised_us[id] = x.expected_boot_us;
    }
}

/* Each job arrives in a cycle of its own, so a reservation is made before the next job is known. */
static void submit_all(struct scene *s, size_t users)
{
    static const char *const names[] = { "alice", "bob", "carol" };
    for (uint64_t id = 1; id <= s->count; id++) {
        size_t user = dice_below(&dice, users);
        struct sched_job job = { .id = id,
                                 .uid = (uid_t)(1001 + user),
                                 .user = names[user],
                                 .account = "lab",
                                 .request = ask_slices(s->profiles[id], 1) };
        limits[id] = job.limit_us = (int64_t)(1 + dice_below(&dice, 4)) * CLOCK_HOUR;
        sched_add(queue, &job);
        cycle();
    }
    assert_int_equal(start_count, 0);
    note_promises(s, s->count);
}

static void open_server(void)
{
    pass(OPENS_US);
    server_end(&inv, LEAVING, now);
    cycle();
}

static bool has_started(uint64_t id)
{
    for (size_t i = 0; i < start_count; i++)
        if (started[i] == id)
            return true;
    return false;
}

static void assert_first_jobs_run(const struct scene *s, size_t count, int round)
{
    AUTO(text) struct text order = TEXT_INIT;
    for (uint64_t id = 1; id <= s->count; id++)
        text_addf(&order, " %s%s", s->profiles[id], has_started(id) ? "" : " (waits)");
    for (uint64_t id = 1; id <= count; id++)
        if (!has_started(id))
            fail_msg("round %d: the first %zu jobs fit on %zu GPUs:%s", round, count, inv.gpu_count,
                     order.buf);
}

static void check_jobs_that_fit(int rounds, size_t least_gpus, size_t most_gpus)
{
    for (int round = 0; round < dice_cases(rounds); round++) {
        struct scene s;
        size_t gpus = least_gpus + dice_below(&dice, most_gpus - least_gpus + 1);
        begin(&s, gpus, dice_bool(&dice) ? 1 : 3);
        roll_jobs_that_fit(&s);
        submit_all(&s, 1 + dice_below(&dice, 3));
        open_server();
        assert_first_jobs_run(&s, s.count, round);
    }
}

static void test_jobs_that_fit_one_or_two_gpus_start_together(void **state)
{
    (void)state;
    check_jobs_that_fit(3000, 1, 2);
}

static void test_jobs_that_fit_a_large_server_start_together(void **state)
{
    (void)state;
    check_jobs_that_fit(100, 3, GPUS_MAX);
}

static void roll_any_jobs(struct scene *s)
{
    for (size_t count = 2 + dice_below(&dice, 5 * inv.gpu_count); s->count < count;)
        s->profiles[++s->count] =
            roll_profile(&inv.gpus[dice_below(&dice, inv.gpu_count)].gpu.gpu_model)->name;
}

/* No later job takes the room of an earlier one, and they start in the order of the queue. */
static void test_the_first_jobs_that_fit_start_in_order(void **state)
{
    (void)state;
    for (int round = 0; round < dice_cases(1500); round++) {
        struct scene s;
        size_t fit = 0;
        begin(&s, 1 + dice_below(&dice, 2), 1);
        roll_any_jobs(&s);
        while (fit < s.count && first_jobs_fit(&s, fit + 1))
            fit++;
        submit_all(&s, 1);
        open_server();
        assert_first_jobs_run(&s, fit, round);
        for (size_t i = 0; i < fit; i++)
            assert_int_equal(started[i], i + 1);
    }
}

static void test_no_reserved_start_becomes_later(void **state)
{
    (void)state;
    for (int round = 0; round < dice_cases(1000); round++) {
        struct scene s;
        int64_t ends_us[JOBS_MAX + 1] = { 0 };
        begin(&s, 1 + dice_below(&dice, 2), 2 + (uint32_t)dice_below(&dice, 5));
        roll_any_jobs(&s);
        submit_all(&s, 1);
        open_server();
        for (int hour = 0; hour < 12; hour++) {
            for (uint64_t id = 1; id <= s.count; id++) {
                if (!ends_us[id] && has_started(id))
                    ends_us[id] = now.boot_us + limits[id];
                if (!ends_us[id] && s.promised_us[id] && s.promised_us[id] <= now.boot_us)
                    fail_msg("round %d: job %d has missed its reserved start", round, (int)id);
            }
            pass(CLOCK_HOUR);
            for (uint64_t id = 1; id <= s.count; id++)
                if (ends_us[id] == now.boot_us)
                    end(id);
            cycle();
        }
    }
}

static void add_job(uint64_t id, const char *user, const char *profile, const char *service)
{
    struct sched_job job = { .id = id,
                             .uid = (uid_t)user[0],
                             .user = user,
                             .account = "lab",
                             .request = ask_slices(profile, 1),
                             .replica = service[0] ? 1 : 0 };
    text_fit(job.service, sizeof job.service, service);
    limits[id] = 0;
    sched_add(queue, &job);
}

static void begin_idle(size_t gpus)
{
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    policy.order.share = 0; /* first come, first served */
    begin_server(&policy);
    for (size_t i = 0; i < gpus; i++)
        (void)inventory_add(&inv, gpu_model_a100_80());
}

/* Services may use only one of the two GPUs. */
static void test_replicas_that_fit_one_gpu_start_together(void **state)
{
    (void)state;
    begin_idle(2);
    add_job(1, "alice", "2g.20gb", "chat");
    add_job(2, "alice", "2g.20gb", "code");
    add_job(3, "alice", "3g.40gb", "speech");
    cycle();
    assert_starts(1, 2, 3);
}

/* Room for job 2 would leave none for job 4. */
static void test_no_room_is_left_for_a_job_that_its_limit_will_block(void **state)
{
    struct limits each_user = LIMITS_NONE;
    (void)state;
    begin_idle(1);
    each_user.running = 1;
    sched_set_limits(queue, NULL, &each_user);
    add_job(1, "alice", "2g.20gb", "");
    add_job(2, "alice", "4g.40gb", "");
    add_job(3, "bob", "2g.20gb", "");
    add_job(4, "carol", "3g.40gb", "");
    cycle();
    assert_starts(1, 3, 4);
}

/* Not in main: the seed is printed, and the TAP version of cmocka 2 must be the first line. */
static int seed_dice(void **state)
{
    (void)state;
    dice = dice_new(1);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_jobs_that_fit_one_or_two_gpus_start_together, end_server),
        cmocka_unit_test_teardown(test_jobs_that_fit_a_large_server_start_together, end_server),
        cmocka_unit_test_teardown(test_the_first_jobs_that_fit_start_in_order, end_server),
        cmocka_unit_test_teardown(test_no_reserved_start_becomes_later, end_server),
        cmocka_unit_test_teardown(test_replicas_that_fit_one_gpu_start_together, end_server),
        cmocka_unit_test_teardown(test_no_room_is_left_for_a_job_that_its_limit_will_block,
                                  end_server),
    };
    return cmocka_run_group_tests(tests, seed_dice, NULL);
}
