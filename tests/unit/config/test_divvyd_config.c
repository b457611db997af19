#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/macros.h"
#include "base/text.h"
#include "config/divvyd_config.h"

static int parse(const char *text, struct divvyd_config *c, struct err *e)
{
    return divvyd_config_parse("divvy.yaml", text, strlen(text), c, e);
}

static void refused(const char *text, const char *expected)
{
    struct divvyd_config c;
    struct err e = ERR_INIT;
    assert_int_equal(parse(text, &c, &e), -EINVAL);
    assert_string_equal(e.text, expected);
}

static void nothing_written_means_the_defaults(void **state)
{
    (void)state;
    struct divvyd_config c;
    assert_int_equal(parse("", &c, NULL), 0);
    assert_int_equal(c.default_pool, POOL_OFF);
    assert_int_equal(c.default_mode, MODE_AUTO);
    assert_int_equal(c.mode_hold_us, 10 * CLOCK_MINUTE);
    assert_true(c.slice_activity);
    assert_int_equal(c.default_time_us, 0);
    assert_int_equal(c.retention_us, 30 * CLOCK_DAY);
    assert_int_equal(c.isolation, DEVICE_FILTER_AUTO);
    assert_int_equal(c.log_level, LOG_NOTE);
    assert_string_equal(c.operators, "divvy");
    assert_string_equal(c.cdi, "off");
    assert_int_equal(c.docker, DOCKER_OFF);
    assert_string_equal(c.docker_socket, "/run/docker.sock");
    assert_null(c.driver_root);
    assert_int_equal(c.account_count, 0);
    divvyd_config_done(&c);
}

static void the_default_policy_is_the_recommended_one(void **state)
{
    (void)state;
    const char *files[] = { "", "bind: auto\ntask_limits: {cpu: auto}" };
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        struct divvyd_config c;
        assert_int_equal(parse(files[i], &c, NULL), 0);
        assert_int_equal(c.gpu_mem, CONFIG_GPU_MEM_GROW);
        assert_int_equal(c.task_limits.cpu, TASK_LIMIT_WEIGHT);
        assert_int_equal(c.bind, CONFIG_BIND_INDEX);
        assert_true(c.shortest_first);
        assert_true(c.dominant_charge);
        assert_true(c.confine_containers);
        assert_int_equal(c.max_time_us, 0);
        divvyd_config_done(&c);
    }
}

static void a_retired_key_warns_only_if_its_value_made_a_difference(void **state)
{
    (void)state;
    const char *differing[] = { "soft_defaults: off", "adaptive_mig: off",
                                "smallest_gpu_first: off", "oom_rerun: on" };
    struct divvyd_config c;
    assert_int_equal(
        parse("soft_defaults: on\nadaptive_mig: on\nsmallest_gpu_first: on\noom_rerun: off", &c,
              NULL),
        0);
    assert_int_equal(c.config_warnings.count, 0);
    divvyd_config_done(&c);
    for (size_t i = 0; i < ARRAY_LEN(differing); i++) {
        auto_free char *expected = text_fmt(":1: %s has no effect since 0.9", differing[i]);
        assert_int_equal(parse(differing[i], &c, NULL), 0);
        assert_int_equal(c.config_warnings.count, 1);
        assert_non_null(strstr(c.config_warnings.list[0].text, expected));
        divvyd_config_done(&c);
    }
}

static void a_retired_key_is_never_suggested(void **state)
{
    (void)state;
    struct divvyd_config c;
    struct err e = ERR_INIT;
    assert_int_equal(parse("oom_reruns: on", &c, &e), -EINVAL);
    assert_null(strstr(e.text, "'oom_rerun'"));
}

