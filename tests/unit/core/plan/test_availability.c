/* What could be had of each kind: held against place_request and place_earliest, which decide. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "lib/random.h"
#include "core/plan/availability.h"
#include "core/sched/sched.h"
#include "lib/server.h"

static const struct now now = { .boot_us = CLOCK_HOUR, .wall_us = 100 * CLOCK_DAY };
static const struct reserved_capacity *nothing(void *arg, int64_t at_boot_us)
{
    (void)arg, (void)at_boot_us;
    return NULL;
}

static const struct place_lookahead nobody = { .reserved = nothing, .before_us = INT64_MAX };

static const struct availability_row *row_of(const struct availability *o, const char *gpu_model,
                                             const char *profile)
{
    for (size_t i = 0; i < o->count; i++) {
        const char *name = o->rows[i].profile ? o->rows[i].profile->name : "";
        if (strstr(o->rows[i].gpu_model->name, gpu_model) && strcmp(name, profile) == 0)
            return &o->rows[i];
    }
    return NULL;
}

static void assert_row(const struct availability *o, const char *gpu_model, const char *profile,
                       uint32_t free, int64_t next_us)
{
    const struct availability_row *r = row_of(o, gpu_model, profile);
    assert_non_null(r);
    assert_int_equal(r->free, free);
    assert_int_equal(r->next_boot_us, next_us);
}

static void an_empty_server_has_all_of_everything(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    (void)inventory_add(&inv, gpu_model_a100_80());
    (void)inventory_add(&inv, gpu_model_a100_80());
    (void)inventory_add(&inv, gpu_model_rtx4090());
    inventory_add(&inv, gpu_model_a30())->pool = POOL_SLURM;
    AUTO(availability) struct availability o = availability_compute(&inv, NULL, now, &nobody);
    assert_int_equal(o.count, 1 + 7 + 1);
    assert_row(&o, "A100", "", 2, now.boot_us);
    assert_row(&o, "A100", "1g.10gb", 14, now.boot_us);
    assert_row(&o, "A100", "3g.40gb", 4, now.boot_us);
    assert_row(&o, "4090", "", 1, now.boot_us);
    assert_null(row_of(&o, "4090", "1g.10gb"));
    assert_null(row_of(&o, "A30", "")); /* others hand it out */
}

static void what_is_taken_comes_back_with_its_limit(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    struct inventory_gpu *c = inventory_add(&inv, gpu_model_a100_80());
    int64_t soon = now.boot_us + CLOCK_MINUTE, late = now.boot_us + CLOCK_HOUR;
    gpu_cut(c, "4g.40gb", 0, 7)->holder.until_boot_us = late;
    gpu_cut(c, "2g.20gb", 4, 8)->holder.until_boot_us = soon;
    AUTO(availability) struct availability o = availability_compute(&inv, NULL, now, &nobody);
    assert_row(&o, "A100", "1g.10gb", 1, now.boot_us);
    assert_row(&o, "A100", "3g.40gb", 0, soon);
    assert_row(&o, "A100", "", 0, late);
    c->slices[0].holder.until_boot_us = 0; /* he stays */
    AUTO(availability) struct availability without = availability_compute(&inv, NULL, now, &nobody);
    assert_row(&without, "A100", "", 0, INT64_MAX);
}

/* ---- as place_request says ---- */

