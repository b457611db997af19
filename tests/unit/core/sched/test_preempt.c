#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/plan/predict_inventory.h"
#include "core/sched/overtime/overtime.h"
#include "lib/server.h"

/* GPUs without MIG, or an A100, and a queue in front of them. */
struct world {
    struct inventory inv;
    struct sched *queue;
    struct now now;
};

static void world_init(struct world *w, uint32_t gpus, enum sched_account_policy inside,
                       const struct sched_policy *p)
{
    *w = (struct world){ .now = { .boot_us = CLOCK_DAY } };
    for (uint32_t i = 0; i < gpus; i++)
        (void)inventory_add(&w->inv, gpu_model_rtx4090());
    if (!gpus)
        (void)inventory_add(&w->inv, gpu_model_a100_80());
    w->queue = sched_new(p);
    static const char *const names[] = { "a", "b", "c" };
    for (size_t i = 0; i < 3; i++) {
        struct sched_account_config b = { .name = names[i], .weight = 1, .inside = inside };
        sched_set_account(w->queue, &b);
    }
}

static void world_done(struct world *w)
{
    sched_free(w->queue);
    inventory_done(&w->inv);
}

static void put(struct world *w, struct sched_job job)
{
    job.submit_us = w->now.boot_us;
    sched_add(w->queue, &job);
}

static void submit(struct world *w, uint64_t id, const char *account, const char *qos,
                   struct request r)
{
    put(w, (struct sched_job){ .id = id, .account = account, .qos = qos, .request = r });
}

static void submit_mem(struct world *w, uint64_t id, const char *qos, struct request r,
                       uint64_t gib)
{
    put(w, (struct sched_job){
               .id = id, .account = "a", .qos = qos, .request = r, .mem_bytes = gib * GIB });
}

/* How many start. */
static size_t cycle(struct world *w)
{
    struct sched_decision d;
    size_t n = 0;
    sched_cycle(w->queue, w->now);
    for (; sched_next(w->queue, &w->inv, w->now, &d) > 0; n++) {
        struct holder h = { .kind = HOLDER_JOB, .job_id = d.job_id };
        h.since_boot_us = w->now.boot_us;
        (void)simulate_job_start(&w->inv, &d.place, &d.plan, &h);
        sched_start(w->queue, d.job_id, &d.place, charge_dominant_ppm(&d.place), w->now.boot_us);
        sched_decision_done(&d);
    }
    w->now.boot_us += CLOCK_MINUTE;
    return n;
}

static void stop_job(struct world *w, uint64_t id)
{
    simulate_job_end(&w->inv, id, w->now.boot_us);
    sched_requeue(w->queue, id, w->now.boot_us);
}

static bool preempt(struct world *w, struct sched_preemption *p)
{
    assert_int_equal(cycle(w), 0);
    return sched_preempt(w->queue, &w->inv, w->now, p) > 0;
}

static void set_classes(struct world *w)
{
    struct qos urgent, spare;
    char *pushes[] = { text_dup("spare"), NULL };
    qos_init(&urgent, "urgent");
    qos_init(&spare, "spare");
    urgent.priority = 10;
    urgent.preempts = pushes;
    spare.preempt = PREEMPT_REQUEUE;
    sched_set_qos(w->queue, &spare);
    sched_set_qos(w->queue, &urgent);
    urgent.preempts = NULL;
    free(pushes[0]);
    qos_done(&urgent);
    qos_done(&spare);
}

static void a_listed_qos_that_is_not_preemptible_keeps_its_gpu(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct qos spare;
    struct world w;
    world_init(&w, 1, ACCOUNT_POLICY_FIFO, &p);
    set_classes(&w);
    qos_init(&spare, "spare");
    spare.preempt = PREEMPT_NEVER;
    sched_set_qos(w.queue, &spare);
    qos_done(&spare);
    submit(&w, 1, "a", "spare", ask_gpus(1));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 2, "b", "urgent", ask_gpus(1));
    assert_false(preempt(&w, &pre));
    world_done(&w);
}

static void in_overtime_too_the_job_that_loses_least_is_stopped(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct world w;
    world_init(&w, 3, ACCOUNT_POLICY_FIFO, &p);
    for (uint64_t id = 1; id <= 3; id++) {
        struct sched_job job = { .id = id, .account = "a", .request = ask_gpus(1) };
        job.resumable = id == 1;
        job.attached = id == 3;
        put(&w, job);
        assert_int_equal(cycle(&w), 1);
        (void)sched_set_overtime(w.queue, id, &(struct sched_overtime){ .for_reservation = true });
    }
    submit(&w, 4, "b", NULL, ask_gpus(2));
    assert_int_equal(cycle(&w), 0);
    AUTO(sched_preemption) struct sched_preemption pre = {};
    assert_true(sched_overtime_for_waiting(w.queue, &w.inv, w.now, &pre));
    assert_int_equal(pre.count, 2);
    assert_true(pre.victims[0] != 3 && pre.victims[1] != 3);
    world_done(&w);
}

