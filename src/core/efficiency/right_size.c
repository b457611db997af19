#include "core/efficiency/right_size.h"

#include <inttypes.h>
#include <math.h>

#include "base/macros.h"
#include "core/gpu/gpu_model_match.h"
#include "core/gpu/shared_gpu_capacity.h"

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)
#define TENANTS_MAX 8u

double right_size_slowdown(double load, double fraction)
{
    return fraction > 0 && fraction < 1 ? 1 - load + load / fraction : 1;
}

double right_size_slice_fraction(const struct gpu_model *model, const struct profile *p)
{
    return fmin(profile_compute_ppm(model, p), profile_mem_ppm(model, p)) / PPM;
}

double right_size_share_fraction(const struct gpu *gpu, uint64_t mem_bytes)
{
    uint64_t tenants = mem_bytes ? sharing_capacity_bytes(gpu) / mem_bytes : 0;
    return tenants ? 1 / (double)tenants : 1;
}

bool right_size_uses_profile(const struct gpu_model *model, const struct profile *p)
{
    if (!p->slices || !p->units || (p->units >= model->units && p->slices >= model->slices))
        return false;
    for (uint32_t i = 0; i < model->profile_count; i++) {
        const struct profile *other = &model->profiles[i];
        if (other->slices == p->slices && other->units == p->units && other->id < p->id)
            return false;
    }
    return true;
}

const struct gpu *right_size_largest_gpu(const struct inventory *inv, const char *type)
{
    const struct gpu *best = NULL;
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct gpu *gpu = &inv->gpus[i].gpu;
        if ((!best || gpu->gpu_model.mem_bytes > best->gpu_model.mem_bytes) &&
            gpu_model_matches(&gpu->gpu_model, type))
            best = gpu;
    }
    return best;
}

/* Memory is sampled every few seconds, which misses short peaks. */
uint64_t right_size_with_margin(uint64_t peak_bytes)
{
    return peak_bytes + peak_bytes / 10;
}

/* Prefers what is easiest to type: whole GiB, and no compute fraction. */
struct request right_size_slice_request(const struct gpu_model *model, const struct profile *p,
                                        uint64_t peak_bytes)
{
    struct request r = { .kind = REQUEST_BY_SIZE, .count = 1 };
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    uint64_t need = peak_bytes ? right_size_with_margin(peak_bytes) : p->mem_bytes;
    uint64_t rounded = (need + GIB - 1) / GIB * GIB, all = p->mem_bytes / MIB * MIB;
    uint32_t compute_ppm = profile_compute_ppm(model, p);
    const struct {
        uint64_t mem_bytes;
        uint32_t compute_ppm;
    } tries[] = { { rounded, 0 },
                  { rounded, compute_ppm },
                  { all / GIB * GIB, 0 },
                  { all, 0 },
                  { all, compute_ppm } };
    for (size_t i = 0; i < ARRAY_LEN(tries); i++) {
        r.mem_bytes = tries[i].mem_bytes;
        r.compute_ppm = tries[i].compute_ppm;
        if (request_fits(&r, model, fits) && fits[0].profile == p)
            break;
    }
    return r;
}

struct request right_size_slice_advice(const struct gpu_model *model, const struct profile *p,
                                       const struct measured_use *use)
{
    struct request r = right_size_slice_request(model, p, use->peak_bytes);
    bool light = use->load * use->fraction * PPM < profile_compute_ppm(model, p);
    if (!light || r.compute_ppm)
        return r;
    r.exact = true;
    r.mem_bytes = MIN_OF(r.mem_bytes, p->mem_bytes / MIB * MIB); /* --exact allows no slack */
    return r;
}

bool right_size_queue_has_whole_gpu(const struct inventory *inv)
{
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (inv->gpus[i].pool == POOL_QUEUE && inv->gpus[i].mode == MODE_WHOLE)
            return true;
    return false;
}

static uint64_t capacity_gib(const struct inventory_gpu *gpu)
{
    return sharing_capacity_bytes(&gpu->gpu) / GIB;
}

