/* The plugin's options in sbatch, salloc and srun. */
#include "internal.h"

#include <stdio.h>
#include <stdlib.h>

struct request asked;

/*
 * Slurm keeps one value of an option for the whole process, but each component of a heterogeneous
 * job has its own.
 */
static unsigned components; /* whose options have been read */
static char component_value[1024];

static int take_option(int val, const char *value, int remote)
{
    (void)val;
    if (components && value == getenv("SLURM_SPANK_" OPTION_ENV))
        return 0; /* sbatch and salloc have exported it from an earlier component */
    if (value && request_parse_option(value, &asked) &&
        snprintf(component_value, sizeof component_value, "%s", value) <
            (int)sizeof component_value)
        return 0;
    if (!remote)
        slurm_error("--slice takes profiles and counts, such as 2g.20gb or 1g.10gb:2, not '%s'",
                    value ? value : "");
    return -1;
}

struct spank_option slice_option = { (char *)"slice",
                                     (char *)"PROFILE[:N][,...]",
                                     (char *)"MIG slices to create for this job, such as 2g.20gb",
                                     1,
                                     0,
                                     take_option };

void options_end_component(spank_t sp)
{
    if (components++) {
        spank_job_control_setenv(sp, OPTION_ENV, component_value, 1);
        if (spank_context() == S_CTX_LOCAL)
            setenv(COMPONENTS_ENV, "1", 1);
    }
    component_value[0] = '\0';
}

/*
 * sbatch exports its options for the GRES gpu, and srun repeats them for each step. If
 * job_submit.lua has turned them into slices, the job has no such GRES.
 */
static void drop_gpu_options(void)
{
    static const char *const names[] = { "SLURM_GPUS", "SLURM_GPUS_PER_NODE", "SLURM_MEM_PER_GPU",
                                         "SLURM_CPUS_PER_GPU" };
    if (!getenv(DEVICES_ENV) || getenv("SLURM_JOB_GPUS") || getenv("SLURM_STEP_GPUS"))
        return;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        unsetenv(names[i]);
}

int slurm_spank_init(spank_t sp, int argc, char **argv)
{
    plugin_read_settings(argc, argv);
    bool submits = spank_context() == S_CTX_LOCAL || spank_context() == S_CTX_ALLOCATOR;
    if (submits && getenv("SLURM_JOB_ID")) { /* the shell of salloc must not pass on its --slice */
        unsetenv(OPTION_ENV);
        unsetenv("SLURM_SPANK_" OPTION_ENV);
    }
    if (spank_context() == S_CTX_LOCAL && getenv("SLURM_JOB_ID"))
        drop_gpu_options();
    if (spank_context() != S_CTX_SLURMD &&
        spank_option_register(sp, &slice_option) != ESPANK_SUCCESS)
        slurm_error("divvy: another plugin already defines the option --slice");
    return 0;
}
