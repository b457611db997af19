#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "lib/gpu_models.h"
#include "daemon/gpus/gpus.h"
#include "daemon/daemon.h"
#include "daemon/notify/notify.h"
#include "lib/store_dir.h"

#define A "GPU-aaaaaaaa-0000-0000-0000-000000000000"
#define B "GPU-bbbbbbbb-0000-0000-0000-000000000000"

static struct daemon d;
static size_t refreshes; /* number of snapshot requests */

/* ---- stubs for other modules ---- */

void driver_workers_replace(struct driver_workers *c, char *const *options)
{
    (void)c, (void)options;
}

void driver_workers_refresh(struct driver_workers *c)
{
    (void)c;
    refreshes++;
}

static void expect_nothing(const struct daemon *of, struct gpu *c)
{
    (void)of, (void)c;
}

static void say_nothing(struct daemon *of)
{
    (void)of;
}

/* ---- fixture: two GPUs in pool queue ---- */

static void begin(void)
{
    d = (struct daemon){ .store = open_store(),
                         .paths.driver_root = directory,
                         .config.default_pool = POOL_QUEUE,
                         .config.default_mode = MODE_AUTO };
    d.notify = notify_new(&(struct notify_setup){ .hook = NULL });
    gpus_open(&d, &(struct inventory_callbacks){
                      .expect = expect_nothing, .hold = say_nothing, .mark = say_nothing });
    commit_open(&d);
    ok(gpus_load(&d, &err));
}

static void end(void)
{
    if (store_in_transaction(d.store))
        ok(store_commit(d.store, &err));
    gpus_done(&d);
    gpus_close(&d);
    commit_close(&d);
    notify_free(d.notify);
    store_close(d.store);
}

static int set_up(void **state)
{
    int r = make_dir(state);
    refreshes = 0;
    begin();
    return r;
}

static int tear_down(void **state)
{
    end();
    return remove_dir(state);
}

static struct gpu *add(struct snapshot *s, const char *uuid, const char *bus_id)
{
    struct gpu *c = snapshot_add_gpu(s);
    c->gpu_model = gpu_model_a100_80();
    c->mig_capable = true;
    (void)snprintf(c->uuid, sizeof c->uuid, "%s", uuid);
    (void)snprintf(c->bus_id, sizeof c->bus_id, "%s", bus_id);
    return c;
}

/* A snapshot of both GPUs, A first, taken after everything so far. */
static struct snapshot both(void)
{
    struct snapshot s = { .taken = clock_now() };
    s.taken.boot_us += CLOCK_SECOND;
    (void)add(&s, A, "00000000:07:00.0");
    (void)add(&s, B, "00000000:0F:00.0");
    return s;
}

static void see(struct snapshot s)
{
    gpus_apply_snapshot(&d, &s);
    gpus_reconcile(&d);
}

static const struct inventory_gpu *now(const char *uuid)
{
    const struct inventory_gpu *c = inventory_gpu_by_uuid(gpus_current_inventory(&d), uuid);
    assert_non_null(c);
    return c;
}

/* ---- tests ---- */

static void a_gpu_that_vanishes_keeps_its_number_till_it_comes_back(void **state)
{
    (void)state;
    see(both());
    assert_int_equal(inventory_gpu_closed(now(A)), GPU_OPEN);
    for (int i = 0; i < 2; i++) {
        struct snapshot one = { .taken = clock_now() };
        (void)add(&one, B, "00000000:0F:00.0");
        see(one);
        assert_int_equal(now(A)->gpu.ordinal, 0);
        assert_int_equal(now(B)->gpu.ordinal, 1);
        assert_int_equal(inventory_gpu_closed(now(A)), CLOSED_HEALTH);
        assert_int_equal(inventory_gpu_closed(now(B)), GPU_OPEN);
        assert_string_equal(now(A)->gpu.health_detail, i ? "the driver does not list it"
                                                         : "the driver does not list it any more");
        end(); /* a restart does not forget it either */
        begin();
    }
    see(both());
    assert_int_equal(now(A)->gpu.ordinal, 0);
    assert_int_equal(inventory_gpu_closed(now(A)), GPU_OPEN);
}

