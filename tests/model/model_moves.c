/*
 * Runs random streams with resumable jobs, under quotas, maintenance, a spare GPU and scarce RAM.
 *
 * Stops end one by one, while other jobs arrive and end and the scheduler is restarted. Only resumable
 * jobs move, and only when the rule says so. Every member of a claim starts as soon as the last stop
 * has ended. No quota is ever exceeded, no move delays a reservation, and every job ends.
 *
 * Owners apply every verb, also in a move. A paused job does not move. One that is paused or held does
 * not start, nor does one that was cancelled. A changed job starts with its new request, and a retry
 * after an equal job that was submitted before it.
 *
 *     DIVVY_TEST_SEED=N model_moves    repeats a run
 */
#include "lib/moving_server.h"

#include "core/sched/order/next_job.h"
#include "lib/random.h"
#include "restart.h"

#define STREAMS 100
#define JOBS 60
#define USERS 4
#define NODE_BYTES (400 * GIB)

static struct sched_policy policy;
static struct limits user_limits;
static struct sched_maintenance maintenance;
static int64_t due_us[JOBS + 1]; /* the end of its work, or of its stop */
static bool paused[JOBS + 1], held[JOBS + 1];
static uint64_t
    ahead_of[JOBS + 1]; /* for a retry: an equal job that was submitted before it; or 0 */
static bool was_changed[JOBS + 1];
static uint64_t submitted, seed;
static struct promises planned; /* when the claim was made */
static struct {
    uint64_t up, down, several, paused_in_move, passed_over;
    uint64_t held_in_move, cancelled, changed_starts, ordered_retries;
} seen;

