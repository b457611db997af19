/*
 * slurm_facts.h - what slurm.conf and gres.conf say of one node's GPUs. Pure.
 *
 *     slurm_facts_read(&site.conf, &site.gres, "node07", &f.slurm);
 *
 * Only what doctor asks is read: how many GPUs the node's line promises, and how many, by
 * which device files, gres.conf lists. `divvy slurm check` says more (slurm/conf/check.h).
 */
#ifndef DIVVY_DOCTOR_SLURM_FACTS_H
#define DIVVY_DOCTOR_SLURM_FACTS_H

#include "doctor/facts.h"
#include "slurm/conf/parser.h"

void slurm_facts_read(const struct slurm_lines *conf, const struct slurm_lines *gres,
                      const char *host, struct slurm_facts *ret);

#endif
