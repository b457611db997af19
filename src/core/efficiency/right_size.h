/*
 * right_size.h - the part of a GPU that a job should request, judging by what it used. This is the
 * one sizing rule of `divvy advise` and `divvy report`.
 *
 * A job gets the smallest slice or share that holds its peak memory plus 10 %, and on which it is at
 * most twice as slow. On a fraction s of what it had, a job with load u (0 to 1) takes at worst
 * 1 - u + u/s times as long.
 *
 *     struct right_size size;
 *     if (right_size_find(gpu, &(struct measured_use){ peak_bytes, 0.45, 1 }, true, &size))
 *         right_size_add_options(&t, &size.advised, &gpu->gpu_model, size.profile);
 */
#ifndef DIVVY_CORE_EFFICIENCY_RIGHT_SIZE_H
#define DIVVY_CORE_EFFICIENCY_RIGHT_SIZE_H

#include "core/gpu/gpu_request.h"
#include "core/gpu/inventory.h"

#define RIGHT_SIZE_SLOWDOWN_MAX 2.0

struct measured_use {
    uint64_t peak_bytes;
    double load;     /* 0 to 1; 1 if unknown */
    double fraction; /* of a GPU, on which they were measured */
};

struct right_size {
    const struct profile *profile; /* borrowed from the GPU; NULL: a share */
    uint32_t tenants;              /* a share: how many of them fit on the GPU */
    double slowdown;               /* at worst, rounded up to a tenth; 1 or more */
    struct request request;        /* by size */
    struct request advised;        /* what its owner should write; see right_size_slice_advice */
};

/* Returns the peak plus the safety margin. */
uint64_t right_size_with_margin(uint64_t peak_bytes);

/* Returns false if no part of the GPU will do. Without MIG, it needs `may_share`. */
bool right_size_find(const struct gpu *gpu, const struct measured_use *use, bool may_share,
                     struct right_size *ret);
/* The same for a GPU that is shared, even if it supports MIG. */
bool right_size_find_share(const struct gpu *gpu, const struct measured_use *use,
                           struct right_size *ret);

/* Returns the worst slowdown of a job with this request by size, on its smallest slice or share. */
double right_size_smallest_fit_slowdown(const struct gpu *gpu, const struct measured_use *use,
                                        uint64_t mem_bytes, uint32_t compute_ppm);

/* Returns the request by size that selects the profile for that peak (0: all of its memory). */
struct request right_size_slice_request(const struct gpu_model *model, const struct profile *p,
                                        uint64_t peak_bytes);

/*
 * The same as advice to a user. A job is light if the profile's compute covers its load. Its request
 * then keeps it from growing, with `exact` unless it states the compute.
 */
struct request right_size_slice_advice(const struct gpu_model *model, const struct profile *p,
                                       const struct measured_use *use);

/* If true, advise the plain request: a job with `exact` would wait while that GPU is idle. */
bool right_size_queue_has_whole_gpu(const struct inventory *inv);

/* Appends "--slice 1g.10gb" or "--gpu-mem 7G --gpu-compute 3/7". `p` is NULL for a share. */
void right_size_add_options(struct text *t, const struct request *r, const struct gpu_model *model,
                            const struct profile *p);

/*
 * Appends "--gpus 1" for a job that outgrew its share of this GPU, and the GPU's memory if the queue
 * has a smaller one. `gpu` is NULL if it is gone.
 */
void right_size_add_whole_gpu(struct text *t, const struct inventory *inv,
                              const struct inventory_gpu *gpu);

/* Returns the factor by which a job runs longer at worst; 1 unless `fraction` is below 1. */
double right_size_slowdown(double load, double fraction);
/* The fraction that a slice has for this purpose: the smaller of compute and memory. */
double right_size_slice_fraction(const struct gpu_model *model, const struct profile *p);
/* 1/n, where n such shares fit: the job's kernels always meet those of all neighbours. */
double right_size_share_fraction(const struct gpu *gpu, uint64_t mem_bytes);

/*
 * True for the profiles that are advised: those that are smaller than the GPU, without their
 * variants of the same size (+me, +gfx).
 */
bool right_size_uses_profile(const struct gpu_model *model, const struct profile *p);

/* Jobs are sized for this GPU: the one of that type ("": any) with the most memory, or NULL. */
const struct gpu *right_size_largest_gpu(const struct inventory *inv, const char *type);

#endif
