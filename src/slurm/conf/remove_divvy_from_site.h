/*
 * remove_divvy_from_site.h - the changes that give the GPUs of some nodes back to Slurm.
 *
 * They are computed from the site's present files, so nodes can leave in any order. The nodes lose
 * Divvy's GRES and get their GPUs as the GRES gpu. The settings that all nodes share go with the
 * last node that needs them. Device confinement and PrologFlags stay, since they work without Divvy.
 *
 *     AUTO(slurm_adoption) struct slurm_adoption a = SLURM_ADOPTION_INIT;
 *     r = slurm_remove(&site, &host, &a, e);
 *
 * Pure. `site->node` is one of `host->name`, and all of these have the GPUs of `site->inv`.
 */
#ifndef DIVVY_SLURM_CONF_REMOVE_DIVVY_FROM_SITE_H
#define DIVVY_SLURM_CONF_REMOVE_DIVVY_FROM_SITE_H

#include "slurm/conf/add_divvy_to_site.h"

/*
 * Returns the GPUs in pool slurm, or if there is none those in pool off, and marks them as whole in
 * `site->inv`. Fails like slurm_adopt, and with -EBUSY if one of them is in MIG mode.
 */
int slurm_remove(struct slurm_site *site, const struct slurm_host *host, struct slurm_adoption *ret,
                 struct err *e);

/* Does a node other than `nodes` have Divvy's GRES? */
bool slurm_is_needed_elsewhere(const struct slurm_site *site, const char *nodes);

/*
 * Adds the removal of the shared settings to `ret`, for a site whose last nodes leave. `lua`: also
 * that of the plugin for job_submit.lua.
 */
void slurm_remove_shared(const struct slurm_site *site, bool lua, struct slurm_adoption *ret);

/* A site's script without the line of slurm_job_submit_chain. Caller frees. */
char *slurm_remove_chain(const char *script);

#endif
