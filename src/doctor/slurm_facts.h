/*
 * slurm_facts.h - extracts one node's GPU configuration from slurm.conf and gres.conf. No I/O.
 *
 *     slurm_facts_read(&site.conf, &site.gres, "node07", &f.slurm);
 *
 * Only what the doctor needs is read: the GPU count on the node's line, and the count and device
 * files in gres.conf. `divvy slurm check` checks more (slurm/conf/check.h).
 */
#ifndef DIVVY_DOCTOR_SLURM_FACTS_H
#define DIVVY_DOCTOR_SLURM_FACTS_H

#include "doctor/facts.h"
#include "slurm/conf/parser.h"

void slurm_facts_read(const struct slurm_lines *conf, const struct slurm_lines *gres,
                      const char *host, struct slurm_facts *ret);

#endif