static void a_class_pushes_out_the_youngest_of_those_it_may(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    world_init(&w, 4, ACCOUNT_POLICY_FIFO, &p);
    set_classes(&w);
    submit(&w, 1, "a", "spare", ask_gpus(1));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 2, "a", "spare", ask_gpus(1));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 3, "a", NULL, ask_gpus(2));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 4, "b", NULL, ask_gpus(1));
    assert_false(preempt(&w, &pre)); /* "normal" may push nobody */
    submit(&w, 5, "b", "urgent", ask_gpus(1));
    assert_true(preempt(&w, &pre));
    assert_int_equal(pre.job_id, 5);
    assert_int_equal(pre.count, 1);
    assert_int_equal(pre.victims[0], 2);
    sched_preemption_done(&pre);
    assert_int_equal(sched_preempt(w.queue, &w.inv, w.now, &pre), 0); /* room is being made */
    stop_job(&w, 2);
    assert_int_equal(cycle(&w), 1);
    assert_int_equal(sched_pending(w.queue), 2);
    submit(&w, 6, "b", "urgent", ask_gpus(2));
    assert_false(preempt(&w, &pre)); /* one spare card is not two: nobody is stopped in vain */
    world_done(&w);
}

static void those_go_whose_gpus_are_of_one_kind(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    world_init(&w, 0, ACCOUNT_POLICY_FIFO, &p); /* gpu0 is an A100 */
    (void)inventory_add(&w.inv, gpu_model_rtx4090());
    (void)inventory_add(&w.inv, gpu_model_rtx4090());
    (void)inventory_add(&w.inv, gpu_model_a100_80());
    set_classes(&w);
    for (uint64_t id = 1; id <= 4; id++) {
        submit(&w, id, "a", "spare", ask_gpus(1));
        assert_int_equal(cycle(&w), 1);
    }
    uint64_t on[4];
    for (size_t i = 0; i < 4; i++)
        on[i] = w.inv.gpus[i].holder.job_id;
    submit(&w, 5, "b", "urgent", ask_gpus(2));
    assert_true(preempt(&w, &pre));
    assert_int_equal(pre.count, 2);
    bool old = pre.victims[0] == on[1] || pre.victims[0] == on[2];
    assert_true(old == (pre.victims[1] == on[1] || pre.victims[1] == on[2]));
    stop_job(&w, pre.victims[0]);
    stop_job(&w, pre.victims[1]);
    sched_preemption_done(&pre);
    assert_int_equal(cycle(&w), 1);
    world_done(&w);
}

static void a_job_that_needs_two_models_preempts_on_both(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    world_init(&w, 0, ACCOUNT_POLICY_FIFO, &p); /* gpu0 is an A100 */
    (void)inventory_add(&w.inv, gpu_model_rtx4090());
    set_classes(&w);
    submit(&w, 1, "a", "spare", ask_gpus(1));
    submit(&w, 2, "a", "spare", ask_gpus(1));
    assert_int_equal(cycle(&w), 2);
    submit(&w, 3, "b", "urgent", ask_gpus(2));
    assert_true(preempt(&w, &pre));
    assert_int_equal(pre.count, 2);
    stop_job(&w, 1);
    stop_job(&w, 2);
    sched_preemption_done(&pre);
    assert_int_equal(cycle(&w), 1);
    world_done(&w);
}

static void nobody_goes_for_what_is_freed_anyway(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    world_init(&w, 2, ACCOUNT_POLICY_FIFO, &p);
    set_classes(&w);
    submit(&w, 1, "a", NULL, ask_gpus(1));
    submit(&w, 2, "a", "spare", ask_gpus(1));
    assert_int_equal(cycle(&w), 2);
    submit(&w, 3, "b", "urgent", ask_gpus(1));
    sched_mark_leaving(w.queue, 1); /* cancelled by its owner */
    assert_false(preempt(&w, &pre));
    stop_job(&w, 1);
    sched_remove(w.queue, 1);
    assert_int_equal(cycle(&w), 1);
    world_done(&w);
}

