#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>

#include "base/cleanup.h"
#include "lib/geometry.h"
#include "lib/random.h"
#include "core/gpu/gpu_address.h"

static struct address parse(const char *s)
{
    struct err e = ERR_INIT;
    struct address a = { .ordinal = 4711 };
    if (address_parse(s, &a, &e) < 0)
        fail_msg("%s", e.text);
    return a;
}

static void a_gpu_has_a_number(void **state)
{
    (void)state;
    struct address a = parse("gpu0");
    assert_int_equal(a.ordinal, 0);
    assert_false(a.has_slice);
    assert_false(a.has_ci_start);
    assert_int_equal(parse("gpu127").ordinal, 127);
    assert_int_equal(parse("GPU1").ordinal, 1);
}

static void a_slice_has_a_profile_and_a_start(void **state)
{
    (void)state;
    struct address a = parse("gpu3/2g.20gb@4");
    assert_int_equal(a.ordinal, 3);
    assert_true(a.has_slice);
    assert_string_equal(a.profile, "2g.20gb");
    assert_int_equal(a.start, 4);
    assert_false(a.has_ci_start);
    assert_string_equal(parse("gpu0/1g.24gb+me.all@9").profile, "1g.24gb+me.all");
}

static void a_compute_instance_has_a_start_of_its_own(void **state)
{
    (void)state;
    struct address a = parse("gpu0/1c.3g.40gb@4.1");
    assert_string_equal(a.profile, "1c.3g.40gb");
    assert_int_equal(a.start, 4);
    assert_true(a.has_ci_start);
    assert_int_equal(a.ci_start, 1);
}

static void invalid_addresses_are_rejected(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "",
        "0",
        "gpu",
        "gpu-1",
        "gpux",
        "gpu0 ",
        " gpu0",
        "gpu0/",
        "gpu0/2g.20gb",
        "gpu0/2g.20gb@",
        "gpu0/@4",
        "gpu0/2g.20gb@x",
        "gpu0/2g.20gb@4.",
        "gpu0/2g.20gb@4.x",
        "gpu0/2g.20gb@4.1.2",
        "gpu0/2g.20gb@-1",
        "gpu0/2g.20gb@4 ",
        "gpu0@4",
        "gpu9999999",
        "gpu0/2g.20gb@99999999999999999999",
        "gpu0/2g 20gb@4",
        "gpu0/a/b@4",
        "gpu0/\x1b[2J@4",
        "gpu0/2g.20gbx2g.20gbx2g.20gbx2g.20gbx@4",
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct err e = ERR_INIT;
        struct address a = { .ordinal = 4711 };
        if (address_parse(bad[i], &a, &e) == 0)
            fail_msg("'%s' was taken", bad[i]);
        assert_int_equal(e.code, -EINVAL);
        assert_int_equal(a.ordinal, 4711);
    }
    struct err e = ERR_INIT;
    struct address a;
    assert_int_equal(address_parse("gpu0/2g.20gb", &a, &e), -EINVAL);
    assert_string_equal(e.text, "'gpu0/2g.20gb' is not the address of a GPU or slice; write gpu0, "
                                "gpu0/2g.20gb@4 or gpu0/1c.3g.40gb@0.1");
}

/* A GPU with every possible slice; overlaps do not matter here. */
static void fill(struct gpu *c)
{
    for (uint32_t i = 0; i < c->gpu_model.profile_count; i++) {
        const struct profile *p = &c->gpu_model.profiles[i];
        for (uint32_t k = 0; k < p->start_count; k++) {
            for (uint32_t ci = 0; ci < p->ci_count; ci++) {
                struct slice *s = gpu_add_slice(c);
                s->profile_id = p->id;
                s->start = p->starts[k];
                s->units = p->units;
                s->ci = ci;
                s->ci_profile_id = p->cis[ci].id;
                s->ci_slices = p->cis[ci].slices;
                s->full = s->ci_slices == p->slices;
                s->ci_start = s->full ? 0 : ci % 3;
            }
        }
    }
}

/* Formatting, parsing and looking up an address returns the same slice. */
static void every_slice_of_every_gpu_model_is_found_by_its_address(void **state)
{
    (void)state;
    struct gpu_model *(*const gpu_models[])(void) = { gpu_model_a100_80gb, gpu_model_a30,
                                                      gpu_model_rtx_pro_6000 };
    for (size_t k = 0; k < 3; k++) {
        auto_free struct gpu_model *b = gpu_models[k]();
        struct gpu *c = mem_new(sizeof *c);
        c->gpu_model = *b;
        c->ordinal = 5;
        fill(c);
        for (size_t i = 0; i < c->slice_count; i++) {
            AUTO(text) struct text t = TEXT_INIT;
            address_add_text(&t, c, &c->slices[i]);
            struct address a = parse(t.buf);
            assert_int_equal(a.ordinal, 5);
            assert_ptr_equal(address_find(&a, c), &c->slices[i]);
        }
        gpu_done(c);
        free(c);
    }
}