static void server_is_as_written(const struct divvyd_config *c)
{
    assert_string_equal(c->driver_root, "/run/divvy-sim/root");
    assert_string_equal(c->cdi, "/etc/cdi/divvy.json");
    assert_int_equal(c->docker, DOCKER_PULL);
    assert_string_equal(c->docker_socket, "/srv/docker.sock");
    assert_int_equal(c->isolation, DEVICE_FILTER_REQUIRE);
    assert_int_equal(c->task_limits.memory, TASK_LIMIT_SHARE);
    assert_int_equal(c->task_limits.cpu, TASK_LIMIT_WEIGHT);
    assert_int_equal(c->task_limits.cpuset, TASK_LIMIT_SHARE);
    assert_int_equal(c->task_limits.pids, TASK_LIMIT_SHARE);
    assert_int_equal(c->task_limits.pids_max, 500);
    assert_true(c->node.memory == COUNT_EXPLICIT && c->node.mem_bytes == UINT64_C(480) << 30);
    assert_true(c->node.cpus == COUNT_EXPLICIT && c->node.cpu_milli == 62500);
    assert_true(c->between.keep_settings);
    assert_int_equal(c->log_level, LOG_INFO);
    assert_int_equal(c->default_pool, POOL_QUEUE);
    assert_int_equal(c->gpu_count, 2);
    assert_string_equal(c->gpus[0].which, "GPU-1");
    assert_int_equal(c->gpus[0].pool, POOL_QUEUE);
    assert_int_equal(c->gpus[0].mode, MODE_SLICES);
    assert_int_equal(c->gpus[1].pool, POOL_SLURM);
    assert_int_equal(c->gpus[1].mode, MODE_WHOLE);
    assert_int_equal(c->mode_hold_us, 90 * CLOCK_SECOND);
    assert_int_equal(c->mode_services.count, 2);
    assert_string_equal(c->mode_services.words[1], "nvidia-dcgm");
    assert_string_equal(c->prolog, "/etc/divvy/prolog");
    assert_null(c->epilog);
    assert_int_equal(c->prolog_time_us, 20 * CLOCK_SECOND);
}

static void queue_is_as_written(const struct divvyd_config *c)
{
    assert_string_equal(c->event_hook, "/etc/divvy/event");
    assert_int_equal(c->event_time_us, 5 * CLOCK_SECOND);
    assert_int_equal(c->idle.after_us, 30 * CLOCK_MINUTE);
    assert_int_equal(c->idle.grace_us, 10 * CLOCK_MINUTE);
    assert_int_equal(c->idle.then, IDLE_REQUEUE);
    assert_int_equal(c->idle.cpu_percent, 3);
    assert_string_equal(c->idle.exempt.words[0], "normal");
    assert_int_equal(c->keep.part_ppm, 125000);
    assert_int_equal(c->keep.for_us, CLOCK_HOUR);
    assert_int_equal(c->max_time_us, 2 * CLOCK_DAY);
    assert_string_equal(c->default_gpu, "a100");
    assert_int_equal(c->account_count, 3);
    const struct config_account *nlp = divvyd_config_account(c, "nlp");
    assert_int_equal(nlp->users.count, 2);
    assert_string_equal(nlp->users.words[1], "bob");
    assert_string_equal(nlp->groups.words[0], "nlp-lab");
    assert_true(nlp->share > 0.99 && nlp->share < 1.01);
    assert_true(divvyd_config_account(c, "lab")->share > 2.49);
    assert_null(divvyd_config_account(c, "vision"));
}

static void configured_values_are_read(void **state)
{
    (void)state;
    struct divvyd_config c;
    assert_int_equal(parse("driver_root: /run/divvy-sim/root\n"
                           "cdi: /etc/cdi/divvy.json\n"
                           "docker: pull\n"
                           "docker_socket: /srv/docker.sock\n"
                           "nvml: /usr/lib/libnvidia-ml.so.1\n"
                           "isolation: require\n"
                           "between_owners: {settings: keep, shared_memory: keep}\n"
                           "task_limits: {memory: share, cpuset: near, pids: 500}\n"
                           "node: {memory: 480G, cpus: 62.5}\n"
                           "log_level: info\n"
                           "cards:\n"
                           "  GPU-1: {mode: slices}\n"
                           "  0000:07:00.0: {pool: slurm}\n"
                           "  default: {pool: queue, mode: whole}\n"
                           "mode_hold: 90s\n"
                           "mode_services: [dcgm-exporter, nvidia-dcgm]\n"
                           "prolog: /etc/divvy/prolog\n"
                           "prolog_time: 20s\n"
                           "event_hook: /etc/divvy/event\n"
                           "event_time: 5s\n"
                           "keep: {part: 0.125, for: 1h}\n"
                           "idle: {after: 30m, then: requeue, cpu: 3, exempt: normal}\n"
                           "default_time: 1h\n"
                           "max_time: 2d\n"
                           "default_card: a100\n"
                           "accounts:\n"
                           "  lab: {share: 2.5}\n"
                           "  nlp: {users: [alice, bob], groups: nlp-lab}\n"
                           "  rest:\n",
                           &c, NULL),
                     0);
    server_is_as_written(&c);
    queue_is_as_written(&c);
    divvyd_config_done(&c);
}