static void one_old_job_goes_rather_than_two_young_ones(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    world_init(&w, 8, ACCOUNT_POLICY_FIFO, &p);
    set_classes(&w);
    submit(&w, 1, "a", "spare", ask_gpus(4));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 2, "a", "spare", ask_gpus(3));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 3, "a", "spare", ask_gpus(1));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 4, "b", "urgent", ask_gpus(4));
    assert_true(preempt(&w, &pre)); /* 3 and 2 are younger, and two */
    assert_int_equal(pre.count, 1);
    assert_int_equal(pre.victims[0], 1);
    sched_preemption_done(&pre);
    world_done(&w);
}

static void on_a_real_gpu_model_the_slice_in_the_way_goes(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    world_init(&w, 0, ACCOUNT_POLICY_FIFO, &p);
    set_classes(&w);
    submit(&w, 1, "a", NULL, ask_slices("4g.40gb", 1));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 2, "a", "spare", ask_slices("1g.10gb", 1));
    submit(&w, 3, "a", "spare", ask_slices("1g.10gb", 1));
    assert_int_equal(cycle(&w), 2);
    submit(&w, 4, "b", "urgent", ask_slices("3g.40gb", 1));
    assert_true(preempt(&w, &pre));
    assert_int_equal(pre.count, 2);
    stop_job(&w, 2);
    stop_job(&w, 3);
    sched_preemption_done(&pre);
    assert_int_equal(cycle(&w), 1);
    submit(&w, 5, "b", "urgent", ask_slices("7g.80gb", 1));
    assert_false(preempt(&w, &pre));
    world_done(&w);
}

static struct request ask_nothing(void)
{
    return (struct request){ .kind = REQUEST_NOTHING, .count = 1 };
}

static void expect_one_goes(struct world *w, uint64_t by, uint64_t victim)
{
    struct sched_preemption pre;
    assert_true(preempt(w, &pre));
    assert_int_equal(pre.job_id, by);
    assert_int_equal(pre.count, 1);
    assert_int_equal(pre.victims[0], victim);
    sched_preemption_done(&pre);
    stop_job(w, victim);
    assert_int_equal(cycle(w), 1);
}

static void those_without_gpus_go_for_what_the_machine_lacks(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    p.node.mem_bytes = 100 * GIB;
    p.mode_hold_us = 0;
    p.preempt_shares = true;
    world_init(&w, 0, ACCOUNT_POLICY_FIFO, &p);
    set_classes(&w);
    submit_mem(&w, 1, "spare", ask_slices("1g.10gb", 1), 10);
    submit_mem(&w, 2, "spare", ask_nothing(), 60);
    assert_int_equal(cycle(&w), 2);
    submit_mem(&w, 3, "urgent", ask_gpus(1), 10);
    expect_one_goes(&w, 3, 1); /* 2 is as young and has no card to give */
    submit_mem(&w, 4, "urgent", ask_nothing(), 50);
    expect_one_goes(&w, 4, 2);
    submit_mem(&w, 5, "urgent", ask_nothing(), 90);
    submit(&w, 6, "b", NULL, ask_gpus(1));
    assert_false(preempt(&w, &pre)); /* nobody stands below these */
    world_done(&w);
}

static void one_with_a_gpu_goes_for_memory_alone(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    p.node.mem_bytes = 100 * GIB;
    world_init(&w, 0, ACCOUNT_POLICY_FIFO, &p);
    set_classes(&w);
    submit_mem(&w, 1, "spare", ask_slices("1g.10gb", 1), 90);
    submit_mem(&w, 2, "spare", ask_nothing(), 5);
    assert_int_equal(cycle(&w), 2);
    submit_mem(&w, 3, "urgent", ask_slices("1g.10gb", 1), 80);
    expect_one_goes(&w, 3, 1); /* 2 alone would not do, and is not needed with it */
    submit_mem(&w, 4, "urgent", ask_nothing(), 100);
    assert_false(preempt(&w, &pre)); /* 2 alone would not do: it is not stopped in vain */
    world_done(&w);
}

static void finish(struct world *w, uint64_t id)
{
    simulate_job_end(&w->inv, id, w->now.boot_us);
    sched_end(w->queue, id, w->now.boot_us);
}

static void nobody_goes_where_a_gpu_need_only_turn(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct world w;
    world_init(&w, 0, ACCOUNT_POLICY_FIFO, &p);
    (void)inventory_add(&w.inv, gpu_model_a100_80());
    set_classes(&w);
    submit(&w, 1, "a", "spare", ask_slices("7g.80gb", 1));
    submit(&w, 2, "a", "spare", ask_slices("1g.10gb", 1));
    assert_int_equal(cycle(&w), 2);
    finish(&w, 1);
    submit(&w, 3, "b", "urgent", ask_gpus(1));
    assert_int_equal(cycle(&w), 1);
    assert_int_equal(w.inv.gpus[0].holder.job_id, 3);
    world_done(&w);
}

