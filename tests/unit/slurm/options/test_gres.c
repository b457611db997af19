#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "slurm/options/gres.h"

/* "2 1g.10gb of a100 + lscratch:20", "2 cards", "no GPU", or why not. */
static char *reads(const char *words, enum gres_syntax form)
{
    struct gres_request a = { .line = 2, .option = "gres" };
    AUTO(text) struct text others = TEXT_INIT;
    struct err e = ERR_INIT;
    struct text t = TEXT_INIT;
    if (gres_parse(words, form, &a, &others, &e) < 0)
        return text_dup(e.text);
    if (a.count)
        text_addf(&t, "%u %s%s%s", a.count, a.profile[0] ? a.profile : "cards",
                  a.gpu[0] ? " of " : "", a.gpu);
    else
        text_addf(&t, "no GPU");
    if (others.len)
        text_addf(&t, " + %s", others.buf);
    return text_take(&t);
}

static const struct {
    const char *words, *means;
} lists[] = {
    { "gpu", "1 cards" },
    { "gpu:2", "2 cards" },
    { "GPU:2", "2 cards" },
    { "gpu=2", "2 cards" },
    { "gres/gpu:2", "2 cards" },
    { "gres:gpu:2", "2 cards" },
    { "gpu:a100", "1 cards of a100" },
    { "gpu:a100:2", "2 cards of a100" },
    { "gres/gpu:a100=2", "2 cards of a100" },
    { "gpu:nvidia_a100-sxm4-80gb:2", "2 cards of nvidia_a100-sxm4-80gb" },
    { "gpu:1g.10gb", "1 1g.10gb" },
    { "gpu:a100_1g.10gb:1", "1 1g.10gb of a100" },
    { "gpu:a100_1g.10gb:4", "4 1g.10gb of a100" },
    { "gpu:nvidia_a100_80gb_pcie_mig_1g.10gb:1", "1 1g.10gb of nvidia_a100_80gb_pcie" },
    { "gpu:mig-3g.40gb:1", "1 3g.40gb" },
    { "gpu:1G.10GB+me:1", "1 1g.10gb+me" },
    { "gpu:1c.3g.40gb:1", "1 1c.3g.40gb" },
    { "mig:2g.20gb:1", "1 2g.20gb" },
    { "1g.10gb:2", "2 1g.10gb" },
    { "a100:2", "2 cards of a100" },
    { "gpu:1,lscratch:20", "1 cards + lscratch:20" },
    { "tmpdisk:100,gpu:1,nvme", "1 cards + tmpdisk:100,nvme" },
    { "lscratch:20", "no GPU + lscratch:20" },
    { "gpu:0", "no GPU" },
    { "none", "no GPU + none" },
};

static void all_gpu_spellings_are_parsed(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        auto_free char *found = reads(lists[i].words, GRES_LIST);
        if (strcmp(found, lists[i].means) != 0)
            fail_msg("'%s' is '%s' and not '%s'", lists[i].words, found, lists[i].means);
    }
}

static const struct {
    const char *words, *said;
} refused[] = {
    { "shard:4", "write #DIVVY --gpu-mem 10G" },
    { "gpu:0,mps:50", "mps:50 asks for a part of a GPU" },
    { "lscratch:20,gres/shard:1", "shard:1 asks for a part of a GPU" },
    { "mig:1", "mig:1 does not say which slice; write its profile" },
    { "gpu:mig:1", "gpu:mig:1 does not say which slice" },
    { "gpu:1g.10gb:1,gpu:2g.20gb:1", "the larger one, as in #SBATCH --gres=gpu:2g.20gb:2" },
    { "gpu:a100:1,gpu:2g.20gb:1", "GPUs must all have one type; choose one" },
    { "gpu:many:x", "'x' is not a number of GPUs" },
    { "gpu:999999999999", "number of GPUs" },
};

static void unsupported_requests_are_rejected_with_an_alternative(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        auto_free char *found = reads(refused[i].words, GRES_LIST);
        if (!strstr(found, refused[i].said))
            fail_msg("'%s' gives '%s' without '%s'", refused[i].words, found, refused[i].said);
    }
}

static void a_count_may_have_a_type(void **state)
{
    (void)state;
    auto_free char *two = reads("2", GRES_COUNT), *a100 = reads("a100:2", GRES_COUNT);
    auto_free char *slice = reads("a100_1g.10gb:2", GRES_COUNT),
                   *both = reads("a100:1,h100:1", GRES_COUNT);
    assert_string_equal(two, "2 cards");
    assert_string_equal(a100, "2 cards of a100");
    assert_string_equal(slice, "2 1g.10gb of a100");
    assert_non_null(strstr(both, "GPUs must all have one type"));
}

static void other_names_are_not_gpus(void **state)
{
    (void)state;
    static const char *const others[] = { "tmpdisk", "lscratch", "nvme",   "ssd",     "license",
                                          "fpga",    "localtmp", "bigmem", "skylake", "nogpu" };
    static const char *const gpus[] = { "gpu",  "GPU_A100",    "gpu2080ti", "rtx3090",
                                        "h100", "mig-1g.10gb", "a100|h100" };
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(gres_is_gpu(others[i], strlen(others[i])));
    for (size_t i = 0; i < sizeof gpus / sizeof *gpus; i++)
        assert_true(gres_is_gpu(gpus[i], strlen(gpus[i])));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_gpu_spellings_are_parsed),
        cmocka_unit_test(unsupported_requests_are_rejected_with_an_alternative),
        cmocka_unit_test(a_count_may_have_a_type),
        cmocka_unit_test(other_names_are_not_gpus),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
