#include "slurm/conf/plugin/plugin_probe.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/subprocess.h"
#include "base/text.h"

#define PROBE_US (10 * CLOCK_SECOND)
#define SLURM_HEADING "Parallel run options:" /* Divvy's own srun has no such section */
#define PLUGIN_OPTION "--slice="

enum slurm_plugin_state slurm_plugin_probe(const char *conf)
{
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    auto_free char *setting = text_fmt("SLURM_CONF=%s", conf);
    char *argv[] = { (char *)"env", setting, (char *)"srun", (char *)"--help", NULL };
    struct subprocess r = { .argv = argv,
                            .limit_us = PROBE_US,
                            .keep_bytes = SUBPROCESS_OUTPUT_MAX };
    if (subprocess_run(&r, &end, NULL) < 0 || end.status != 0)
        return SLURM_PLUGIN_UNKNOWN;
    if (!strstr(end.output, SLURM_HEADING))
        return SLURM_PLUGIN_UNKNOWN;
    return strstr(end.output, PLUGIN_OPTION) ? SLURM_PLUGIN_LOADED : SLURM_PLUGIN_NOT_LOADED;
}
