/* Shows the result of the CUDA check in the inventory, the API and the status warnings. */
#include "daemon/health/cuda_check.h"

#include <inttypes.h>

#include "base/parse/config_warning.h"
#include "core/messages/health.h"
#include "daemon/health/internal.h"
#include "daemon/health/pause_checks.h"

bool cuda_check_closes_gpu(const struct cuda_check *k)
{
    return k->found.result == CUDA_START_FAILED && k->daemon->config.health.quarantine;
}

enum health_state cuda_check_state(const struct cuda_check *k)
{
    return k->found.result == CUDA_START_FAILED    ? HEALTH_SICK
           : k->found.result == CUDA_START_SUSPECT ? HEALTH_SUSPECT
                                                   : HEALTH_OK;
}

void cuda_check_mark(const struct cuda_check *k, struct inventory_gpu *c)
{
    if (c->pool != POOL_QUEUE || cuda_check_state(k) <= c->health.state)
        return;
    /* As after any fault, a GPU that stays in service is shown to the scheduler as suspect. */
    c->health = (struct health){ .state = cuda_check_closes_gpu(k) ? HEALTH_SICK : HEALTH_SUSPECT,
                                 .number = k->code > 0 ? (uint64_t)k->code : 0,
                                 .since_wall_us = k->since_wall_us };
    text_fit(c->health_reason, sizeof c->health_reason, k->text);
    if (!cuda_check_closes_gpu(k) || c->quarantined)
        return;
    c->quarantined = true;
    text_fit(c->quarantine, sizeof c->quarantine, k->text);
}

static json_t *check_to_json(const struct cuda_check *k)
{
    static const char *const names[] = { [CUDA_START_UNKNOWN] = "unknown",
                                         [CUDA_START_OK] = "ok",
                                         [CUDA_START_FAILED] = "failed",
                                         [CUDA_START_SUSPECT] = "unknown" };
    bool checking = cuda_check_is_awaited(k);
    bool slow = k->end && !checking && !k->found.cause;
    enum cuda_start result = slow ? CUDA_START_UNKNOWN : k->found.result;
    const char *cause = slow ? "the CUDA check is slow or hangs" : k->text[0] ? k->text : NULL;
    json_t *j = json_object();
    json_put_text(j, "result", checking ? "checking" : names[result]);
    json_put(j, "error",
             k->code > 0 && (k->found.cause || k->library[0]) ? json_integer(k->code)
                                                              : json_null());
    json_put_text(j, "cause", checking ? NULL : k->found.cause ? k->found.cause : cause);
    json_put_text(j, "remedy", k->found.remedy);
    json_put_text(j, "library", k->library[0] ? k->library : NULL);
    json_put(j, "checked_wall_us",
             k->checked_wall_us ? json_integer(k->checked_wall_us) : json_null());
    return j;
}

void cuda_check_put_json(const struct health_record *p, const struct gpu_record *m, json_t *j)
{
    const struct cuda_check *k = &p->cuda;
    json_put(j, "cuda", m->row.pool == POOL_QUEUE ? check_to_json(k) : json_null());
    bool is_checked = m->row.pool == POOL_QUEUE && k->daemon;
    json_put(j, "pause", is_checked ? pause_checks_to_json(k->daemon, m) : json_null());
    if (cuda_check_state(k) <= p->health.state)
        return;
    json_put_text(j, "state", health_state_name(cuda_check_state(k)));
    json_put_text(j, "cause", "cuda");
    json_put_u64(j, "number", k->code > 0 ? (uint64_t)k->code : 0);
    json_put_i64(j, "since_wall_us", k->since_wall_us);
    json_put_text(j, "reason", k->text);
    json_put_text(j, "cleared_by", health_cleared_by_text(CLEARED_BY_ITSELF));
    json_put_bool(j, "takes_jobs", !cuda_check_closes_gpu(k));
}

/* GPUs with the same failure share a warning. */
void cuda_checks_add_warnings(const struct daemon *d, struct config_warnings *ret)
{
    for (size_t i = 0; d->health && i < d->health->count; i++) {
        AUTO(text) struct text gpus = TEXT_INIT;
        const struct cuda_check *k = &d->health->list[i]->cuda;
        for (size_t n = 0; k->found.cause && n < d->health->count; n++) {
            const struct health_record *p = d->health->list[n];
            const struct gpu_record *m = gpus_find(d, p->uuid);
            if (!m || !text_same(p->cuda.text, k->text))
                continue;
            if (n < i)
                break;
            text_addf(&gpus, "%sgpu%" PRIu32, gpus.len ? ", " : "", m->row.ordinal);
        }
        if (gpus.len)
            config_warnings_add(ret, "cuda_failed", "%s: %s", gpus.buf, k->text);
    }
}

char *cuda_checks_pool_warning(const struct daemon *d, uint32_t ordinal)
{
    for (size_t i = 0; i < gpus_count(d); i++)
        if (gpus_at(d, i)->row.ordinal == ordinal && gpus_at(d, i)->last.vgpu)
            return text_fmt("the vGPU host driver has no CUDA, so jobs will wait; to use this GPU "
                            "for virtual machines, run: divvy pool gpu%" PRIu32 " vgpu",
                            ordinal);
    return NULL;
}
