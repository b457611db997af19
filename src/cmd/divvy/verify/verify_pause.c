#include "cmd/divvy/verify/verify_pause.h"

#include "cmd/divvy/gpus/health.h"

static void record(const struct health_view_gpu *gpu, struct verify_finding *f)
{
    const char *result = gpu->pause_result, *cause = gpu->pause_cause ? gpu->pause_cause : "";
    bool is_tried = text_same(gpu->pool, gpu_pool_name(POOL_QUEUE));
    if (text_same(result, "ok"))
        verify_finding_recordf(f, VERIFY_PROVED, "gpu%u", gpu->ordinal);
    else if (text_same(result, "failed"))
        verify_finding_recordf(f, VERIFY_BROKEN, "gpu%u: %s", gpu->ordinal, cause);
    else if (text_same(result, "unsupported"))
        verify_finding_inapplicable(f, cause);
    else if (result && is_tried)
        verify_finding_recordf(f, VERIFY_NOT_PROVED, "gpu%u: %s", gpu->ordinal, cause);
}

bool verify_pause(struct client *c, struct verify_finding *f)
{
    auto_json json_t *json = NULL;
    auto_free struct health_view *v =
        client_get(c, "/v1/health", &json, NULL) < 0 ? NULL : health_view_new(json, NULL);
    for (size_t i = 0; v && i < v->gpu_count; i++)
        record(&v->gpus[i], f);
    if (!f->parts && !f->broken && !f->missed)
        verify_finding_inapplicable(f, "divvyd has no GPU on which it tries that");
    return verify_finding_applies(f);
}