static void asks(const char *text, const char *expected)
{
    struct divvyd_config c;
    assert_int_equal(parse(text, &c, NULL), 0);
    assert_int_equal(c.config_warnings.count, 1);
    assert_string_equal(c.config_warnings.list[0].code, "time_without_unit");
    assert_string_equal(c.config_warnings.list[0].text, expected);
    divvyd_config_done(&c);
}

static void a_time_without_a_unit_is_minutes_with_a_warning(void **state)
{
    (void)state;
    struct divvyd_config c;
    asks("kill_wait: 30\n", "divvy.yaml:1: kill_wait: 30 has no unit. It is read as minutes; write "
                            "30m, or 30s, 30h or 30d");
    asks("max_time: 7d\ndefault_time: 12:00\n", "divvy.yaml:2: default_time: 12:00 has no unit. It "
                                                "is read as minutes and seconds; write 12m00s, or "
                                                "12h00m");
    asks("idle: {after: 2, then: warn}\n",
         "divvy.yaml:1: after: 2 has no unit. It is read as minutes; write 2m, or 2s, 2h or 2d");
    assert_int_equal(parse("kill_wait: 30\ndefault_time: 12:00\nlas: [60, 2h]\n", &c, NULL), 0);
    assert_int_equal(c.kill_wait_us, 30 * CLOCK_MINUTE);
    assert_int_equal(c.default_time_us, 12 * CLOCK_MINUTE);
    assert_int_equal(c.las_us[0], CLOCK_HOUR);
    assert_int_equal(c.config_warnings.count, 3);
    divvyd_config_done(&c);
    assert_int_equal(parse("mode_hold: 0\nmax_time: 7-0\ndefault_time: 1:30:00\n", &c, NULL), 0);
    assert_int_equal(c.config_warnings.count, 0);
    divvyd_config_done(&c);
}

static void a_percentage_in_user_limits_is_ignored_with_a_warning(void **state)
{
    (void)state;
    struct divvyd_config c;
    assert_int_equal(parse("user_limits: {compute: 35%, running: 3}\n", &c, NULL), 0);
    assert_true(c.user_limits.compute_ppm == LIMIT_NONE);
    assert_int_equal(c.user_limits.running, 3);
    assert_int_equal(c.config_warnings.count, 1);
    assert_string_equal(
        c.config_warnings.list[0].text,
        "divvy.yaml:1: user_limits: compute: 35% has no effect since 0.9; remove it");
    divvyd_config_done(&c);
    refused("accounts: {nlp: {user_limits: {compute: 50%}}}\n",
            "divvy.yaml:1:41: compute: write a number of GPUs, like 2.5, not a percentage");
}

static void nothing_is_deleted_by_a_number_without_a_unit(void **state)
{
    (void)state;
    struct divvyd_config c;
    asks("usage_retention: 400\n",
         "divvy.yaml:1: usage_retention: 400 has no unit. It is read as minutes; write 400m, or "
         "400s, 400h or 400d. Nothing is deleted until it has a unit");
    assert_int_equal(parse("retention: 30\nusage_retention: 400\n", &c, NULL), 0);
    assert_int_equal(c.retention_us, CONFIG_KEEP_ALL_US);
    assert_int_equal(c.usage_retention_us, CONFIG_KEEP_ALL_US);
    divvyd_config_done(&c);
    assert_int_equal(parse("retention: 30m\nusage_retention: 0\n", &c, NULL), 0);
    assert_int_equal(c.retention_us, 30 * CLOCK_MINUTE);
    assert_int_equal(c.usage_retention_us, 0);
    divvyd_config_done(&c);
}