/* Jobs that need this model must wait for it, not be rejected. */
static void a_lost_gpu_keeps_its_model(void **state)
{
    (void)state;
    see(both());
    for (int i = 0; i < 3; i++) {
        struct snapshot s = both();
        s.gpus[0].health = GPU_LOST;
        s.gpus[0].gpu_model.mem_bytes = 0; /* it reports no memory size */
        if (i == 1)
            s.gpus[0].gpu_model = (struct gpu_model){ .units = 0 }; /* nor anything else */
        see(s);
        assert_int_equal(now(A)->gpu.gpu_model.mem_bytes >> 30, 80);
        assert_int_equal(now(A)->gpu.gpu_model.profile_count, 7);
    }
    end();
    begin();
    see((struct snapshot){ .taken = clock_now() }); /* not seen since the restart */
    assert_int_equal(now(A)->gpu.gpu_model.mem_bytes >> 30, 80);
    assert_string_equal(now(A)->gpu.gpu_model.name, gpu_model_a100_80().name);
    assert_int_equal(inventory_gpu_closed(now(A)), CLOSED_HEALTH);
}

static void a_vanished_gpu_in_pool_off_is_not_listed(void **state)
{
    (void)state;
    see(both());
    ok(gpus_set_pool_and_mode(&d, 0, POOL_OFF, -1, &err));
    see((struct snapshot){ .taken = clock_now() });
    assert_null(inventory_gpu_by_uuid(gpus_current_inventory(&d), A));
    assert_non_null(inventory_gpu_by_uuid(gpus_current_inventory(&d), B));
}

/* The next job gets the GPU only once the previous one has certainly left it. */
static void a_gpu_is_vacant_when_a_newer_snapshot_shows_no_job(void **state)
{
    (void)state;
    struct placement_item item = { .part = { .kind = ALLOCATION_GPU, .gpu_uuid = A } };
    struct placement place = { .items = &item, .count = 1 };
    struct snapshot s = both();
    int64_t taken = s.taken.boot_us;
    *gpu_add_process(&s.gpus[0]) = (struct gpu_process){ .pid = 700, .gi = NOT_AN_INSTANCE };
    see(s);
    gpus_at(&d, 0)->owners = mem_new(sizeof *gpus_at(&d, 0)->owners);
    gpus_at(&d, 0)->owners[0] = 41;
    assert_false(gpus_placement_is_vacant(&d, &place, 7, taken - 1));
    assert_int_equal(gpus_job_of_process(&d, A, 700), 41);
    assert_int_equal(gpus_job_of_process(&d, A, 701), 0);
    item.kind = ALLOCATION_SHARE; /* this job has left, and another remains */
    assert_true(gpus_placement_is_vacant(&d, &place, 7, taken - 1));
    assert_false(gpus_placement_is_vacant(&d, &place, 41, taken - 1));
    item.kind = ALLOCATION_GPU;
    gpus_at(&d, 0)->owners[0] = 0; /* an unmanaged process is not waited for */
    assert_true(gpus_placement_is_vacant(&d, &place, 7, taken - 1));
    assert_false(gpus_placement_is_vacant(&d, &place, 7, taken));
}

static struct snapshot with_slice(uint32_t start)
{
    struct snapshot s = both();
    s.gpus[0].mig_now = s.gpus[0].mig_pending = true;
    s.gpus[0].known = KNOWN_SLICES;
    *gpu_add_slice(&s.gpus[0]) = (struct slice){
        .gi = 3, .profile_id = 14, .start = start, .units = 2, .ci_slices = 2, .full = true
    };
    return s;
}

