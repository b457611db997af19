/*
 * site_policy.h - carries the settings that a site has for the GRES `gpu` over to slices.
 *
 * Slurm records, limits and bills only the GRES that slurm.conf names, and applies DefMemPerGPU and
 * DefCpuPerGPU only to `gpu`. A slice counts as its memory units (`unit`), each of which is the same
 * fraction of a GPU. The patch and the check both use these functions. Pure.
 */
#ifndef DIVVY_SLURM_CONF_SITE_POLICY_H
#define DIVVY_SLURM_CONF_SITE_POLICY_H

#include <stdint.h>

#include "slurm/conf/parser.h"

/* Does the site have slurmdbd? Without it, Slurm refuses a GRES in AccountingStorageTRES. */
bool slurm_policy_has_database(const struct slurm_lines *conf);

/* Does the prolog run on all nodes of a job when they are allocated? */
bool slurm_policy_prolog_at_allocation(const struct slurm_lines *conf);

/*
 * The TRESBillingWeights of `line`, with a weight for `unit` that makes `gpu_units` of them cost a
 * GPU. NULL: the line does not bill GPUs, or already bills slices. Caller frees.
 */
char *slurm_policy_billing_weights(const struct slurm_line *line, uint32_t gpu_units);

/*
 * Appends the Lua table `per_gpu`: DefMemPerGPU and DefCpuPerGPU by partition, and those of the
 * whole site under ''. `conf` may be NULL.
 */
void slurm_policy_add_gpu_defaults(struct text *t, const struct slurm_lines *conf);

#endif