static void an_unknown_key_is_refused_with_the_nearest(void **state)
{
    (void)state;
    refused("mode_hodl: 10m\n", "divvy.yaml:1:1: there is no key 'mode_hodl' here; did you mean "
                                "'mode_hold'? (see divvy.yaml(5))");
    refused(
        "accounts:\n  nlp: {user: [alice]}\n",
        "divvy.yaml:2:9: there is no key 'user' here; did you mean 'users'? (see divvy.yaml(5))");
    refused("accounts:\n  nlp: {zzz: 1}\n",
            "divvy.yaml:2:9: there is no key 'zzz' here; valid keys: users, groups, "
            "share, parent, user_shares, inside, limits, user_limits (see divvy.yaml(5))");
    refused("task_limits:\ncpuset: near\n", "divvy.yaml:2:1: there is no key 'cpuset' here; it "
                                            "belongs under 'task_limits' (see divvy.yaml(5))");
    refused("gpu: {}\n",
            "divvy.yaml:1:1: there is no key 'gpu' here; did you mean 'gpus'? (see divvy.yaml(5))");
    refused("zzz: 1\n", "divvy.yaml:1:1: there is no key 'zzz' here (see divvy.yaml(5))");
    refused("longest_job_time: 1d\n", "divvy.yaml:1:1: there is no key 'longest_job_time' here; "
                                      "the nearest keys: event_time, prolog_time, long_jobs, "
                                      "default_time, max_time (see divvy.yaml(5))");
}

static void bad_values_are_refused_at_their_place(void **state)
{
    (void)state;
    refused("isolation: strict\n",
            "divvy.yaml:1:12: isolation: 'strict' is not one of auto, require or none");
    refused(
        "cdi: run/divvy.json\n",
        "divvy.yaml:1:6: cdi: 'run/divvy.json' is neither on, off nor an absolute path that ends "
        "with .json");
    refused("driver_root: sim/root\n",
            "divvy.yaml:1:14: driver_root: 'sim/root' must be an absolute path, beginning with /");
    refused("reservations: 0\n", "divvy.yaml:1:15: reservations: 0 is out of range, 1 to 64 works");
    refused("first_job_id: 0\n",
            "divvy.yaml:1:15: first_job_id: 0 is out of range, 1 to 2000000000 works");
    refused("reservations: 65\n",
            "divvy.yaml:1:15: reservations: 65 is out of range, 1 to 64 works");
    refused("mode_hold: soon\n", "divvy.yaml:1:12: mode_hold: 'soon' is not a time; write it like "
                                 "90s, 45m, 2h30m or 1:30:00");
    refused("default_card: nvidia\n",
            "divvy.yaml:1:15: default_card: 'nvidia' is not a GPU model; write it like a100, "
            "h100-80gb or a100,rtx4090");
    refused("default_time: 3h\nmax_time: 2h\n",
            "divvy.yaml:1:15: default_time is longer than max_time");
    refused(
        "long_jobs: {over: 1d}\n",
        "divvy.yaml:1:12: long_jobs needs spare_gpus or per_user, as in {over: 1d, spare_gpus: 1}");
    refused("long_jobs: {over: 1d, spare_gpus: some}\n",
            "divvy.yaml:1:35: spare_gpus must be auto or a number from 1 to 1024");
    refused("keep: {part: 0.1}\n", "divvy.yaml:1:7: for is missing");
    refused("keep: {part: 2, for: 1h}\n",
            "divvy.yaml:1:14: part must be between 0 and 1, like 0.1 for a tenth");
    refused("accounts: [nlp]\n", "divvy.yaml:1:11: accounts must be a map of names, not a list");
    refused("cards:\n  gpu0: {pool: queue}\n",
            "divvy.yaml:2:3: 'gpu0' is neither 'default', 'managed', a UUID (GPU-...) nor a "
            "PCI address (0000:07:00.0); divvy gpus --json lists them");
}

static void account_names_are_validated(void **state)
{
    (void)state;
    refused("accounts:\n  'a b': {}\n", "divvy.yaml:2:3: accounts: 'a b' is not a valid name; use "
                                        "up to 32 letters, digits, '.', '_' and '-'");
}

static const struct config_account *account(const struct divvyd_config *c, const char *name)
{
    const struct config_account *a = divvyd_config_account(c, name);
    assert_non_null(a);
    return a;
}