static void submit_for(struct world *w, uint64_t id, const char *qos, struct request r,
                       int64_t limit_us)
{
    put(w, (struct sched_job){
               .id = id, .account = "a", .qos = qos, .request = r, .limit_us = limit_us });
}

/* 5 has to wait for 4 alone, who starts there soon: to stop 2 would not be needed. */
static void nobody_goes_where_a_gpu_is_free_for_who_is_first(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    world_init(&w, 0, ACCOUNT_POLICY_FIFO, &p);
    (void)inventory_add(&w.inv, gpu_model_a100_80());
    (void)inventory_add(&w.inv, gpu_model_rtx4090());
    set_classes(&w);
    submit_for(&w, 1, NULL, ask_slices("7g.80gb", 1), 10 * CLOCK_MINUTE);
    assert_int_equal(cycle(&w), 1);
    w.inv.gpus[0].slices[0].holder.until_boot_us = w.now.boot_us + 9 * CLOCK_MINUTE;
    submit_for(&w, 3, NULL, ask_slices("7g.80gb", 1), CLOCK_MINUTE);
    assert_int_equal(cycle(&w), 1);
    submit_for(&w, 2, "spare", ask_gpus(1), 0);
    assert_int_equal(cycle(&w), 1);
    assert_int_equal(w.inv.gpus[2].holder.job_id, 2);
    finish(&w, 3);
    submit_for(&w, 4, "urgent", ask_slices("7g.80gb", 2), CLOCK_HOUR);
    submit_for(&w, 5, "urgent", ask_gpus(1), CLOCK_MINUTE);
    assert_false(preempt(&w, &pre));
    finish(&w, 1);
    assert_int_equal(cycle(&w), 1);
    assert_int_equal(w.inv.gpus[1].slices[0].holder.job_id, 4);
    assert_true(preempt(&w, &pre)); /* there is no free card any more */
    assert_int_equal(pre.job_id, 5);
    assert_int_equal(pre.victims[0], 2);
    sched_preemption_done(&pre);
    world_done(&w);
}

static void who_had_more_service_goes_for_who_had_less(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    p.preempt_las = true;
    world_init(&w, 1, ACCOUNT_POLICY_LAS, &p);
    submit(&w, 1, "a", NULL, ask_gpus(1));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 2, "a", NULL, ask_gpus(1));
    submit(&w, 3, "b", NULL, ask_gpus(1));
    assert_false(preempt(&w, &pre)); /* it has had less than an hour */
    assert_true(sched_wake_us(w.queue) <= CLOCK_DAY + CLOCK_HOUR + 1);
    w.now.boot_us += CLOCK_HOUR;
    assert_true(preempt(&w, &pre));
    assert_int_equal(pre.job_id, 2); /* of its own account */
    assert_int_equal(pre.victims[0], 1);
    sched_preemption_done(&pre);
    stop_job(&w, 1);
    assert_int_equal(cycle(&w), 1); /* the claim goes before b, who had nothing */
    assert_int_equal(sched_pending(w.queue), 2);
    world_done(&w);
}

static void a_larger_share_goes_for_a_smaller_and_never_back(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    p.preempt_shares = true;
    world_init(&w, 4, ACCOUNT_POLICY_FIFO, &p);
    for (uint64_t id = 1; id <= 4; id++)
        submit(&w, id, "a", NULL, ask_gpus(1));
    assert_int_equal(cycle(&w), 4);
    for (uint64_t id = 5; id <= 8; id++)
        submit(&w, id, "b", NULL, ask_gpus(1));
    for (size_t i = 0; i < 2; i++) {
        assert_true(preempt(&w, &pre));
        assert_int_equal(pre.job_id, 5 + i);
        assert_int_equal(pre.count, 1);
        assert_int_equal(pre.victims[0], 4 - i); /* equal starts: the last in line goes */
        stop_job(&w, pre.victims[0]);
        sched_preemption_done(&pre);
        assert_int_equal(cycle(&w), 1);
    }
    assert_false(preempt(&w, &pre)); /* two each: a third would turn it round */
    w.now.boot_us += 10 * CLOCK_DAY;
    assert_false(preempt(&w, &pre));
    world_done(&w);
}

