#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "daemon/gpus/gpus.h"
#include "daemon/daemon.h"
#include "daemon/unmanaged/process_origin.h"
#include "daemon/unmanaged/policy.h"
#include "daemon/unmanaged/internal.h"
#include "daemon/unmanaged/unmanaged.h"
#include "daemon/unmanaged/process_tracker.h"
#include "host/jobdir/jobdir.h"

enum { ROOT = 0, GDM = 120, ALICE = 1001, BERT };

/* ---- classification ---- */

static void a_process_that_is_accounted_for_is_not_unmanaged(void **state)
{
    (void)state;
    struct process_observation s = { .uid = ALICE };
    assert_int_equal(process_class(&s), PROCESS_CLASS_UNMANAGED);
    s.expected = true;
    assert_int_equal(process_class(&s), PROCESS_CLASS_EXPECTED);
    s.scheduled = true;
    assert_int_equal(process_class(&s), PROCESS_CLASS_SCHEDULER);
    s.leased = true;
    assert_int_equal(process_class(&s), PROCESS_CLASS_LEASE);
    s.of_job = true;
    assert_int_equal(process_class(&s), PROCESS_CLASS_JOB);
}

static void jobs_run_beside_small_exempt_processes(void **state)
{
    (void)state;
    assert_int_equal(process_standing(PROCESS_CLASS_UNMANAGED, false), OWNERSHIP_UNMANAGED);
    assert_int_equal(process_standing(PROCESS_CLASS_SERVICE, true), OWNERSHIP_EXEMPT);
    assert_int_equal(process_standing(PROCESS_CLASS_EXPECTED, false), OWNERSHIP_EXEMPT);
    assert_int_equal(process_standing(PROCESS_CLASS_EXPECTED, true), OWNERSHIP_MANAGED);
    assert_int_equal(process_standing(PROCESS_CLASS_LEASE, false), OWNERSHIP_MANAGED);
}

/* Any user can name a program Xorg. One that only draws still counts as a display server. */
static void a_name_alone_makes_no_service(void **state)
{
    (void)state;
    struct process_observation s = { .uid = ALICE, .service = true };
    assert_int_equal(process_class(&s), PROCESS_CLASS_UNMANAGED);
    s.graphics = true;
    assert_int_equal(process_class(&s), PROCESS_CLASS_SERVICE);
    s = (struct process_observation){ .uid = GDM, .service = true, .leased = true };
    assert_int_equal(process_class(&s), PROCESS_CLASS_SERVICE);
    s = (struct process_observation){ .uid = ROOT };
    assert_int_equal(process_class(&s), PROCESS_CLASS_UNMANAGED);
}

static void regular_users_are_recognized_by_uid(void **state)
{
    (void)state;
    const uid_t persons[] = { 1000, 1001, 60000, 61184, 63802, 65519, 100000 };
    const uid_t others[] = { 0, 999, 65534, (uid_t)-1 };
    for (size_t i = 0; i < sizeof persons / sizeof *persons; i++)
        assert_true(uid_is_regular_user(persons[i]));
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(uid_is_regular_user(others[i]));

    const char *unit = "0::/system.slice/dcgm-exporter.service\n";
    assert_true(uid_is_dynamic_user(63802, unit));
    assert_false(uid_is_dynamic_user(63802, "0::/user.slice/user-63802.slice/session-3.scope\n"));
    assert_false(uid_is_dynamic_user(1000, unit));
    struct process_observation monitor = { .uid = 63802, .service = true };
    assert_int_equal(process_class(&monitor), PROCESS_CLASS_UNMANAGED);
    monitor.dynamic_user = true;
    assert_int_equal(process_class(&monitor), PROCESS_CLASS_SERVICE);
}