static void accounts_form_a_tree_with_limits(void **state)
{
    (void)state;
    struct divvyd_config c;
    assert_int_equal(
        parse("accounts:\n"
              "  nlp: {parent: lab, user_shares: {alice: 2.5, bob: 0}}\n"
              "  lab: {share: 0, limits: {cards: 6, compute: 2.5, memory: 0, submits: 100/30m}}\n"
              "  sims: {parent: lab, inside: las, user_limits: {running: 4, pending: 0,\n"
              "         slices: {1g.10gb: 7, 2g.20gb: 0}, max_time: 2h, submits: 5/s}}\n"
              "limits: {running: 100}\n"
              "las: [30m, 2h, 1d]\n",
              &c, NULL),
        0);
    const struct config_account *lab = account(&c, "lab"), *sims = account(&c, "sims");
    assert_string_equal(account(&c, "nlp")->parent, "lab");
    assert_int_equal(account(&c, "nlp")->user_share_count, 2);
    assert_string_equal(account(&c, "nlp")->user_shares[1].user, "bob");
    assert_int_equal(lab->limits.gpus, 6);
    assert_int_equal(lab->limits.compute_ppm, 2500000);
    assert_int_equal(lab->limits.mem_ppm, 0);
    assert_int_equal(lab->limits.submits, 100);
    assert_int_equal(lab->limits.submits_per_us, 30 * CLOCK_MINUTE);
    assert_true(lab->limits.running == LIMIT_NONE);
    assert_int_equal(sims->inside, INSIDE_LAS);
    assert_int_equal(sims->user_limits.slice_count, 2);
    assert_string_equal(sims->user_limits.slices[0].profile, "1g.10gb");
    assert_int_equal(sims->user_limits.slices[1].max, 0);
    assert_int_equal(sims->user_limits.time_us, 2 * CLOCK_HOUR);
    assert_int_equal(sims->user_limits.submits_per_us, CLOCK_SECOND);
    assert_int_equal(c.limits.running, 100);
    assert_int_equal(c.las_count, 3);
    assert_int_equal(c.las_us[2], CLOCK_DAY);
    divvyd_config_done(&c);
}

static void qos_definitions_are_read(void **state)
{
    (void)state;
    struct divvyd_config c;
    assert_int_equal(parse("qos:\n"
                           "  urgent: {priority: 10, charge: 2, preempts: [spare, normal]}\n"
                           "  spare: {charge: 0.1, preempt: \"signal:USR1\", grace: 90s}\n"
                           "default_qos: spare\n"
                           "order: {share: 2, age: 0.5, size: -1, age_max: 3d}\n"
                           "charge: {a30: 0.25}\n",
                           &c, NULL),
                     0);
    const struct qos *urgent = divvyd_config_qos(&c, "urgent");
    const struct qos *spare = divvyd_config_qos(&c, "spare");
    assert_int_equal(urgent->priority, 10);
    assert_string_equal(urgent->preempts[1], "normal");
    assert_true(qos_may_preempt(urgent, spare));
    assert_int_equal(spare->grace_us, 90 * CLOCK_SECOND);
    assert_string_equal(c.default_qos, "spare");
    assert_true(c.order.size < 0 && c.order.age > 0.4);
    struct gpu_model a30 = { .name = "NVIDIA A30" }, a100 = { .name = "NVIDIA A100-SXM4-80GB" };
    assert_true(divvyd_config_charge(&c, &a30) < 0.3);
    assert_true(divvyd_config_charge(&c, &a100) > 0.9);
    divvyd_config_done(&c);
}

static void invalid_accounts_and_qos_are_rejected(void **state)
{
    (void)state;
    refused("accounts:\n  a: {parent: b}\n", "divvy.yaml:2:15: parent: there is no account 'b'");
    refused("accounts:\n  a: {parent: b}\n  b: {parent: a}\n",
            "divvy.yaml:3:15: parent: a cannot be its own parent");
    refused("accounts:\n  a: {inside: fifo}\n  b: {parent: a}\n",
            "divvy.yaml:2:15: inside: remove this key; a has sub-accounts (b), which are always "
            "ordered by fair-share");
    refused(
        "limits: {card: 2}\n",
        "divvy.yaml:1:10: there is no key 'card' here; did you mean 'gpus'? (see divvy.yaml(5))");
    refused("limits: {submits: 60}\n",
            "divvy.yaml:1:19: submits: '60' is not a rate; write it like "
            "60/h, 5/s or 100/30m");
    refused("limits: {slices: {big: 1}}\n",
            "divvy.yaml:1:19: slices: 'big' is not a profile, like 1g.10gb");
    refused("qos:\n  a: {preempts: [b]}\n", "divvy.yaml:2:17: preempts: there is no QOS 'b'");
    refused("qos:\n  a: {preempts: [b], preempt: requeue}\n  b: {preempts: [a], preempt: cancel}\n",
            "divvy.yaml:2:17: preempts: a preempts b, which in turn preempts a, so their jobs "
            "might never finish; break the cycle");
    refused("qos:\n  a: {preempts: [b], preempt: requeue}\n  b: {preempts: [c], preempt: requeue}\n"
            "  c: {preempts: [a], preempt: requeue}\n",
            "divvy.yaml:2:17: preempts: a preempts b, which in turn preempts a, so their jobs "
            "might never finish; break the cycle");
    refused("qos:\n  a: {preempt: kill}\n",
            "divvy.yaml:2:16: preempt: 'kill' is not a preemption "
            "mode; use never, pause, requeue, cancel or signal:NAME");
    refused("qos:\n  a: {accounts: [b]}\n", "divvy.yaml:2:17: accounts: there is no account 'b'");
    refused("default_qos: fast\n", "divvy.yaml:1:14: default_qos: there is no QOS 'fast'");
    refused("las: [2h, 1h]\n",
            "divvy.yaml:1:11: las: each time must be longer than the previous one");
}