void right_size_add_whole_gpu(struct text *t, const struct inventory *inv,
                              const struct inventory_gpu *gpu)
{
    bool has_smaller = false;
    for (const struct inventory_gpu *c = inv->gpus; gpu && c < inv->gpus + inv->gpu_count; c++)
        has_smaller |= c->pool == POOL_QUEUE && capacity_gib(c) < capacity_gib(gpu);
    text_add(t, "--gpus 1");
    if (has_smaller)
        text_addf(t, " --gpu-mem %" PRIu64 "G", capacity_gib(gpu));
}

/* Rounded up to a tenth, apart from the rounding error of fractions in ppm. */
static double slowdown_on(const struct measured_use *use, double fraction)
{
    return ceil(10 * right_size_slowdown(use->load, fraction / use->fraction) - 1e-3) / 10;
}

double right_size_smallest_fit_slowdown(const struct gpu *gpu, const struct measured_use *use,
                                        uint64_t mem_bytes, uint32_t compute_ppm)
{
    struct request r = {
        .kind = REQUEST_BY_SIZE, .count = 1, .mem_bytes = mem_bytes, .compute_ppm = compute_ppm
    };
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    if (!gpu->mig_capable || !gpu->gpu_model.profile_count)
        return slowdown_on(use, compute_ppm ? (double)compute_ppm / PPM
                                            : right_size_share_fraction(gpu, mem_bytes));
    if (!request_fits(&r, &gpu->gpu_model, fits) || !fits[0].profile)
        return 1;
    return slowdown_on(use, right_size_slice_fraction(&gpu->gpu_model, fits[0].profile));
}

static bool find_slice(const struct gpu_model *model, const struct measured_use *use,
                       struct right_size *ret)
{
    struct request r = { .kind = REQUEST_BY_SIZE,
                         .count = 1,
                         .mem_bytes = right_size_with_margin(use->peak_bytes),
                         .exact = true };
    struct request_fit fits[GPU_MODEL_PROFILES_MAX + 1];
    size_t count = request_fits(&r, model, fits);
    for (size_t i = 0; i < count; i++) {
        const struct profile *p = fits[i].profile;
        if (!p || !right_size_uses_profile(model, p))
            continue;
        double slowdown = slowdown_on(use, right_size_slice_fraction(model, p));
        if (slowdown > RIGHT_SIZE_SLOWDOWN_MAX)
            continue;
        *ret = (struct right_size){ .profile = p,
                                    .slowdown = slowdown,
                                    .request = right_size_slice_request(model, p, use->peak_bytes),
                                    .advised = right_size_slice_advice(model, p, use) };
        return true;
    }
    return false;
}

bool right_size_find_share(const struct gpu *gpu, const struct measured_use *use,
                           struct right_size *ret)
{
    for (uint32_t tenants = TENANTS_MAX; tenants >= 2; tenants--) {
        uint64_t bytes = sharing_capacity_bytes(gpu) / tenants / GIB * GIB; /* easy to type */
        double slowdown = slowdown_on(use, right_size_share_fraction(gpu, bytes));
        if (bytes < right_size_with_margin(use->peak_bytes) || slowdown > RIGHT_SIZE_SLOWDOWN_MAX)
            continue;
        *ret = (struct right_size){
            .tenants = tenants,
            .slowdown = slowdown,
            .request = { .kind = REQUEST_BY_SIZE, .count = 1, .mem_bytes = bytes },
        };
        ret->advised = ret->request;
        return true;
    }
    return false;
}

bool right_size_find(const struct gpu *gpu, const struct measured_use *use, bool may_share,
                     struct right_size *ret)
{
    if (gpu->mig_capable && gpu->gpu_model.profile_count)
        return find_slice(&gpu->gpu_model, use, ret);
    return may_share && right_size_find_share(gpu, use, ret);
}

void right_size_add_options(struct text *t, const struct request *r, const struct gpu_model *model,
                            const struct profile *p)
{
    uint64_t mib = r->mem_bytes / MIB;
    if (r->kind == REQUEST_SLICES)
        text_addf(t, "--slice %s", r->profile);
    else
        text_addf(t, "--gpu-mem %" PRIu64 "%s", mib % 1024 ? mib : mib / 1024,
                  mib % 1024 ? "M" : "G");
    if (r->compute_ppm)
        text_addf(t, " --gpu-compute %u/%u", p->slices, model->slices);
    if (r->exact)
        text_add(t, " --exact");
}