static void the_cgroup_identifies_the_origin(void **state)
{
    (void)state;
    assert_true(cgroup_is_service("0::/system.slice/jupyterhub.service\n"));
    assert_true(cgroup_is_service("0::/system.slice/system-serve.slice/serve@1.service/a\n"));
    assert_false(cgroup_is_service("0::/system.slice/cron.service\n"));
    assert_false(cgroup_is_service("0::/user.slice/user-1001.slice/session-3.scope\n"));
    assert_false(cgroup_is_service("0::/user.slice/user-1001.slice/user@1001.service/app\n"));
    assert_true(cgroup_is_of_unit("0::/system.slice/ollama.service\n", "ollama"));
    assert_true(cgroup_is_of_unit("0::/system.slice/docker-12ab.scope\n", "docker.service"));
    assert_false(cgroup_is_of_unit("0::/system.slice/ollama-web.service\n", "ollama"));
    assert_true(cgroup_is_container("0::/system.slice/docker-12ab.scope\n"));
    assert_false(cgroup_is_container("0::/user.slice/user-1001.slice/libpod-12.scope\n"));
    assert_true(cgroup_is_of_pool("0::/system.slice/slurmstepd.scope/job_7\n", POOL_SLURM));
    assert_false(cgroup_is_of_pool("0::/system.slice/slurmstepd.scope/job_7\n", POOL_QUEUE));
    assert_true(cgroup_is_of_pool("0::/kubepods.slice/pod7\n", POOL_KUBERNETES));
    assert_int_equal(cgroup_slurm_job("0::/system.slice/slurmstepd.scope/job_7\n"), 7);
    assert_int_equal(cgroup_slurm_job("5:pids:/\n4:devices:/slurm_n1/uid_9/job_81/step_0\n"), 81);
    assert_int_equal(cgroup_slurm_job("0::/system.slice/slurmd.service\n"), 0);
    assert_int_equal(cgroup_slurm_job("0::/slurm/job_7x\n"), 0);
    assert_int_equal(cgroup_slurm_job("0::/ci/job_7\n"), 0);
}

static void the_owner_comes_from_the_kernel(void **state)
{
    (void)state;
    struct process_origin o;
    pid_t pid = fork();
    if (pid == 0)
        _exit(0);
    siginfo_t ended;
    assert_int_equal(waitid(P_PID, (id_t)pid, &ended, WEXITED | WNOWAIT), 0);
    uint64_t start = jobdir_start_ticks(pid);
    assert_true(process_origin_read(pid, start, NULL, &o)); /* a zombie may still hold a GPU */
    assert_int_equal(o.uid, geteuid());
    process_origin_done(&o);
    assert_false(process_origin_read(pid, start + 1, NULL, &o)); /* a reused PID */
    assert_null(o.cgroups);
    (void)waitpid(pid, NULL, 0);
    assert_false(process_origin_read(pid, start, NULL, &o));
}

static void the_outermost_slurmstepd_names_the_job(void **state)
{
    (void)state;
    int ends[2];
    char task[16] = "";
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    pid_t step = fork();
    if (step == 0) {
        if (dup2(ends[1], STDIN_FILENO) >= 0 && dup2(ends[1], STDOUT_FILENO) >= 0)
            execlp(
                "bash", "slurmstepd: [815.batch]", "--norc", "-c",
                "(exec -a 'slurmstepd: [9.0]' bash --norc -c '(echo $BASHPID; read); :'); :", NULL);
        _exit(127);
    }
    close(ends[1]);
    assert_true(read(ends[0], task, sizeof task - 1) > 0);
    uint32_t own = process_origin_slurm_job(step); /* the tests may run in a job themselves */
    assert_int_equal(process_origin_slurm_job((pid_t)strtol(task, NULL, 10)), own ? own : 815);
    close(ends[0]);
    assert_int_equal(waitpid(step, NULL, 0), step);
}

/* ---- actions ---- */

static void next_is(const struct unmanaged_observation *s, enum unmanaged_action what)
{
    assert_int_equal(unmanaged_next_action(s), what);
}

