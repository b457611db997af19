#include "slurm/conf/node_weight.h"

#include "base/cleanup.h"
#include "slurm/conf/allocatable_gres_counts.h"
#include "slurm/conf/job_submit.h"

#define WEIGHT_MAX 9999999u /* sinfo prints only seven digits */

/* Orders requests by memory, and those of equal memory by compute slices. */
static uint32_t penalty_for(uint64_t mem_bytes, uint32_t compute_slices)
{
    uint64_t size = (mem_bytes >> 31) + compute_slices;
    return size < SLURM_PENALTY_MAX ? SLURM_PENALTY_MAX - (uint32_t)size : 1;
}

static uint32_t charged_units(const struct slurm_count_row *row, const char *script)
{
    uint32_t units = script ? slurm_job_submit_units(script, row->name) : 0;
    return units ? units : row->units;
}

uint32_t slurm_weight_penalty(const struct inventory *inv, const char *script)
{
    AUTO(slurm_counts) struct slurm_counts live = SLURM_COUNTS_INIT;
    slurm_count_gres(inv, &live);
    uint32_t charged = 0, penalty = 0;
    bool full = true;
    for (size_t i = 0; i < live.count; i++)
        charged += live.rows[i].leased * charged_units(&live.rows[i], script);
    for (const struct slurm_count_row *row = live.rows; row < live.rows + live.count; row++) {
        bool fits = row->units && row->now > row->leased;
        bool admitted = row->units && row->leased < row->max &&
                        charged + charged_units(row, script) <= live.units;
        uint32_t own = admitted && !fits ? penalty_for(row->mem_bytes, row->compute_slices) : 0;
        penalty = own > penalty ? own : penalty;
        full = full && !fits;
    }
    return full && charged && !script ? SLURM_PENALTY_MAX : penalty; /* it may look half empty */
}

uint32_t slurm_weight_with_penalty(uint32_t configured, uint32_t present, uint32_t penalty)
{
    uint64_t wanted = configured + (uint64_t)penalty * SLURM_PENALTY_WEIGHT;
    bool own = present >= configured && (present - configured) % SLURM_PENALTY_WEIGHT == 0;
    if (!own || present > WEIGHT_MAX)
        return present;
    return wanted <= WEIGHT_MAX ? (uint32_t)wanted : configured;
}
