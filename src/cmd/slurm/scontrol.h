/*
 * scontrol.h - what `scontrol show` writes of jobs, this machine and its queue.
 *
 * Records of Key=Value words: a blank or a new line with three blanks between them, and with -o one
 * line a record. Programs split them at blanks and at the first =.
 */
#ifndef DIVVY_CMD_SLURM_SCONTROL_H
#define DIVVY_CMD_SLURM_SCONTROL_H

#include "slurm/format/columns.h"

/* A record of a job, with folder and command where its caller may see them. */
void scontrol_add_job(struct text *t, const struct slurm_job *j, bool one_line);
void scontrol_add_node(struct text *t, const struct slurm_node *n, bool one_line);
void scontrol_add_partition(struct text *t, const struct slurm_node *n, bool one_line);
void scontrol_add_config(struct text *t, const struct slurm_node *n);

/* "node[1-3]" for "node1,node2,node3"; what has no number at its end stays as it is. */
void scontrol_add_hostlist(struct text *t, const char *p);

/* "JobId=41 TimeLimit=60 Nice=10", as scontrol update takes them; gives the exit status. */
int scontrol_update(char **words);

#endif