static void a_process_is_reported_then_warned_then_terminated(void **state)
{
    (void)state;
    struct unmanaged_observation s = {
        .warned_us = -1, .ended_us = -1, .after_us = 10, .kill_wait_us = 3
    };
    next_is(&s, UNMANAGED_KEEP); /* the user name is being resolved */
    s.named = true;
    next_is(&s, UNMANAGED_NOTIFY);
    s.reported = true;
    next_is(&s, UNMANAGED_KEEP);
    s.may_end = true;
    next_is(&s, UNMANAGED_WARN);
    s.warned_us = 9;
    next_is(&s, UNMANAGED_KEEP);
    s.warned_us = 10;
    next_is(&s, UNMANAGED_TERM);
    s.ended_us = 2;
    next_is(&s, UNMANAGED_KEEP);
    s.ended_us = 3;
    next_is(&s, UNMANAGED_KILL);
    s.killed = true;
    next_is(&s, UNMANAGED_KEEP);
}

/* ---- tracking across snapshots ---- */

static struct process_tracker all;
static const struct allocation gpu0 = { .kind = ALLOCATION_GPU,
                                        .gi = NOT_AN_INSTANCE,
                                        .ci = NOT_AN_INSTANCE,
                                        .gpu_uuid = "GPU-0",
                                        .compute_ppm = 1000000,
                                        .mem_ppm = 1000000 };

static int forget(void **state)
{
    (void)state;
    process_tracker_done(&all);
    return 0;
}

static struct gpu_process process(pid_t pid, uint64_t start, uid_t uid, const char *name)
{
    struct gpu_process p = { .pid = pid, .start_ticks = start, .uid = uid, .gi = NOT_AN_INSTANCE };
    (void)snprintf(p.name, sizeof p.name, "%s", name);
    return p;
}

/* One snapshot at `second`, of a GPU with only that process, or with none for NULL. */
static struct tracked_process *look(int64_t second, const struct gpu_process *p, int64_t began)
{
    struct tracked_process *v = NULL;
    process_tracker_begin(&all);
    if (p)
        v = process_tracker_observe(&all, &gpu0, p, began * CLOCK_SECOND, second * CLOCK_SECOND);
    (void)process_tracker_end(&all, second * CLOCK_SECOND);
    return v;
}

static void a_process_is_charged_from_its_arrival(void **state)
{
    (void)state;
    struct gpu_process p = process(7, 1, ALICE, "train"), q = process(8, 2, BERT, "train");
    struct tracked_process *v = look(100, &p, 40);
    assert_int_equal(v->since_us, 40 * CLOCK_SECOND); /* already there at the first snapshot */
    assert_int_equal(v->unpaid_us, 100 * CLOCK_SECOND);
    v = look(102, &p, 40);
    assert_int_equal(v->unpaid_us, 100 * CLOCK_SECOND);
    v = look(104, &q, 103);
    assert_int_equal(v->unpaid_us, 103 * CLOCK_SECOND);
    assert_int_equal(all.count, 2); /* alice may come back */
    p = process(9, 3, BERT, "late");
    v = look(106, &p, 50); /* it started long ago, and opens the GPU now */
    assert_int_equal(v->unpaid_us, 106 * CLOCK_SECOND);
    assert_int_equal(v->since_us, 106 * CLOCK_SECOND);
}

static void a_reused_pid_is_another_process(void **state)
{
    (void)state;
    struct gpu_process p = process(7, 1, ALICE, "train"), q = process(7, 5, BERT, "other");
    look(100, &p, 40)->reported_us = 1;
    struct tracked_process *v = look(102, &q, 101);
    assert_int_equal(v->reported_us, 0);
    assert_int_equal(v->uid, BERT);
    assert_true(tracked_process_is_unmanaged(v));
    assert_false(tracked_process_is_unmanaged(all.list[0]));
}

static void a_restarted_program_is_not_reported_again(void **state)
{
    (void)state;
    struct gpu_process p = process(7, 1, ALICE, "train"), q = process(9, 5, ALICE, "train");
    struct tracked_process *v = look(100, &p, 40);
    v->reported_us = v->warned_us = 100 * CLOCK_SECOND;
    v->ended_us = 101;
    (void)look(102, NULL, 0);
    v = look(300, &q, 299);
    assert_int_equal(v->warned_us, 100 * CLOCK_SECOND);
    assert_int_equal(v->ended_us, 0); /* SIGTERM went to the previous process */
    assert_int_equal(v->pid, 9);
    (void)look(302, NULL, 0);
    (void)look(1000, NULL, 0);
    assert_int_equal(all.count, 0);
}

