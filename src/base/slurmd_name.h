/*
 * slurmd_name.h - recognizes slurmd by the name of its process.
 *
 * Since Slurm 23.11, slurmd executes itself again at each reconfiguration. If it was started through
 * the PATH, it then takes the name of the file behind Debian's alternative.
 */
#ifndef DIVVY_BASE_SLURMD_NAME_H
#define DIVVY_BASE_SLURMD_NAME_H

#include "base/text.h"

static inline bool slurmd_has_name(const char *name)
{
    return text_same(name, "slurmd") || text_same(name, "slurmd-wlm");
}

#endif
