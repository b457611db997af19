/*
 * job_values.h - what Slurm calls the things that Divvy has.
 *
 * Programs compare these words letter by letter, and some take a word that they do not know
 * for an end: so a job that is being prepared is PENDING, as it was before. The form is that
 * of Slurm 22.05.
 *
 *     slurm_state(JOB_RUNNING)           "RUNNING"
 *     slurm_add_exit(&t, &v->exit)       "3:0", "0:9"
 *     slurm_add_squeue_duration(&t, us)             "0:02", "1-00:00:00"
 *
 * Pure, but for the time zone.
 */
#ifndef DIVVY_SLURM_FORMAT_JOB_VALUES_H
#define DIVVY_SLURM_FORMAT_JOB_VALUES_H

#include "core/job/api_views.h"

#define SLURM_PARTITION "queue"          /* that of all jobs: Divvy has one queue */
#define SLURM_MIN_JOB_AGE_S 300          /* so long squeue and scontrol know an ended job */
#define SLURM_WRAP "wrap"                /* what a job is called whose script is a command */
#define SLURM_EMULATED_VERSION "22.05.8" /* whose output ours has the form of */

const char *slurm_state(enum job_state s);       /* "RUNNING" */
const char *slurm_state_short(enum job_state s); /* "R" */
/*
 * "PD,running,all" as bits 1 << enum job_state. Slurm's other words are states that no job
 * has here: their bit is none of a state, so a list of them chooses nobody and is not 0.
 * -EINVAL: no word of Slurm's.
 */
int slurm_states_parse(const char *list, uint32_t *ret, struct err *e);

/*
 * What sacct says of it: there a job that was told to end has its last state at once, and none is
 * COMPLETING.
 */
enum job_state slurm_sacct_state(const struct job_view *v);

/* Why it waits or how it ended: one word without blanks, "None" where there is nothing to say. */
const char *slurm_reason(const struct job_view *v);

/* Who cancelled it, by name; NULL: nobody did. */
const char *slurm_cancelled_by(const struct job_view *v);

/* As wait(2) tells it: the exit code in the second byte, the signal in the first; 0 while it runs. */
int slurm_exit(const struct job_exit *x);
/* The same as "3:0" or "0:9". */
void slurm_add_exit(struct text *t, const struct job_exit *x);
/* As squeue has it: "0:02", "10:00", "1:00:00", "1-00:00:00". */
void slurm_add_squeue_duration(struct text *t, int64_t us);
/* As sacct and scontrol have it: "00:00:02", "1-00:00:00". */
void slurm_add_sacct_duration(struct text *t, int64_t us);
/* "2026-12-24T02:24:41" here; `none` for 0. */
void slurm_add_timestamp(struct text *t, int64_t wall_us, const char *none);
/* "Thu Dec 24 02:24:43 2026", a line above a long list. */
void slurm_add_date(struct text *t, int64_t wall_us);
/* "500M", "2G": in the largest unit that leaves no rest, MiB at least. "0" for 0. */
void slurm_add_size(struct text *t, uint64_t bytes);

/* The script's file, or "(null)": sbatch --wrap has none. */
const char *slurm_command(const struct job_view *v);
/* The file that it writes: a whole path with its number in it. */
void slurm_add_output(struct text *t, const struct job_view *v);
void slurm_add_error(struct text *t, const struct job_view *v); /* the same for standard error */

/* How long it has run, or ran. */
int64_t slurm_elapsed_us(const struct job_view *v, int64_t now_wall_us);
/* Since when it may start: its submission, or --begin. */
int64_t slurm_eligible_us(const struct job_view *v);
/* When it ended, or ends at the latest; 0: not known. */
int64_t slurm_end_us(const struct job_view *v);
/* Slurm's --ntasks: the processes that srun starts, at least one. */
uint32_t slurm_tasks(const struct job_view *v);

/* Of all its tasks: whole CPUs, at least one, and bytes of memory. */
uint64_t slurm_cpus(const struct job_view *v);
uint64_t slurm_memory(const struct job_view *v);
/* The same for each task. */
uint64_t slurm_cpus_per_task(const struct job_view *v);
/* "gpu:a100:2", "gpu:1g.10gb:4" in front of which squeue writes "gres:"; nothing without a GPU. */
void slurm_add_request(struct text *t, const struct request *r);
/* "cpu=4,mem=2G,node=1,billing=4,gres/gpu=1" */
void slurm_add_tres(struct text *t, const struct job_view *v);

/*
 * A moment of the past as sacct takes it: "now-2hours", "today", "2026-12-24", "2026-12-24T02:24",
 * "12/24", "02:24". -EINVAL.
 */
int slurm_timestamp_parse(const char *from, int64_t now_wall_us, int64_t *ret_wall_us,
                          struct err *e);

#endif
