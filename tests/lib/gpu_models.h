/*
 * gpu_models.h - GPU models and inventories for tests, with values from real GPUs.
 */
#ifndef DIVVY_TESTS_BOARDS_H
#define DIVVY_TESTS_BOARDS_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "core/gpu/inventory.h"

#define GIB (UINT64_C(1) << 30)
#define MIB (UINT64_C(1) << 20)

struct profile_row {
    const char *name;
    uint32_t id, index, slices, units;
    uint64_t mem_mib;
    uint32_t decoders, jpegs, ofas, max;
    const char *starts; /* one letter each: a is 0 */
};

static const struct profile_row a100_80_rows[] = {
    { "1g.10gb", 19, 0, 1, 1, 9728, 0, 0, 0, 7, "abcdefg" },
    { "1g.10gb+me", 20, 7, 1, 1, 9728, 1, 1, 1, 1, "abcdefg" },
    { "1g.20gb", 15, 9, 1, 2, 19968, 1, 0, 0, 4, "aceg" },
    { "2g.20gb", 14, 1, 2, 2, 19968, 1, 0, 0, 3, "ace" },
    { "3g.40gb", 9, 2, 3, 4, 40192, 2, 0, 0, 2, "ae" },
    { "4g.40gb", 5, 3, 4, 4, 40192, 2, 0, 0, 1, "a" },
    { "7g.80gb", 0, 4, 7, 8, 80896, 5, 1, 1, 1, "a" },
};

static const struct profile_row a30_rows[] = {
    { "1g.6gb", 14, 0, 1, 1, 5952, 0, 0, 0, 4, "abcd" },
    { "1g.6gb+me", 21, 7, 1, 1, 5952, 1, 1, 1, 1, "abcd" },
    { "2g.12gb", 5, 1, 2, 2, 11968, 2, 0, 0, 2, "ac" },
    { "2g.12gb+me", 6, 8, 2, 2, 11968, 2, 1, 1, 1, "ac" },
    { "4g.24gb", 0, 3, 4, 4, 24000, 4, 1, 1, 1, "a" },
};

static inline void gpu_model_add_row(struct gpu_model *b, const struct profile_row *r)
{
    struct profile *p = &b->profiles[b->profile_count++];
    *p = (struct profile){ .id = r->id,
                           .index = r->index,
                           .slices = r->slices,
                           .units = r->units,
                           .mem_bytes = r->mem_mib * MIB,
                           .decoders = r->decoders,
                           .jpegs = r->jpegs,
                           .ofas = r->ofas,
                           .max = r->max };
    snprintf(p->name, sizeof p->name, "%s", r->name);
    for (const char *s = r->starts; *s; s++)
        p->starts[p->start_count++] = (uint8_t)(*s - 'a');
    p->cis[p->ci_count++] = (struct ci_profile){
        .id = r->index % 5, .index = r->index % 5, .slices = r->slices, .max = 1
    };
}

static inline struct gpu_model gpu_model_of(const char *name, enum mig_activation activation,
                                            uint64_t mem_gib, uint32_t units, uint32_t slices,
                                            const struct profile_row *rows, size_t n)
{
    struct gpu_model b = {
        .activation = activation, .units = units, .slices = slices, .mem_bytes = mem_gib * GIB
    };
    snprintf(b.name, sizeof b.name, "%s", name);
    for (size_t i = 0; i < n; i++)
        gpu_model_add_row(&b, &rows[i]);
    if (n) {
        b.decoders = rows[n - 1].decoders;
        b.jpegs = rows[n - 1].jpegs;
        b.ofas = rows[n - 1].ofas;
    }
    return b;
}

static inline struct gpu_model gpu_model_a100_80(void)
{
    return gpu_model_of("NVIDIA A100-SXM4-80GB", MIG_BY_RESET, 80, 8, 7, a100_80_rows, 7);
}

