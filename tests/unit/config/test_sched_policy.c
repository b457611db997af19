#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "config/sched_policy.h"

static void read_config(const char *text, struct divvyd_config *ret)
{
    struct err e = ERR_INIT;
    if (divvyd_config_parse("divvy.yaml", text, strlen(text), ret, &e) < 0)
        fail_msg("%s", e.text);
}

static void an_empty_file_gives_the_defaults(void **state)
{
    (void)state;
    struct divvyd_config c;
    divvyd_config_init(&c);
    struct sched_policy p = policy_from_config(&c), plain = SCHED_POLICY_DEFAULT;
    divvyd_config_done(&c);
    assert_int_equal(p.half_life_us, plain.half_life_us);
    assert_int_equal(p.mode_hold_us, plain.mode_hold_us);
    assert_int_equal(p.las_count, plain.las_count);
    assert_true(p.las_us[1] == plain.las_us[1]);
    assert_true(p.order.share == plain.order.share && p.order.age == 0 && p.order.size == 0);
    assert_int_equal(p.reservations, plain.reservations);
}

static void times_weights_and_thresholds_are_taken(void **state)
{
    (void)state;
    struct divvyd_config c;
    read_config("half_life: 1d\nreservations: 3\nlas: [2h]\norder: {share: 3, age: 0.5, size: -1, "
                "age_max: 2d}\n",
                &c);
    struct sched_policy p = policy_from_config(&c);
    divvyd_config_done(&c);
    assert_int_equal(p.reservations, 3);
    assert_true(p.half_life_us == CLOCK_DAY && p.order.age_max_us == 2 * CLOCK_DAY);
    assert_true(p.order.share == 3 && p.order.age == 0.5 && p.order.size == -1);
    assert_true(p.las_count == 1 && p.las_us[0] == 2 * CLOCK_HOUR);
}

static void las_and_fairshare_preemption_are_opt_in(void **state)
{
    (void)state;
    struct divvyd_config c;
    read_config("preempt_las: on\n", &c);
    assert_true(policy_from_config(&c).preempt_las && !policy_from_config(&c).preempt_shares);
    divvyd_config_done(&c);
    read_config("preempt_shares: on\n", &c);
    assert_true(policy_from_config(&c).preempt_shares && !policy_from_config(&c).preempt_las);
    divvyd_config_done(&c);
}

static void only_explicit_host_resources_are_set(void **state)
{
    (void)state;
    struct divvyd_config c;
    read_config("node: {memory: 2T, cpus: auto}\ntask_limits: {memory: none}\n", &c);
    struct sched_node n = policy_from_config(&c).node;
    divvyd_config_done(&c);
    assert_true(n.mem_bytes == UINT64_C(2) << 40 && !n.mem_shares);
    assert_true(n.cpu_milli == 0 && n.cpu_shares);
    read_config("node: {memory: off, cpus: 4, jobs: 12}\n", &c);
    n = policy_from_config(&c).node;
    divvyd_config_done(&c);
    assert_true(n.mem_bytes == 0 && n.cpu_milli == 4000 && n.jobs == 12);
}

static void accounts_are_a_tree_with_users(void **state)
{
    (void)state;
    struct divvyd_config c;
    struct sched_account got;
    struct now now = { .boot_us = CLOCK_DAY };
    read_config("accounts:\n  lab: {share: 3}\n  nlp: {parent: lab, users: [alice], "
                "user_shares: {alice: 2}, limits: {cards: 1}}\n  sims: {inside: las}\n",
                &c);
    struct policy_accounts b;
    policy_accounts_init(&b, &c);
    assert_int_equal(b.count, 3);
    assert_string_equal(b.list[1].parent, "lab");
    assert_string_equal(b.list[1].users[0].user, "alice");
    assert_true(b.list[1].users[0].weight == 2 && b.list[1].limits->gpus == 1);
    assert_int_equal(b.list[2].inside, ACCOUNT_POLICY_LAS);
    policy_accounts_done(&b);
    struct sched_policy p = policy_from_config(&c);
    AUTO_PTR(sched_free) struct sched *s = sched_new(&p);
    policy_load(s, &c);
    divvyd_config_done(&c); /* the scheduler keeps its own copy */
    assert_true(sched_account(s, "nlp", now, &got) && sched_account_is_leaf(s, "sims"));
    assert_string_equal(got.parent, "lab");
    assert_true(sched_account(s, "lab", now, &got) && got.weight == 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_empty_file_gives_the_defaults),
        cmocka_unit_test(times_weights_and_thresholds_are_taken),
        cmocka_unit_test(las_and_fairshare_preemption_are_opt_in),
        cmocka_unit_test(only_explicit_host_resources_are_set),
        cmocka_unit_test(accounts_are_a_tree_with_users),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
