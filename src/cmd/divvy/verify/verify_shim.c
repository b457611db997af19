/* Evaluates the reports of two probes that ran in one share with the CUDA shim. */
#include "cmd/divvy/verify/verify_shim.h"

#include "base/cleanup.h"

static uint64_t number_of(const json_t *j, const char *key)
{
    json_int_t n = json_integer_value(json_object_get(j, key));
    return n > 0 ? (uint64_t)n : 0;
}

/* 0 if the probe did not see that GPU. */
static uint64_t total_seen(const json_t *probe, const char *gpu_uuid)
{
    const json_t *devices = json_object_get(probe, "devices");
    for (size_t i = 0; i < json_array_size(devices); i++) {
        const json_t *device = json_array_get(devices, i);
        if (text_same(json_string_value(json_object_get(device, "uuid")), gpu_uuid))
            return number_of(device, "total_bytes");
    }
    return 0;
}

/* Appends what is wrong with one probe's view, unless something was wrong before. */
static void add_probe_defect(struct text *t, const json_t *probe, const char *gpu_uuid)
{
    const char *trouble = json_string_value(json_object_get(probe, "trouble"));
    if (!trouble)
        trouble = json_string_value(json_object_get(json_object_get(probe, "kernel"), "error"));
    uint64_t total = total_seen(probe, gpu_uuid);
    if (t->len)
        return;
    if (trouble) {
        text_add(t, trouble);
    } else if (total != VERIFY_SHIM_SHARE_BYTES) {
        text_add(t, "a process saw ");
        text_add_size(t, total);
        if (total > VERIFY_SHIM_SHARE_BYTES)
            text_add(t, "; check for another libcuda.so.1 in LD_LIBRARY_PATH");
    } else if (!number_of(probe, "taken_bytes")) {
        text_add(t, "a process got no memory");
    }
}

void verify_shim_inconclusive(uint32_t gpu, const char *why, struct verify_finding *f)
{
    auto_free char *text = text_fmt("the CUDA shim was not tested on gpu%u: %s", gpu, why);
    verify_finding_unenforced(f, text);
}

static void record_broken(uint32_t gpu, const char *defect, struct verify_finding *f)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_addf(&t, "the CUDA shim fails on gpu%u with a share of ", gpu);
    text_add_size(&t, VERIFY_SHIM_SHARE_BYTES);
    text_addf(&t, ": %s", defect);
    verify_finding_record(f, VERIFY_BROKEN, t.buf);
}

void verify_shim_check(uint32_t gpu, const char *gpu_uuid, json_t *report, struct verify_finding *f)
{
    AUTO(text) struct text defect = TEXT_INIT;
    const json_t *first = json_object_get(report, "first");
    const json_t *second = json_object_get(report, "second");
    uint64_t taken = number_of(first, "taken_bytes") + number_of(second, "taken_bytes");
    add_probe_defect(&defect, first, gpu_uuid);
    add_probe_defect(&defect, second, gpu_uuid);
    if (!defect.len && taken > VERIFY_SHIM_SHARE_BYTES) {
        text_add(&defect, "two processes together took ");
        text_add_size(&defect, taken);
    }
    auto_free char *share = text_fmt("a share of gpu%u with the CUDA shim", gpu);
    if (defect.len)
        record_broken(gpu, defect.buf, f);
    else if (json_is_true(json_object_get(second, "refused")))
        verify_finding_record(f, VERIFY_PROVED, share);
    else
        verify_shim_inconclusive(gpu, "a GPU that uses system memory is not filled", f);
}