static inline struct gpu_model gpu_model_a30(void)
{
    return gpu_model_of("NVIDIA A30", MIG_BY_RESET, 24, 4, 4, a30_rows, 5);
}

static inline struct gpu_model gpu_model_rtx4090(void)
{
    return gpu_model_of("NVIDIA GeForce RTX 4090", MIG_NONE, 24, 0, 0, NULL, 0);
}

/* Adds a healthy GPU in the queue pool, in mode auto with MIG off, idle since boot + 1 µs. */
static inline struct inventory_gpu *inventory_add(struct inventory *inv, struct gpu_model b)
{
    struct inventory_gpu *gpus = mem_new((inv->gpu_count + 1) * sizeof *gpus);
    if (inv->gpu_count)
        if (inv->gpu_count)
            memcpy(gpus, inv->gpus, inv->gpu_count * sizeof *gpus);
    free(inv->gpus);
    inv->gpus = gpus;
    struct inventory_gpu *c = &gpus[inv->gpu_count];
    c->pool = POOL_QUEUE;
    c->mode = MODE_AUTO;
    c->owners_known = true;
    c->idle_since_boot_us = 1;
    c->gpu.gpu_model = b;
    c->gpu.mig_capable = b.activation != MIG_NONE;
    c->gpu.mem_total_bytes = b.mem_bytes;
    c->gpu.ordinal = (uint32_t)inv->gpu_count;
    c->gpu.minor = c->gpu.ordinal;
    snprintf(c->gpu.uuid, sizeof c->gpu.uuid, "GPU-%08u-0000-0000-0000-000000000000",
             c->gpu.ordinal);
    inv->gpu_count++;
    return c;
}

static inline void gpu_turn(struct inventory_gpu *c, bool on)
{
    c->gpu.mig_now = c->gpu.mig_pending = on;
    c->gpu.known |= KNOWN_SLICES;
}

/* Adds a slice with one compute instance, idle if `job` is 0. Slices stay sorted by start. */
static inline struct inventory_allocation *gpu_cut(struct inventory_gpu *c, const char *profile,
                                                   uint32_t start, uint64_t job)
{
    const struct profile *p = gpu_model_profile_by_name(&c->gpu.gpu_model, profile);
    gpu_turn(c, true);
    (void)gpu_add_slice(&c->gpu);
    struct inventory_allocation *more = mem_new(c->gpu.slice_count * sizeof *more);
    size_t at = 0;
    while (at + 1 < c->gpu.slice_count && c->gpu.slices[at].start < start)
        at++;
    size_t after = c->gpu.slice_count - 1 - at;
    memmove(&c->gpu.slices[at + 1], &c->gpu.slices[at], after * sizeof *c->gpu.slices);
    if (c->slices) {
        memcpy(more, c->slices, at * sizeof *more);
        memcpy(more + at + 1, c->slices + at, after * sizeof *more);
    }
    free(c->slices);
    c->slices = more;
    struct slice *s = &c->gpu.slices[at];
    *s = (struct slice){ .gi = 20 * p->units + start,
                         .ci = 0,
                         .profile_id = p->id,
                         .start = start,
                         .units = p->units,
                         .ci_profile_id = p->cis[0].id,
                         .ci_slices = p->slices,
                         .full = true };
    snprintf(s->uuid, sizeof s->uuid, "MIG-%u-%u-%u", c->gpu.ordinal, s->gi, s->ci);
    more[at] = (struct inventory_allocation){ .generation = 100 + start };
    if (job) {
        more[at].holder = (struct holder){ .kind = HOLDER_JOB, .job_id = job, .user = "alice" };
        c->idle_since_boot_us = 0;
    }
    return &more[at];
}

static inline void gpu_hold(struct inventory_gpu *c, uint64_t job, int64_t until_boot_us)
{
    c->holder = (struct holder){
        .kind = HOLDER_JOB, .job_id = job, .user = "carol", .until_boot_us = until_boot_us
    };
    c->idle_since_boot_us = 0;
}

#endif
