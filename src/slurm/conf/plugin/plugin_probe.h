/*
 * plugin_probe.h - asks this host's Slurm whether it loads Divvy's plugin.
 *
 * Slurm runs jobs without an optional plugin that it cannot load, and nothing then keeps them off
 * Divvy's GPUs. `srun --help` reads plugstack.conf and loads its plugins as each new slurmstepd
 * does, and lists their options. That covers every cause, such as another release or a missing
 * library, works with plugins of any age, and sends no request to slurmctld.
 */
#ifndef DIVVY_SLURM_CONF_PLUGIN_PLUGIN_PROBE_H
#define DIVVY_SLURM_CONF_PLUGIN_PLUGIN_PROBE_H

enum slurm_plugin_state {
    SLURM_PLUGIN_UNKNOWN, /* srun is missing, fails, or is not Slurm's */
    SLURM_PLUGIN_LOADED,
    SLURM_PLUGIN_NOT_LOADED,
};

/* `conf` is the path of slurm.conf. Blocks while srun runs, for about 10 seconds at most. */
enum slurm_plugin_state slurm_plugin_probe(const char *conf);

#endif