static void unmanaged_are(const char *text, int action, int64_t after_us)
{
    struct divvyd_config c;
    struct err e = ERR_INIT;
    if (parse(text, &c, &e) < 0)
        fail_msg("%s", e.text);
    assert_int_equal(c.unmanaged.action, action);
    assert_int_equal(c.unmanaged.end_after_us, after_us);
    divvyd_config_done(&c);
}

static void terminating_unmanaged_processes_is_opt_in(void **state)
{
    (void)state;
    unmanaged_are("", UNMANAGED_REPORT, 10 * CLOCK_MINUTE);
    unmanaged_are("strangers: report\n", UNMANAGED_REPORT, 10 * CLOCK_MINUTE);
    unmanaged_are("strangers: end\n", UNMANAGED_END, 10 * CLOCK_MINUTE);
    unmanaged_are("strangers: {expected: gdm}\n", UNMANAGED_REPORT, 10 * CLOCK_MINUTE);
    unmanaged_are("strangers: {end: {after: 5m}}\n", UNMANAGED_END, 5 * CLOCK_MINUTE);
    unmanaged_are("strangers: {end: 5m}\n", UNMANAGED_END, 5 * CLOCK_MINUTE);
    unmanaged_are("strangers: {action: report, end: {after: 5m}}\n", UNMANAGED_REPORT,
                  5 * CLOCK_MINUTE);
    refused("strangers: ignore\n",
            "divvy.yaml:1:12: strangers: 'ignore' is not one of report, terminate or refuse");
    refused("strangers: {end: {after: 0s}}\n", "divvy.yaml:1:18: after must be 1s or more");
}

static void renamed_keys_and_values_have_two_names(void **state)
{
    (void)state;
    static const char *const files[] = {
        "gpus: {default: {pool: queue}}\ndefault_gpu_type: a100\nlimits: {gpus: 3}\n"
        "unmanaged: {terminate: 5m, action: terminate}\nidle: {after: 1h, then: terminate}\n"
        "sharing: {bypass: terminate}\n",
        "cards: {default: {pool: queue}}\ndefault_card: a100\nlimits: {cards: 3}\n"
        "strangers: {end: 5m, action: end}\nidle: {after: 1h, then: end}\n"
        "sharing: {bypass: end}\n",
    };
    for (size_t i = 0; i < 2; i++) {
        struct divvyd_config c;
        assert_int_equal(parse(files[i], &c, NULL), 0);
        assert_int_equal(c.default_pool, POOL_QUEUE);
        assert_string_equal(c.default_gpu, "a100");
        assert_int_equal(c.limits.gpus, 3);
        assert_int_equal(c.unmanaged.action, UNMANAGED_END);
        assert_int_equal(c.unmanaged.end_after_us, 5 * CLOCK_MINUTE);
        assert_int_equal(c.idle.then, IDLE_END);
        assert_true(c.sharing.end_bypass);
        divvyd_config_done(&c);
    }
    refused("gpus: {managed: yes}\ncards: {default: {pool: queue}}\n",
            "divvy.yaml:2:1: 'cards' is another name for 'gpus'; keep only one of them");
    refused("unmanaged: {end: 1m, terminate: 2m}\n",
            "divvy.yaml:1:13: 'end' is another name for 'terminate'; keep only one of them");
    refused("default_gpu: a100\n", "divvy.yaml:1:1: there is no key 'default_gpu' here; did you "
                                   "mean 'default_gpu_type'? (see divvy.yaml(5))");
}

