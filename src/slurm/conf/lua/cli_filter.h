/*
 * cli_filter.h - Divvy's part of cli_filter.lua, which translates the GPU types in srun's options.
 *
 * Once slurm.conf names the filter, sbatch and srun fail on a machine without the file. So a site
 * gets it only while a static type is translated (static_types.h). The part is a marked block after
 * the site's own functions, not a second file, which a configless site would not distribute. Pure.
 *
 * The filter runs in srun, so it decides what an untyped gpu means before the site's job_submit.lua
 * can change the partition. In a job that has only slices, a step's untyped request selects among
 * those. The filter learns them from DIVVY_SLURM_SLICES, or in the shell of salloc from one call of
 * scontrol.
 */
#ifndef DIVVY_SLURM_CONF_LUA_CLI_FILTER_H
#define DIVVY_SLURM_CONF_LUA_CLI_FILTER_H

#include "slurm/conf/lua/static_types.h"

extern const char slurm_cli_filter_functions[];

/* The site's own part of `script`; "" if it has none. Caller frees. */
char *slurm_cli_filter_own_part(const char *script);

/* That part, and Divvy's if `types->has_filter`. Caller frees. */
char *slurm_cli_filter_script(const char *script, const struct slurm_static_types *types);

/* Does slurm.conf make the commands load cli_filter.lua? */
bool slurm_cli_filter_is_enabled(const struct slurm_lines *conf);

/* Can the site's machines get the file? `release` is as in struct slurm_host. */
bool slurm_cli_filter_is_possible(const struct slurm_lines *conf, uint32_t release);

#endif
