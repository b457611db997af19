#include "doctor/visible_devices.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "doctor/shell_parse.h"

#define SEVERAL_SINCE 570u /* first driver on which a process can use several slices */

/* True if every GPU responded and its slices are known, and the caller is not inside a job. */
static bool all_seen(const struct facts *f)
{
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct gpu *c = &f->inv.gpus[i].gpu;
        if (c->health != GPU_OK || (c->mig_now && !(c->known & KNOWN_SLICES)))
            return false;
    }
    return f->inv.gpu_count > 0 && !f->session.in_job;
}

/* CUDA also accepts a prefix of a GPU's UUID. */
static bool is_known_uuid(const struct facts *f, const char *word)
{
    bool old = text_starts(word, "MIG-GPU-");
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct gpu *c = &f->inv.gpus[i].gpu;
        if (text_starts(c->uuid, word) || (old && text_starts(word + strlen("MIG-"), c->uuid)))
            return true;
        for (size_t k = 0; k < c->slice_count; k++)
            if (strcmp(c->slices[k].uuid, word) == 0)
                return true;
    }
    return false;
}

static bool any_mig(const struct facts *f)
{
    for (size_t i = 0; i < f->inv.gpu_count; i++)
        if (f->inv.gpus[i].gpu.mig_now)
            return true;
    return false;
}

static bool gpu_models_differ(const struct facts *f)
{
    for (size_t i = 1; i < f->inv.gpu_count; i++)
        if (strcmp(f->inv.gpus[i].gpu.gpu_model.name, f->inv.gpus[0].gpu.gpu_model.name) != 0)
            return true;
    return false;
}

static enum visible_problem check_entry(const struct facts *f, const char *word)
{
    bool uuid = text_starts(word, "GPU-") || text_starts(word, "MIG-");
    if (strcmp(word, "-1") == 0 || strcmp(word, "NoDevFiles") == 0)
        return VISIBLE_OK; /* hides the GPUs on purpose */
    if (!uuid && !text_is_digits(word))
        return VISIBLE_BAD_SYNTAX;
    if (uuid)
        return all_seen(f) && !is_known_uuid(f, word) ? VISIBLE_UNKNOWN_UUID : VISIBLE_OK;
    if (all_seen(f) && !any_mig(f) && strtoul(word, NULL, 10) >= f->inv.gpu_count)
        return VISIBLE_OUT_OF_RANGE;
    bool by_bus = f->session.cuda_order && strcmp(f->session.cuda_order, "PCI_BUS_ID") == 0;
    return gpu_models_differ(f) && !by_bus ? VISIBLE_AMBIGUOUS_ORDER : VISIBLE_OK;
}

/* `*ret_word` receives the offending entry; the caller frees it. */
static enum visible_problem find_problem(const struct facts *f, const char *value, char **ret_word)
{
    size_t slices = 0;
    for (const char *at = value; at && shell_word_is_literal(value) && *at;) {
        size_t len = strcspn(at, ",");
        auto_free char *word = text_fmt("%.*s", (int)len, at);
        enum visible_problem fault = check_entry(f, word);
        slices += text_starts(word, "MIG-");
        if (fault != VISIBLE_OK) {
            *ret_word = take_ptr(word);
            return fault;
        }
        at += len + (at[len] == ',');
    }
    unsigned branch = facts_driver_branch(f);
    return slices > 1 && branch && branch < SEVERAL_SINCE ? VISIBLE_SEVERAL_SLICES : VISIBLE_OK;
}

static void report_bad_syntax(const char *word, struct findings *ret)
{
    struct finding *x = finding_add(ret, "CUDA does not know '%s' in CUDA_VISIBLE_DEVICES", word);
    finding_why(x,
                "It accepts indexes and UUIDs, and ignores this entry and all after it, so "
                "programs find fewer GPUs, or none.%s",
                strchr(word, ':') ? " The form 0:1 is for NVIDIA_VISIBLE_DEVICES." : "");
    finding_next(x, "nvidia-smi -L");
}

static void report_unknown_uuid(const char *word, struct findings *ret)
{
    struct finding *x = finding_add(ret, "there is no %s here", word);
    finding_why(x, "CUDA_VISIBLE_DEVICES names a slice or GPU that no longer exists, so programs "
                   "find no GPU. A slice's UUID changes when the GPU is partitioned differently.");
    finding_next(x, "nvidia-smi -L");
}

static void report_out_of_range(const struct facts *f, const char *word, struct findings *ret)
{
    size_t n = f->inv.gpu_count;
    struct finding *x = finding_add(ret, "there is no GPU number %s here", word);
    finding_why(
        x,
        "CUDA_VISIBLE_DEVICES may name 0 to %zu. Programs that expect more fail with 'invalid "
        "device ordinal'. Inside a program, the visible GPUs are renumbered from 0.",
        n - 1);
    finding_next(x, "nvidia-smi -L");
}

static void report_several_slices(const struct facts *f, struct findings *ret)
{
    struct finding *x = finding_add(ret, "a program sees only the first of these slices");
    finding_why(x,
                "With driver %u a process can use only one slice, so PyTorch counts one GPU. Start "
                "a process for each slice, or use a larger slice:",
                facts_driver_branch(f));
    finding_next(x, "nvidia-smi mig -lgip");
}

static void report_ambiguous_order(const char *word, struct findings *ret)
{
    struct finding *x =
        finding_add(ret, "GPU %s may be a different GPU for CUDA than for nvidia-smi", word);
    finding_why(x, "This machine has several GPU models. CUDA numbers the fastest first, and "
                   "nvidia-smi numbers them in PCI bus order. To make them agree:");
    finding_next(x, "export CUDA_DEVICE_ORDER=PCI_BUS_ID");
}

void visible_devices_check(const struct facts *f, const char *value, enum visible_problem what,
                           struct findings *ret)
{
    auto_free char *word = NULL;
    if (find_problem(f, value, &word) != what)
        return;
    switch (what) {
    case VISIBLE_OK:
        break;
    case VISIBLE_BAD_SYNTAX:
        report_bad_syntax(word, ret);
        break;
    case VISIBLE_UNKNOWN_UUID:
        report_unknown_uuid(word, ret);
        break;
    case VISIBLE_OUT_OF_RANGE:
        report_out_of_range(f, word, ret);
        break;
    case VISIBLE_SEVERAL_SLICES:
        report_several_slices(f, ret);
        break;
    case VISIBLE_AMBIGUOUS_ORDER:
        report_ambiguous_order(word, ret);
        break;
    }
}