#define CHECK(condition)                                                                           \
    do {                                                                                           \
        if (!(condition))                                                                          \
            fail_msg("seed %llu: %s", (unsigned long long)seed, #condition);                       \
    } while (0)

static void new_queue(void)
{
    begin_queue(&policy);
    sched_set_limits(queue, NULL, &user_limits);
    sched_set_maintenance(queue, &maintenance, 1);
}

static void roll_server(struct dice *d)
{
    policy = (struct sched_policy)SCHED_POLICY_DEFAULT;
    policy.gpu_mem = GPU_MEM_GROW;
    policy.reservations = 1 + (uint32_t)dice_below(d, 3);
    policy.long_jobs.over_us = 4 * CLOCK_HOUR;
    policy.long_jobs.spare_gpus = dice_bool(d);
    if (dice_bool(d))
        policy.node = (struct sched_node){ 64000, NODE_BYTES, 0, true, true, .shrink = true };
    user_limits = (struct limits)LIMITS_NONE;
    if (dice_bool(d))
        user_limits.mem_ppm = PPM + dice_below(d, PPM);
    if (dice_below(d, 4) == 0)
        user_limits.running = 1 + dice_below(d, 3);
    begin_server(&policy);
    maintenance.from_us = now.boot_us + (int64_t)(1 + dice_below(d, 30)) * CLOCK_HOUR;
    maintenance.until_us = maintenance.from_us + CLOCK_HOUR;
    new_queue();
    for (uint64_t n = 1 + dice_below(d, 4); n > 0; n--)
        (void)inventory_add(&inv, gpu_model_a100_80());
    if (dice_bool(d))
        (void)inventory_add(&inv, gpu_model_a30());
}

static struct request roll_request(struct dice *d)
{
    static const uint64_t sizes_gib[] = { 4, 8, 8, 18, 30 };
    if (dice_below(d, 8) == 0)
        return ask_gpus(1);
    if (dice_below(d, 8) == 0)
        return ask_slices(dice_bool(d) ? "1g.10gb" : "2g.20gb", 1 + (uint32_t)dice_below(d, 2));
    return (struct request){ .kind = REQUEST_BY_SIZE,
                             .count = 1,
                             .mem_bytes = sizes_gib[dice_below(d, 5)] * GIB };
}

static void submit(struct dice *d)
{
    static const char *const users[USERS] = { "alice", "bob", "carol", "dave" };
    uint64_t user = dice_below(d, USERS);
    struct sched_job job = {
        .id = ++submitted, .uid = (uid_t)(1000 + user), .user = users[user], .account = users[user]
    };
    job.request = roll_request(d);
    job.limit_us = (int64_t)(1 + dice_below(d, 6)) * CLOCK_HOUR;
    job.mem_bytes = dice_below(d, 4) ? 0 : (20 + dice_below(d, 150)) * GIB;
    job.resumable = dice_bool(d);
    due_us[job.id] = 0;
    if (hand_in(&job, NULL) == 0)
        add_job(job);
}

/* ---- invariants ---- */

/* divvyd holds it in the scheduler. */
static bool is_set_aside(uint64_t id)
{
    return jobs[id].state == IS_PENDING && (paused[id] || held[id]);
}

/* start_job asserts that no cancelled job starts, and check_resources that each gets its request. */
static void checked_starts(void)
{
    bool waited[JOBS + 1] = {};
    for (uint64_t id = 1; id <= submitted; id++)
        waited[id] = jobs[id].state == IS_PENDING;
    start_jobs();
    for (uint64_t id = 1; id <= submitted; id++) {
        if (!waited[id] || !holds_gpus(id))
            continue;
        CHECK(!paused[id] && !held[id]);
        CHECK(!ahead_of[id] || jobs[ahead_of[id]].state != IS_PENDING);
        seen.changed_starts += was_changed[id];
        seen.ordered_retries += ahead_of[id] != 0;
    }
    for (uint64_t id = 1; id <= submitted; id++)
        if (holds_gpus(id) || holds_gpus(ahead_of[id]))
            ahead_of[id] = 0;
}

static void check_resources(void)
{
    uint64_t mem_ppm[USERS] = { 0 }, running[USERS] = { 0 }, ram_bytes = 0;
    for (uint64_t id = 1; id <= submitted; id++) {
        const struct moving_job *j = &jobs[id];
        if (!holds_gpus(id))
            continue;
        size_t user = j->job.uid - 1000;
        mem_ppm[user] += charge_mem_ppm(&j->place);
        ram_bytes += j->granted.mem_bytes;
        CHECK(mem_ppm[user] <= user_limits.mem_ppm && ++running[user] <= user_limits.running);
        bool is_clear = j->began_us + j->job.limit_us <= maintenance.from_us ||
                        j->started_us >= maintenance.until_us;
        for (size_t i = 0; i < j->place.count; i++)
            CHECK(is_clear || j->place.items[i].ordinal != maintenance.ordinal);
        CHECK(!server_check_request(&j->job.request, &j->place));
    }
    CHECK(ram_bytes <= NODE_BYTES);
}

static void check_new_claim(const struct move_claim *c)
{
    CHECK(c->count > (c->for_job != 0));
    *(c->for_job ? &seen.down : &seen.up) += 1;
    seen.several += c->count > 2;
    for (const struct move_member *m = c->members; m < c->members + c->count; m++) {
        const struct moving_job *j = &jobs[m->job_id];
        CHECK(m->moves == (m->job_id != c->for_job));
        CHECK(j->state != IS_ABSENT && !is_set_aside(m->job_id));
        if (!m->moves)
            continue;
        CHECK(!paused[m->job_id]);
        CHECK(j->job.resumable && j->job.request.kind == REQUEST_BY_SIZE);
        CHECK(m->from.items[0].kind == ALLOCATION_SLICE);
        CHECK(m->place.items[0].kind == ALLOCATION_SLICE);
        CHECK(m->ends_us == j->began_us + j->job.limit_us);
        if (c->for_job)
            continue;
        CHECK(charge_compute_ppm(&m->place) > charge_compute_ppm(&j->place));
        CHECK(now.boot_us >= j->started_us + MOVE_UP_AFTER_US);
        CHECK(now.boot_us + MOVE_UP_LEFT_US < m->ends_us);
    }
}

/* Only an earlier reservation that changes may displace a later one. One that is overdue slides. */
static void check_promises(const struct promises *before)
{
    const struct promises after = promises_of(queue);
    for (size_t i = 0; i < before->count && i < after.count; i++) {
        const struct promise *was = &before->list[i], *is = &after.list[i];
        if (is->job_id != was->job_id || is->when_us < was->when_us)
            return;
        CHECK(is->when_us == was->when_us || was->when_us <= now.boot_us);
    }
}

/* Returns the jobs that the next cycle must start, with the least compute of each. */
static size_t list_ready(uint64_t *ret_ids, uint64_t *ret_ppm)
{
    const struct move_claim *c = sched_move_claim(queue);
    size_t count = 0;
    for (size_t i = 0; c && i < c->count; i++) {
        uint64_t id = c->members[i].job_id;
        if (holds_gpus(id))
            return 0;
        ret_ids[count] = id;
        ret_ppm[count] = charge_compute_ppm(&c->members[i].place);
        count += jobs[id].state == IS_PENDING && !is_set_aside(id);
    }
    return count;
}

/* Estimates and explanations must leave the scheduler as it was. */
static void ask_about_jobs(void)
{
    const struct sched_amount before = sched_node_used(queue, &inv);
    (void)sched_estimate_starts(queue, &inv, now);
    for (uint64_t id = 1; id <= submitted; id++)
        CHECK(jobs[id].state != IS_PENDING || is_set_aside(id) || why(id).text[0]);
    const struct sched_amount after = sched_node_used(queue, &inv);
    CHECK(before.mem_bytes == after.mem_bytes && before.cpu_milli == after.cpu_milli);
}

static bool may_stop(uint64_t id, void *)
{
    seen.passed_over += paused[id];
    return !paused[id];
}

static void checked_turn(void)
{
    uint64_t ids[JOBS], least_ppm[JOBS];
    size_t ready = list_ready(ids, least_ppm);
    const struct promises before = promises_of(queue);
    bool is_unchanged = !memcmp(before.list, planned.list, planned.count * sizeof *planned.list);
    checked_starts();
    for (size_t i = 0; i < ready; i++)
        CHECK(holds_gpus(ids[i]) && charge_compute_ppm(&jobs[ids[i]].place) >= least_ppm[i]);
    if (ready && is_unchanged)
        check_promises(&planned);
    check_resources();
    const struct promises last = promises_of(queue);
    if (!sched_plan_moves(queue, &inv, now, &(struct move_hooks){ .may_stop = may_stop }))
        return;
    planned = last;
    check_new_claim(sched_move_claim(queue));
    begin_stops();
    checked_starts();
    check_promises(&planned);
    check_resources();
}

/* ---- the stream ---- */

static void roll_ends(struct dice *d, const enum moving_state *before)
{
    for (uint64_t id = 1; id <= submitted; id++) {
        const struct moving_job *j = &jobs[id];
        uint64_t left_us = (uint64_t)(j->began_us + j->job.limit_us - now.boot_us);
        if (j->state == IS_STOPPING && before[id] != IS_STOPPING)
            due_us[id] = now.boot_us + (int64_t)(1 + dice_below(d, 30)) * CLOCK_SECOND;
        else if (j->state == IS_RUNNING && before[id] != IS_RUNNING)
            due_us[id] = now.boot_us + 1 + (int64_t)dice_below(d, left_us);
    }
}

static int64_t next_event_us(int64_t arrival_us)
{
    int64_t at_us = submitted < JOBS ? arrival_us : INT64_MAX;
    const int64_t wakes_us[] = { sched_wake_us(queue), maintenance.until_us };
    for (size_t i = 0; i < 2; i++)
        if (wakes_us[i] > now.boot_us && wakes_us[i] < at_us)
            at_us = wakes_us[i];
    for (uint64_t id = 1; id <= submitted; id++)
        if (holds_gpus(id) && due_us[id] < at_us)
            at_us = due_us[id];
    return at_us;
}

static void end_due_jobs(struct dice *d, enum moving_state *ret_states)
{
    for (uint64_t id = 1; id <= submitted; id++) {
        bool is_due = holds_gpus(id) && due_us[id] <= now.boot_us;
        bool is_cancelled = sched_move_member(queue, id) && dice_below(d, 30) == 0;
        if (is_cancelled || (is_due && jobs[id].state == IS_RUNNING))
            remove_job(id);
        else if (is_due)
            finish_stop(id);
        ret_states[id] = jobs[id].state;
    }
}

static void hold_jobs(void)
{
    for (uint64_t id = 1; id <= submitted; id++)
        if (is_set_aside(id))
            sched_hold(queue, id, INT64_MAX);
}

/* Resumes it too. */
static void release(uint64_t id)
{
    if (is_set_aside(id))
        sched_release(queue, id);
    paused[id] = held[id] = false;
}

/* It comes back at its old place, with its whole time limit. */
static void requeue(uint64_t id)
{
    remove_job(id);
    jobs[id].state = IS_PENDING;
    jobs[id].job.earlier_run_us = 0;
    sched_add(queue, &jobs[id].job);
}

/* Its owner has just submitted an equal job. */
static void retry(uint64_t id)
{
    struct sched_job *job = &jobs[id].job;
    requeue(id);
    struct sched_job equal = *job;
    equal.id = ++submitted;
    equal.order = 0;
    add_job(equal);
    ahead_of[id] = equal.id;
    job->order = submitted + 1;
    job->submit_us = now.boot_us;
    sched_set_position(queue, job);
}

static void change(struct dice *d, uint64_t id)
{
    struct sched_job changed = jobs[id].job;
    changed.request = roll_request(d);
    changed.limit_us = (int64_t)(1 + dice_below(d, 6)) * CLOCK_HOUR;
    sched_remove(queue, id);
    was_changed[id] = hand_in(&changed, NULL) == 0;
    if (was_changed[id])
        jobs[id].job = changed;
    sched_add(queue, &jobs[id].job);
}

static void apply_to_pending(struct dice *d, uint64_t id)
{
    bool is_member = sched_move_member(queue, id);
    uint64_t verb = dice_below(d, 3);
    for (uint64_t other = 1; other <= submitted; other++)
        if (other == id || ahead_of[other] == id)
            ahead_of[other] = 0; /* They are no longer equal. */
    if (verb == 0) {
        held[id] = true;
        seen.held_in_move += is_member;
    } else if (verb == 1) {
        remove_job(id);
        seen.cancelled++;
    } else if (!is_member) {
        change(d, id);
    }
}

static void apply_to_started(struct dice *d, uint64_t id, bool is_moving)
{
    bool may_fail = !paused[id] && !sched_move_member(queue, id);
    if (may_fail && submitted + 1 < JOBS && dice_below(d, 3) == 0) {
        retry(id);
        return;
    }
    paused[id] = dice_bool(d);
    seen.paused_in_move += paused[id] && is_moving;
    if (is_moving || !paused[id] || dice_bool(d))
        requeue(id);
}

static void apply_verbs(struct dice *d, enum moving_state *states)
{
    for (uint64_t id = 1; id <= submitted; id++) {
        bool is_member = sched_move_member(queue, id);
        bool is_moving = is_member && jobs[id].moves;
        bool gets_verb = submitted < JOBS && dice_below(d, is_member ? 10 : 60) == 0;
        if ((paused[id] || held[id]) && (submitted == JOBS || dice_below(d, 8) == 0))
            release(id);
        else if (gets_verb && (is_moving || jobs[id].state == IS_RUNNING))
            apply_to_started(d, id, is_moving);
        else if (gets_verb && jobs[id].state == IS_PENDING)
            apply_to_pending(d, id);
        states[id] = jobs[id].state;
    }
}

static void run(void)
{
    struct dice d = { .state = seed };
    roll_server(&d);
    submitted = 0;
    memset(paused, 0, sizeof paused);
    memset(held, 0, sizeof held);
    memset(ahead_of, 0, sizeof ahead_of);
    memset(was_changed, 0, sizeof was_changed);
    for (int64_t at_us, arrival_us = now.boot_us;
         (at_us = next_event_us(arrival_us)) < INT64_MAX;) {
        enum moving_state before[JOBS + 1] = { IS_ABSENT };
        pass(at_us - now.boot_us);
        inv.now = now;
        end_due_jobs(&d, before);
        if (submitted < JOBS && at_us == arrival_us) {
            submit(&d);
            uint64_t most_s = dice_below(&d, 3) ? 14400 / inv.gpu_count / 2 : 20;
            arrival_us += (int64_t)(1 + dice_below(&d, most_s)) * CLOCK_SECOND;
        }
        apply_verbs(&d, before);
        if (sched_move_claim(queue) && dice_below(&d, 4) == 0)
            restart_queue(new_queue);
        hold_jobs();
        checked_turn();
        roll_ends(&d, before);
        if (dice_below(&d, 4) == 0)
            ask_about_jobs();
    }
    CHECK(sched_pending(queue) == 0 && !sched_move_claim(queue));
    (void)end_moving_server(NULL);
}

static void moves_keep_every_promise(void **state)
{
    (void)state;
    const char *text = getenv("DIVVY_TEST_SEED");
    const uint64_t first = text ? strtoull(text, NULL, 10) : 20270101;
    printf("# seed %llu\n", (unsigned long long)first);
    for (seed = first; seed < first + (uint64_t)dice_cases(STREAMS); seed++)
        run();
    assert_true(seen.up && seen.down && seen.several); /* otherwise the streams prove nothing */
    assert_true(seen.paused_in_move && seen.passed_over);
    assert_true(seen.held_in_move && seen.cancelled && seen.changed_starts && seen.ordered_retries);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(moves_keep_every_promise) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
