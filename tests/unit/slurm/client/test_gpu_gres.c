#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "slurm/client/gpu_gres.h"

#define GIB (UINT64_C(1) << 30)
#define OPTED_IN "unit:mem:8,mig:1g.10gb:7,mig:whole:1,vram:85\n"

static void requests_become_gres_and_back(void **state)
{
    static const struct {
        struct request request;
        const char *site, *gres;
    } cases[] = {
        { { REQUEST_NOTHING, 1 }, "", "" },
        { { REQUEST_GPUS, 2 }, "gpu:a100:4\n", "gpu:2" },
        { { REQUEST_GPUS, 2 }, OPTED_IN, "mig:whole:2" },
        { { REQUEST_GPUS, 2, .mem_min_bytes = 40 * GIB }, OPTED_IN, "mig:whole:2,vram:40" },
        { { REQUEST_GPUS, 2 }, OPTED_IN "gpu:l40s:8(S:0-1)\n", "gpu:2" },
        { { REQUEST_GPUS, 2 }, OPTED_IN "gpu:l4:1,mig:whole:2\n", "mig:whole:2" },
        { { REQUEST_SLICES, 3, "2g.20gb" }, "", "mig:2g.20gb:3" },
        { { REQUEST_BY_SIZE, 1, .mem_bytes = 18 * GIB }, OPTED_IN, "vram:18" },
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        AUTO(text) struct text t = TEXT_INIT;
        assert_int_equal(slurm_gres_add_request(&t, &cases[i].request, cases[i].site, NULL), 0);
        assert_string_equal(t.buf, cases[i].gres);
        struct request back = slurm_gres_to_request(t.buf);
        assert_true(request_same(&back, &cases[i].request));
    }
}

static void memory_is_rounded_up_and_needs_the_sites_consent(void **state)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct request r = { REQUEST_BY_SIZE, 1, .mem_bytes = GIB + 1 };
    struct err e = ERR_INIT;
    (void)state;
    assert_int_equal(slurm_gres_add_request(&t, &r, "mig:1g.10gb:7\n", &e), -EINVAL);
    assert_true(text_starts(e.text, "--gpu-mem is not enabled"));
    assert_int_equal(slurm_gres_add_request(&t, &r, OPTED_IN, &e), 0);
    assert_string_equal(t.buf, "vram:2");
}

static void the_spellings_of_all_releases_are_read(void **state)
{
    static const char *const cases[][2] = {
        { "N/A", "no GPU" },
        { "gres:gpu", "1 whole card" },
        { "gres/gpu:a100:2", "2 whole cards" },
        { "cpu=4,gres/gpu:a100=2,gres/gpu=2,mem=4G", "2 whole cards" },
        { "gres:gpu:0", "no GPU" },
        { "gres:gpu:a100_1g.10gb:1", "a100_1g.10gb" },
        { "gres:mig:1g.10gb:3,gres:unit:mem:3", "3 x 1g.10gb" },
        { "gres/mig:1g.10gb=1,gres/mig=1", "1g.10gb" },
        { "gres/vram:18,gres/unit:mem:2,gres/room:a100_80:20", "18.0 GiB" },
        { "lscratch:20 --gres=gpu:1", "no GPU" },
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        AUTO(text) struct text t = TEXT_INIT;
        struct request r = slurm_gres_to_request(cases[i][0]);
        request_add_text(&t, &r);
        assert_string_equal(t.buf, cases[i][1]);
    }
}

static void a_type_is_not_counted_twice(void **state)
{
    (void)state;
    assert_float_equal(slurm_tres_gpus("gres/gpu:a100=2,gres/gpu=2,gres/mig=1,gres/unit=2"), 2.25,
                       0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_become_gres_and_back),
        cmocka_unit_test(memory_is_rounded_up_and_needs_the_sites_consent),
        cmocka_unit_test(the_spellings_of_all_releases_are_read),
        cmocka_unit_test(a_type_is_not_counted_twice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