static void addresses_of_other_things_find_nothing(void **state)
{
    (void)state;
    auto_free struct gpu_model *b = gpu_model_a100_80gb();
    auto_free struct gpu *c = mem_new(sizeof *c);
    c->gpu_model = *b;
    c->ordinal = 1;
    struct slice *s = gpu_add_slice(c);
    s->profile_id = 14;
    s->start = 4;
    s->units = 2;
    static const char *const others[] = { "gpu1", "gpu1/2g.20gb@2", "gpu1/1g.20gb@4",
                                          "gpu1/2g.20gb@4.0", "gpu0/2g.20gb@4" };
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        struct address a = parse(others[i]);
        if (address_find(&a, c))
            fail_msg("%s found a slice", others[i]);
    }
    struct address a = parse("gpu1/2G.20GB@4");
    assert_ptr_equal(address_find(&a, c), s);
    gpu_done(c);
}

static void slice_addresses_are_formatted(void **state)
{
    (void)state;
    auto_free struct gpu_model *b = gpu_model_a100_80gb();
    auto_free struct gpu *c = mem_new(sizeof *c);
    AUTO(text) struct text t = TEXT_INIT;
    c->gpu_model = *b;
    struct slice s = { .ci = NOT_AN_INSTANCE, .profile_id = 9, .start = 4, .units = 4 };
    address_add_text(&t, c, &s);
    s.ci = 1;
    s.ci_profile_id = 0;
    s.ci_start = 1;
    text_add(&t, " ");
    address_add_text(&t, c, &s);
    s.profile_id = 99;
    s.full = true;
    text_add(&t, " ");
    address_add_text(&t, c, &s);
    assert_string_equal(t.buf, "gpu0/3g.40gb@4 gpu0/1c.3g.40gb@4.1 gpu0/profile-99@4");
    assert_string_equal(parse("gpu0/profile-99@4").profile, "profile-99");
}

/* The state after a MIG step, before the next snapshot has the compute instance names. */
static void an_unnamed_compute_instance_has_an_address(void **state)
{
    (void)state;
    AUTO(text) struct text t = TEXT_INIT;
    auto_free struct gpu_model *b = gpu_model_a100_80gb();
    auto_free struct gpu *c = mem_new(sizeof *c);
    c->gpu_model = *b;
    struct slice s = {
        .profile_id = 9, .start = 4, .ci_profile_id = 77, .ci_slices = 1, .ci_start = 1
    };
    address_add_text(&t, c, &s);
    assert_string_equal(t.buf, "gpu0/1c.3g.40gb@4.1");
}

static void accepted_addresses_round_trip(void **state)
{
    (void)state;
    static const char letters[] = "gpu0123456789/@..+-cb ";
    struct dice d = dice_new(11);
    size_t taken = 0;
    for (size_t n = 0; n < 300000; n++) {
        char s[40] = "gpu1/1g@";
        size_t len = 3 + dice_below(&d, 6);
        for (size_t more = dice_below(&d, 12); more > 0; more--)
            s[len++] = letters[dice_below(&d, sizeof letters - 1)];
        s[len] = '\0';
        struct address a;
        if (address_parse(s, &a, NULL) < 0 || !a.has_slice)
            continue;
        AUTO(text) struct text t = TEXT_INIT;
        address_add_placement(&t, a.ordinal, a.profile, a.start);
        if (a.has_ci_start)
            text_addf(&t, ".%u", a.ci_start);
        struct address again = parse(t.buf);
        assert_int_equal(again.ordinal, a.ordinal);
        assert_string_equal(again.profile, a.profile);
        assert_int_equal(again.start, a.start);
        assert_int_equal(again.has_ci_start, a.has_ci_start);
        assert_int_equal(again.ci_start, a.ci_start);
        taken++;
    }
    assert_true(taken > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_gpu_has_a_number),
        cmocka_unit_test(a_slice_has_a_profile_and_a_start),
        cmocka_unit_test(a_compute_instance_has_a_start_of_its_own),
        cmocka_unit_test(invalid_addresses_are_rejected),
        cmocka_unit_test(every_slice_of_every_gpu_model_is_found_by_its_address),
        cmocka_unit_test(addresses_of_other_things_find_nothing),
        cmocka_unit_test(slice_addresses_are_formatted),
        cmocka_unit_test(an_unnamed_compute_instance_has_an_address),
        cmocka_unit_test(accepted_addresses_round_trip),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