static void refuse_takes_units_and_combines_with_end(void **state)
{
    (void)state;
    const char *text = "strangers: {action: refuse, end: 5m, allow: [a.b, c.slice, d@1.service]}\n";
    struct divvyd_config c;
    assert_int_equal(divvyd_config_parse("divvy.yaml", text, strlen(text), &c, NULL), 0);
    assert_true(c.unmanaged.refuse);
    assert_int_equal(c.unmanaged.action, UNMANAGED_END);
    assert_int_equal(c.unmanaged.allow.count, 3);
    assert_string_equal(c.unmanaged.allow.words[0], "a.b.service");
    assert_string_equal(c.unmanaged.allow.words[1], "c.slice");
    assert_string_equal(c.unmanaged.allow.words[2], "d@1.service");
    divvyd_config_done(&c);
    unmanaged_are("strangers: refuse\n", UNMANAGED_REPORT, 10 * CLOCK_MINUTE);
    const char *const invalid[] = { "", "../x", "a b", "a.timer", "d@.service", "-.slice", NULL };
    for (const char *const *word = invalid; *word; word++)
        assert_null(config_unit_name(*word));
    refused("strangers: {allow: [a/b]}\n",
            "divvy.yaml:1:20: allow: 'a/b' is not the name of a systemd service, slice "
            "or scope, such as netdata.service");
    refused("strangers: {cgroup: /a/../..}\n",
            "divvy.yaml:1:21: cgroup must be a path as in /proc/self/cgroup");
}

static void services_have_users_gpus_a_group_and_ports(void **state)
{
    (void)state;
    struct divvyd_config c;
    assert_int_equal(parse("services: {users: [alice, bob], gpus: 2, group: www}\n", &c, NULL), 0);
    assert_string_equal(c.services.users.words[1], "bob");
    assert_int_equal(c.services.gpus, 2);
    assert_string_equal(c.services.group, "www");
    assert_int_equal(c.services.last_port, 20999);
    divvyd_config_done(&c);
    assert_int_equal(parse("services: {ports: 65526-65535}\n", &c, NULL), 0);
    assert_int_equal(c.services.first_port, 65526);
    assert_int_equal(c.services.gpus, 0);
    divvyd_config_done(&c);
    static const char *const invalid[] = { "20000", "80-9000", "3000-2000", "2000-70000", "[1]" };
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        auto_free char *text = text_fmt("services: {ports: %s}\n", invalid[i]);
        refused(text,
                "divvy.yaml:1:19: ports must be a range within 1024-65535, such as 20000-20999");
    }
    refused("services: {ports: 2000-2008}\n",
            "divvy.yaml:1:19: ports: the range is too small; each replica needs 10 ports");
    assert_int_equal(parse("services: {gpus: 0}\n", &c, NULL), -EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_written_means_the_defaults),
        cmocka_unit_test(configured_values_are_read),
        cmocka_unit_test(renamed_keys_and_values_have_two_names),
        cmocka_unit_test(refuse_takes_units_and_combines_with_end),
        cmocka_unit_test(services_have_users_gpus_a_group_and_ports),
        cmocka_unit_test(a_time_without_a_unit_is_minutes_with_a_warning),
        cmocka_unit_test(a_percentage_in_user_limits_is_ignored_with_a_warning),
        cmocka_unit_test(nothing_is_deleted_by_a_number_without_a_unit),
        cmocka_unit_test(an_unknown_key_is_refused_with_the_nearest),
        cmocka_unit_test(bad_values_are_refused_at_their_place),
        cmocka_unit_test(the_default_policy_is_the_recommended_one),
        cmocka_unit_test(a_retired_key_warns_only_if_its_value_made_a_difference),
        cmocka_unit_test(a_retired_key_is_never_suggested),
        cmocka_unit_test(account_names_are_validated),
        cmocka_unit_test(accounts_form_a_tree_with_limits),
        cmocka_unit_test(qos_definitions_are_read),
        cmocka_unit_test(invalid_accounts_and_qos_are_rejected),
        cmocka_unit_test(terminating_unmanaged_processes_is_opt_in),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