/* Of no priority: what "high" takes from "low", the shares would give back. */
static void set_equal_classes(struct world *w)
{
    struct qos high, low;
    char *pushes[] = { text_dup("low"), NULL };
    qos_init(&high, "high");
    qos_init(&low, "low");
    high.preempt = low.preempt = PREEMPT_REQUEUE;
    high.preempts = pushes;
    sched_set_qos(w->queue, &high);
    sched_set_qos(w->queue, &low);
    high.preempts = NULL;
    free(pushes[0]);
    qos_done(&high);
    qos_done(&low);
}

static void shares_take_back_nothing_that_a_class_took(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    p.preempt_shares = true;
    world_init(&w, 2, ACCOUNT_POLICY_FIFO, &p);
    set_equal_classes(&w);
    submit(&w, 1, "a", "high", ask_gpus(1));
    submit(&w, 2, "b", "low", ask_gpus(1));
    assert_int_equal(cycle(&w), 2);
    submit(&w, 3, "a", "high", ask_gpus(1));
    assert_true(preempt(&w, &pre));
    assert_int_equal(pre.job_id, 3);
    assert_int_equal(pre.victims[0], 2);
    sched_preemption_done(&pre);
    stop_job(&w, 2);
    assert_int_equal(cycle(&w), 1);
    assert_false(preempt(&w, &pre)); /* 2 would go for 3 by the shares, and 3 for 2 by its class */
    submit(&w, 4, "b", NULL, ask_gpus(1));
    assert_false(preempt(&w, &pre)); /* nor in a longer circle, by way of a third class */
    world_done(&w);
}

/* "b" may run two jobs at a time. */
static void limit_b(struct world *w)
{
    struct limits two = LIMITS_NONE;
    struct sched_account_config b = {
        .name = "b", .weight = 1, .inside = ACCOUNT_POLICY_FIFO, .limits = &two
    };
    two.running = 2;
    sched_set_account(w->queue, &b);
}

static void a_limit_that_nobody_frees_lets_nobody_be_stopped(void **state)
{
    (void)state;
    struct sched_policy p = SCHED_POLICY_DEFAULT;
    struct sched_preemption pre;
    struct world w;
    world_init(&w, 3, ACCOUNT_POLICY_FIFO, &p);
    limit_b(&w);
    set_classes(&w);
    submit(&w, 1, "b", NULL, ask_gpus(1));
    submit(&w, 2, "b", "spare", ask_gpus(1));
    assert_int_equal(cycle(&w), 2);
    submit(&w, 3, "a", "spare", ask_gpus(1));
    assert_int_equal(cycle(&w), 1);
    submit(&w, 4, "b", "urgent", ask_gpus(1));
    assert_true(preempt(&w, &pre)); /* 3 is younger, but would leave b at its limit */
    assert_int_equal(pre.count, 1);
    assert_int_equal(pre.victims[0], 2);
    sched_preemption_done(&pre);
    stop_job(&w, 2);
    assert_int_equal(cycle(&w), 1);
    submit(&w, 5, "b", "urgent", ask_gpus(1));
    assert_false(preempt(&w, &pre)); /* both of b's are of classes that stay */
    world_done(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_listed_qos_that_is_not_preemptible_keeps_its_gpu),
        cmocka_unit_test(in_overtime_too_the_job_that_loses_least_is_stopped),
        cmocka_unit_test(a_class_pushes_out_the_youngest_of_those_it_may),
        cmocka_unit_test(a_job_that_needs_two_models_preempts_on_both),
        cmocka_unit_test(those_go_whose_gpus_are_of_one_kind),
        cmocka_unit_test(nobody_goes_for_what_is_freed_anyway),
        cmocka_unit_test(one_old_job_goes_rather_than_two_young_ones),
        cmocka_unit_test(on_a_real_gpu_model_the_slice_in_the_way_goes),
        cmocka_unit_test(those_without_gpus_go_for_what_the_machine_lacks),
        cmocka_unit_test(one_with_a_gpu_goes_for_memory_alone),
        cmocka_unit_test(nobody_goes_where_a_gpu_need_only_turn),
        cmocka_unit_test(nobody_goes_where_a_gpu_is_free_for_who_is_first),
        cmocka_unit_test(who_had_more_service_goes_for_who_had_less),
        cmocka_unit_test(a_larger_share_goes_for_a_smaller_and_never_back),
        cmocka_unit_test(shares_take_back_nothing_that_a_class_took),
        cmocka_unit_test(a_limit_that_nobody_frees_lets_nobody_be_stopped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