static void a_manually_recreated_slice_gets_a_new_generation(void **state)
{
    (void)state;
    see(with_slice(0));
    uint64_t first = gpus_slice_generation(&d, A, 3, 0);
    assert_true(first > 0);
    assert_true(now(A)->slices[0].adopted);
    see(with_slice(0));
    assert_int_equal(gpus_slice_generation(&d, A, 3, 0), first);
    struct snapshot s = with_slice(0);
    s.gpus[0].known = 0; /* a failed listing is no evidence */
    s.gpus[0].slice_count = 0;
    see(s);
    assert_int_equal(gpus_slice_generation(&d, A, 3, 0), first);
    see(with_slice(4));
    assert_true(gpus_slice_generation(&d, A, 3, 0) > first);
    see(both());
    assert_int_equal(gpus_slice_generation(&d, A, 3, 0), 0);
}

static void a_snapshot_from_before_a_step_does_not_undo_it(void **state)
{
    (void)state;
    const struct mig_step off = { .kind = STEP_MIG_OFF, .gpu_uuid = A };
    struct snapshot old = with_slice(0);
    old.taken = clock_now();
    see(with_slice(0));
    gpus_step_done(&d, &off, 0);
    assert_false(now(A)->gpu.mig_pending);
    see(old);
    assert_false(now(A)->gpu.mig_pending);
    assert_int_equal(refreshes, 1);
    see(with_slice(0)); /* newer: another program changed it back */
    assert_true(now(A)->gpu.mig_pending);
    assert_int_equal(refreshes, 1);
}

/* As after a failed commit: the driver does not report any of it again. */
static void volatile_state_survives_a_reload(void **state)
{
    (void)state;
    const struct fault fallen = {
        .gpu_uuid = A, .kind = FAULT_XID, .number = 79, .gi = NOT_AN_INSTANCE, .ci = NOT_AN_INSTANCE
    };
    see(both());
    gpus_record_xid(&d, &fallen);
    gpus_set_unresponsive(&d, &(struct driver_skip){ .uuid = A }, true);
    gpus_at(&d, 1)->share_limits_enforced = true;
    for (int i = 0; i < 2; i++) {
        gpus_done(&d);
        ok(gpus_load(&d, &err));
        struct snapshot one = { .taken = clock_now() }; /* an unresponsive GPU is skipped */
        (void)add(&one, B, "00000000:0F:00.0");
        see(one);
        assert_int_equal(now(A)->gpu.health, GPU_UNRESPONSIVE);
        assert_int_equal(now(A)->gpu.xid_last, 79);
        assert_int_equal(gpus_last_xid(&d, A, 0), 79);
        assert_true(gpus_find(&d, B)->share_limits_enforced);
    }
}

static void a_quarantine_outlives_a_restart_and_ends_by_hand(void **state)
{
    (void)state;
    see(both());
    gpus_quarantine(&d, A, QUARANTINE_SCRIPT, "#5: the epilog failed");
    end();
    begin();
    see(both());
    assert_int_equal(inventory_gpu_closed(now(A)), CLOSED_QUARANTINE);
    assert_string_equal(now(A)->quarantine, "#5: the epilog failed");
    ok(gpus_set_pool_and_mode(&d, 0, POOL_QUEUE, -1, &err));
    assert_int_equal(inventory_gpu_closed(now(A)), GPU_OPEN);
}

#define STORY(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_gpu_that_vanishes_keeps_its_number_till_it_comes_back),
        STORY(a_lost_gpu_keeps_its_model),
        STORY(a_vanished_gpu_in_pool_off_is_not_listed),
        STORY(a_gpu_is_vacant_when_a_newer_snapshot_shows_no_job),
        STORY(a_manually_recreated_slice_gets_a_new_generation),
        STORY(a_snapshot_from_before_a_step_does_not_undo_it),
        STORY(volatile_state_survives_a_reload),
        STORY(a_quarantine_outlives_a_restart_and_ends_by_hand),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