static void an_unresponsive_gpu_keeps_its_processes(void **state)
{
    (void)state;
    struct gpu_process p = process(7, 1, ALICE, "train");
    struct tracked_process *v = look(100, &p, 40);
    process_tracker_begin(&all);
    process_tracker_keep_gpu(&all, "GPU-0");
    assert_false(process_tracker_end(&all, 102 * CLOCK_SECOND));
    assert_true(tracked_process_is_unmanaged(v));
    assert_int_equal(v->seen_us, 100 * CLOCK_SECOND);
}

static void process_names_are_made_printable(void **state)
{
    (void)state;
    struct gpu_process p = process(7, 1, ALICE, "a\033[2J\n");
    assert_string_equal(look(100, &p, 40)->name, "a?[2J?");
}

static void tracked_processes_survive_a_restart(void **state)
{
    (void)state;
    struct gpu_process p = process(7, 1, ALICE, "train");
    struct process_tracker next = { .list = NULL };
    look(100, &p, 40)->reported_us = 5;
    auto_json json_t *j = process_tracker_to_json(&all);
    process_tracker_from_json(j, &next);
    process_tracker_done(&all);
    all = next;
    struct tracked_process *v = look(160, &p, 40);
    assert_int_equal(all.count, 1);
    assert_int_equal(v->reported_us, 5);
    /* including the time while divvyd was down */
    assert_int_equal(v->unpaid_us, 100 * CLOCK_SECOND);
    process_tracker_done(&all);
    json_put_text(j, "boot", "another");
    process_tracker_from_json(j, &all);
    assert_int_equal(all.count, 0);
}

/* ---- usage and holders ---- */

static struct tracked_process *add(struct process_tracker *to, struct allocation part, uid_t uid,
                                   pid_t pid)
{
    struct gpu_process p = process(pid, 1, uid, "train");
    return process_tracker_observe(to, &part, &p, 0, 10 * CLOCK_SECOND);
}

static void several_users_split_an_allocations_time(void **state)
{
    (void)state;
    struct unmanaged_state s = { .charged_us = 0 };
    struct daemon d = { .unmanaged = &s };
    gpus_open(&d, &daemon_inventory_callbacks);
    (void)add(&s.visitors, gpu0, ALICE, 7);
    (void)add(&s.visitors, gpu0, ALICE, 8);
    (void)add(&s.visitors, gpu0, BERT, 9);
    for (size_t i = 0; i < s.visitors.count; i++)
        s.visitors.list[i]->unpaid_us = 8 * CLOCK_SECOND;
    unmanaged_charge(&d, 10 * CLOCK_SECOND);
    assert_int_equal(s.tab_count, 2);
    assert_true(s.unbilled[0].used_us == 1e6 && s.unbilled[1].used_us == 1e6);
    assert_int_equal(s.unbilled[0].from_boot_us, 8 * CLOCK_SECOND);
    s.visitors.list[2]->whose = PROCESS_CLASS_LEASE;
    unmanaged_charge(&d, 10 * CLOCK_SECOND);
    assert_true(s.unbilled[0].used_us == 3e6 && s.unbilled[1].used_us == 1e6);
    unbilled_usage_done(&s);
    process_tracker_done(&s.visitors);
    gpus_close(&d);
}

