#include "core/plan/fixed_mode.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "core/gpu/gpu_model_match.h"
#include "core/plan/place.h"

#define GIB (UINT64_C(1) << 30)

static bool is_possible(const struct inventory *inv, const struct request *r)
{
    return place_possible(inv, r, NULL, NULL) != PLACE_NEVER;
}

static bool is_fixed(const struct inventory_gpu *c, const struct request *r)
{
    return c->pool == POOL_QUEUE && inventory_mig_mode_is_fixed(c) && gpu_matches(&c->gpu, r->gpu);
}

/* Restricts a GPU to what it offers in its current MIG mode. */
static void freeze(struct inventory_gpu *c)
{
    if (c->mode == MODE_AUTO)
        c->mode = c->gpu.mig_now ? MODE_SLICES : MODE_WHOLE;
    else if (c->gpu.mig_now != (c->mode == MODE_SLICES))
        c->pool = POOL_OFF;
    c->has_layout = c->gpu.mig_now && (c->has_layout || c->gpu.slices_fixed);
}

/* The memory of one of the request's slices or GPUs in whole GiB, or 0 if `c` has none. */
static uint64_t memory_of(const struct inventory_gpu *c, const struct request *r)
{
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    if (!request_fits_gpu(r, &c->gpu, fits))
        return 0;
    uint64_t bytes = fits[0].profile ? fits[0].profile->mem_bytes : c->gpu.gpu_model.mem_bytes;
    return (bytes + GIB / 2) / GIB * GIB;
}

static struct request closest(const struct inventory *frozen, const struct request *r,
                              uint64_t mem_bytes)
{
    struct request options[] = {
        { .kind = REQUEST_BY_SIZE, .count = request_tasks(r), .mem_bytes = mem_bytes },
        { .kind = REQUEST_GPUS, .count = r->count },
        { .kind = REQUEST_GPUS, .count = 1 },
    };
    if (request_tasks(r) < r->count) /* one task has them all */
        options[0].mem_bytes *= r->count;
    for (size_t i = 0; i < ARRAY_LEN(options); i++) {
        memcpy(options[i].gpu, r->gpu, sizeof r->gpu);
        if (is_possible(frozen, &options[i]))
            return options[i];
    }
    return (struct request){ .kind = REQUEST_NOTHING };
}

const struct inventory_gpu *fixed_mode_blocks(const struct inventory *inv, const struct request *r,
                                              struct request *ret_instead)
{
    const struct inventory_gpu *cause = NULL;
    for (size_t i = 0; !cause && i < inv->gpu_count; i++)
        if (is_fixed(&inv->gpus[i], r) && memory_of(&inv->gpus[i], r))
            cause = &inv->gpus[i];
    if (!cause)
        return NULL;
    auto_free struct inventory_gpu *gpus = mem_dup(inv->gpus, inv->gpu_count * sizeof *gpus);
    struct inventory frozen = *inv;
    frozen.gpus = gpus;
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (is_fixed(&gpus[i], r))
            freeze(&gpus[i]);
    struct request accepted = *r;
    accepted.or_7g |= r->adaptive && r->kind == REQUEST_GPUS && cause->mode == MODE_AUTO;
    if (is_possible(&frozen, &accepted) || !is_possible(inv, r))
        return NULL;
    *ret_instead = closest(&frozen, r, memory_of(cause, r));
    return cause;
}