static void make_any(struct dice *d, struct inventory *inv)
{
    for (uint64_t n = 1 + dice_below(d, 3); n > 0; n--) {
        struct inventory_gpu *c =
            inventory_add(inv, dice_below(d, 4) ? gpu_model_a100_80() : gpu_model_a30());
        const struct gpu_model *b = &c->gpu.gpu_model;
        struct occupancy o = { 0 };
        c->mode = (enum gpu_mode)dice_below(d, 3);
        if (dice_below(d, 3) == 0 || c->mode == MODE_WHOLE) {
            if (dice_bool(d))
                gpu_hold(c, 9, (int64_t)dice_below(d, 3) * CLOCK_HOUR);
            continue;
        }
        for (uint64_t tries = dice_below(d, 9); tries > 0; tries--) {
            const struct profile *p = &b->profiles[dice_below(d, b->profile_count)];
            uint32_t start = p->starts[dice_below(d, p->start_count)];
            if (!occupancy_fits(&o, b, p, start))
                continue;
            occupancy_add(&o, b, p, start);
            struct inventory_allocation *part =
                gpu_cut(c, p->name, start, dice_below(d, 4) ? 7 : 0);
            part->adopted = dice_below(d, 5) == 0;
            if (part->holder.kind)
                part->holder.until_boot_us = (int64_t)dice_below(d, 8) * CLOCK_HOUR / 2;
        }
    }
}

static struct request one_of(const struct availability_row *r)
{
    struct request ask = r->profile ? ask_slices(r->profile->name, 1) : ask_gpus(1);
    (void)snprintf(ask.gpu, sizeof ask.gpu, "%.63s", r->gpu_model->name);
    return ask;
}

static void assert_as_placed(const struct inventory *inv, const struct availability_row *r)
{
    struct request ask = one_of(r);
    struct place_rules rules = { .bans = NULL };
    struct placement place;
    struct plan plan;
    int64_t when = INT64_MAX;
    bool fits = place_request(inv, &ask, NULL, &place, &plan, NULL) == PLACE_NOW;
    assert_int_equal(r->free > 0, fits);
    if (fits) {
        placement_done(&place);
        plan_done(&plan);
        assert_int_equal(r->next_boot_us, now.boot_us);
    } else {
        if (place_earliest(inv, &ask, &rules, now, &nobody, &place, &when))
            placement_done(&place);
        assert_int_equal(r->next_boot_us, when);
    }
    ask.count = r->free;
    if (r->free > 1)
        assert_int_equal(place_count_tasks(inv, &ask, &rules), r->free);
}

static void it_says_what_would_come_of_a_request(void **state)
{
    (void)state;
    struct dice d = dice_new(1);
    for (int round = 0; round < 2000; round++) {
        AUTO(inventory) struct inventory inv = { .gpus = NULL };
        make_any(&d, &inv);
        AUTO(availability) struct availability o = availability_compute(&inv, NULL, now, &nobody);
        for (size_t i = 0; i < o.count; i++)
            assert_as_placed(&inv, &o.rows[i]);
    }
}

/* ---- beside those who wait ---- */

static void what_is_promised_is_not_free(void **state)
{
    (void)state;
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    struct sched_policy policy = SCHED_POLICY_DEFAULT;
    AUTO_PTR(sched_free) struct sched *s = sched_new(&policy);
    struct sched_job job = {
        .id = 5, .account = "nlp", .request = ask_gpus(1), .limit_us = CLOCK_HOUR
    };
    struct sched_decision d;
    int64_t ends = now.boot_us + CLOCK_HOUR;
    struct inventory_gpu *c = inventory_add(&inv, gpu_model_a100_80());
    gpu_cut(c, "4g.40gb", 0, 7)->holder.until_boot_us = ends;
    inv.now = now;
    sched_add(s, &job);
    sched_cycle(s, now);
    assert_int_equal(sched_next(s, &inv, now, &d), 0);
    AUTO(availability) struct availability brief = sched_availability(s, &inv, CLOCK_MINUTE, now);
    assert_row(&brief, "A100", "1g.10gb", 3, now.boot_us);
    AUTO(availability) struct availability any = sched_availability(s, &inv, 0, now);
    assert_row(&any, "A100", "1g.10gb", 0, ends + CLOCK_HOUR);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_empty_server_has_all_of_everything),
        cmocka_unit_test(what_is_taken_comes_back_with_its_limit),
        cmocka_unit_test(it_says_what_would_come_of_a_request),
        cmocka_unit_test(what_is_promised_is_not_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
