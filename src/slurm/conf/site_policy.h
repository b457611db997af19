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

#include "slurm/conf/lua/static_types.h"

/* Does the site have slurmdbd? Without it, Slurm refuses a GRES in AccountingStorageTRES. */
bool slurm_policy_has_database(const struct slurm_lines *conf);

/* Does the prolog run on all nodes of a job when they are allocated? */
bool slurm_policy_prolog_at_allocation(const struct slurm_lines *conf);

/* Does it have slurmdbd, and apply the limits of its associations and QOS? */
bool slurm_policy_enforces_limits(const struct slurm_lines *conf);

/* Does Divvy allocate GPUs on another node too? */
bool slurm_policy_others_have_slices(const struct slurm_site *site);

/*
 * Is this type of `gpu` the model of a GPU that Divvy allocates on this node? On a node with one
 * model, any type in its Gres= is.
 */
bool slurm_policy_names_own_model(const struct slurm_site *site, const char *type);

/* In a list of weights, that of a memory unit, and that of the dearest plain GPU; 0: none. */
double slurm_policy_unit_weight(const char *weights);
double slurm_policy_gpu_weight(const char *weights);

/* In a list of weights, the first type that is this node's model; NULL: none. Caller frees. */
char *slurm_policy_own_type(const char *weights, const struct slurm_site *site,
                            const struct slurm_static_types *types);

/* In a list of weights, that of gres/gpu with this type, or with NULL the one without; 0: none. */
double slurm_policy_type_weight(const char *weights, const char *type);

/* What a unit costs in the cheapest type of this node's slices and GPUs; 0: no GPU is billed. */
double slurm_policy_unit_price(const char *weights, const struct slurm_site *site,
                               const struct slurm_static_types *types);

/*
 * A value of TRESBillingWeights, with a weight for unit:mem: the lowest price of a unit among the
 * types of this node's slices and GPUs, but at least 1, because Slurm rounds a bill down. An
 * exclusive job gets every count of its node, so neither the overlapping profiles nor the padding
 * unit:none may have a weight. One for `unit` is renamed.
 * NULL: `weights` is NULL, bills no GPUs, or needs no change. Caller frees.
 */
char *slurm_policy_billing_weights(const char *weights, const struct slurm_site *site,
                                   const struct slurm_static_types *types);

/*
 * A GPU that costs less than its number of units is cheaper than its slices. The first function
 * returns the factor that corrects this in one list of weights, or 1. All partitions need the same
 * factor, which the second returns. The third applies it. Caller frees.
 */
uint32_t slurm_policy_weight_factor(const char *weights, const struct slurm_site *site,
                                    const struct slurm_static_types *types);
uint32_t slurm_policy_site_factor(const struct slurm_site *site,
                                  const struct slurm_static_types *types);
char *slurm_policy_multiply_weights(const char *weights, uint32_t factor,
                                    const struct slurm_site *site,
                                    const struct slurm_static_types *types);

/* Is a job's bill exactly proportional to its GPUs, whether they are plain or divided? */
bool slurm_policy_bill_is_gpu_count(const char *weights, uint32_t gpu_units);

/* Does the site bill GRES, and by a sum that a negative weight for mig:surplus would lower? */
bool slurm_policy_can_deduct_surplus(const struct slurm_lines *conf);

/*
 * A value of TRESBillingWeights in which mig:surplus has the negated weight of unit:mem, so that an
 * exclusive job pays for a shared GPU as for any other. NULL: it needs no change. Caller frees.
 */
char *slurm_policy_deduct_surplus(const char *weights);

/* Do these weights bill nothing but GPUs and slices, and each at least 1? */
bool slurm_policy_bills_only_gpus(const char *weights);

/* What AccountingStorageTRES needs, so that slices can be billed and limited. Caller frees. */
char *slurm_policy_recorded_tres(const struct slurm_site *site,
                                 const struct slurm_static_types *types);

/*
 * Appends the Lua table `per_gpu`: DefMemPerGPU and DefCpuPerGPU by partition, and those of the
 * whole site under ''. `conf` may be NULL.
 */
void slurm_policy_add_gpu_defaults(struct text *t, const struct slurm_lines *conf);

#endif