static void a_process_holds_its_slice_but_a_monitor_does_not(void **state)
{
    (void)state;
    struct slice slices[3] = { { .gi = 3 }, { .gi = 4 }, { .gi = 5 } };
    struct inventory_allocation parts[3] = { { .generation = 1 },
                                             { .generation = 2 },
                                             { .generation = 3 } };
    struct inventory_gpu c = { .gpu = { .uuid = "GPU-0", .slices = slices, .slice_count = 3 },
                               .slices = parts };
    struct unmanaged_state s = { .charged_us = 0 };
    struct daemon d = { .unmanaged = &s };
    gpus_open(&d, &daemon_inventory_callbacks);
    *gpus_cached_inventory(&d) = (struct inventory){ .gpus = &c, .gpu_count = 1 };
    struct allocation part = { .kind = ALLOCATION_SLICE, .gpu_uuid = "GPU-0", .gi = 3 };
    (void)add(&s.visitors, part, ALICE, 7);
    part.gi = 4;
    add(&s.visitors, part, ROOT, 8)->whose = PROCESS_CLASS_SERVICE;
    unmanaged_mark_allocations(&d);
    assert_int_equal(parts[0].holder.kind, HOLDER_UNMANAGED);
    assert_int_equal(parts[0].holder.pid, 7);
    assert_int_equal(parts[1].holder.kind, HOLDER_NOBODY);
    assert_true(parts[1].in_use); /* it cannot be destroyed while it is open */
    assert_int_equal(parts[2].holder.kind, HOLDER_NOBODY);
    assert_int_equal(c.holder.kind, HOLDER_NOBODY);
    process_tracker_done(&s.visitors);
    gpus_close(&d);
}

static void windows_and_mps_servers_are_tolerated_while_small(void **state)
{
    (void)state;
    struct process_observation window = { .uid = ALICE, .graphics = true };
    struct process_observation mps = { .uid = ALICE, .mps_server = true };
    struct process_observation compute = { .uid = ALICE, .small = true };
    assert_int_equal(process_class(&window), PROCESS_CLASS_UNMANAGED);
    assert_int_equal(process_class(&mps), PROCESS_CLASS_UNMANAGED);
    assert_int_equal(process_class(&compute), PROCESS_CLASS_UNMANAGED);
    window.small = mps.small = true;
    assert_int_equal(process_class(&window), PROCESS_CLASS_SERVICE);
    assert_int_equal(process_class(&mps), PROCESS_CLASS_SERVICE);
    window.leased = true;
    assert_int_equal(process_class(&window), PROCESS_CLASS_LEASE);
}

static void a_lease_excludes_only_known_other_users(void **state)
{
    (void)state;
    struct lease_request l = { .kind = LEASE_KIND_MANUAL, .uid = ALICE };
    assert_true(lease_admits(&l, ALICE, false));
    assert_true(lease_admits(&l, ROOT, false));
    assert_true(lease_admits(&l, (uid_t)-1, false));
    assert_true(lease_admits(&l, BERT, true));
    assert_false(lease_admits(&l, BERT, false));
    assert_false(lease_admits(&l, GDM, false));
    l = (struct lease_request){ .kind = "vm", .uid = ALICE };
    assert_true(lease_admits(&l, GDM, false));
    assert_false(lease_admits(&l, BERT, false));
    l.uid = (uid_t)-1;
    assert_true(lease_admits(&l, BERT, false));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_process_that_is_accounted_for_is_not_unmanaged),
        cmocka_unit_test(jobs_run_beside_small_exempt_processes),
        cmocka_unit_test(a_name_alone_makes_no_service),
        cmocka_unit_test(regular_users_are_recognized_by_uid),
        cmocka_unit_test(the_cgroup_identifies_the_origin),
        cmocka_unit_test(the_owner_comes_from_the_kernel),
        cmocka_unit_test(the_outermost_slurmstepd_names_the_job),
        cmocka_unit_test(a_process_is_reported_then_warned_then_terminated),
        cmocka_unit_test_teardown(a_process_is_charged_from_its_arrival, forget),
        cmocka_unit_test_teardown(a_reused_pid_is_another_process, forget),
        cmocka_unit_test_teardown(a_restarted_program_is_not_reported_again, forget),
        cmocka_unit_test_teardown(an_unresponsive_gpu_keeps_its_processes, forget),
        cmocka_unit_test_teardown(process_names_are_made_printable, forget),
        cmocka_unit_test_teardown(tracked_processes_survive_a_restart, forget),
        cmocka_unit_test(several_users_split_an_allocations_time),
        cmocka_unit_test(a_process_holds_its_slice_but_a_monitor_does_not),
        cmocka_unit_test(windows_and_mps_servers_are_tolerated_while_small),
        cmocka_unit_test(a_lease_excludes_only_known_other_users),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
