/*
 * job_values.h - job states, reasons, times and sizes in the format of Slurm 22.05.
 *
 * Programs compare these strings exactly, and some treat an unknown state as finished. Only Slurm's
 * own names are therefore used: a job that is being prepared is still PENDING.
 *
 *     slurm_state(v, JOB_RUNNING)          "RUNNING"
 *     slurm_add_exit(&t, &v->exit)         "3:0", "0:9"
 *     slurm_add_squeue_duration(&t, us)    "0:02", "1-00:00:00"
 *
 * No I/O, except for reading the time zone.
 */
#ifndef DIVVY_SLURM_FORMAT_JOB_VALUES_H
#define DIVVY_SLURM_FORMAT_JOB_VALUES_H

#include "core/job/api_views.h"

#define SLURM_PARTITION "queue"          /* the only partition: Divvy has one queue */
#define SLURM_MIN_JOB_AGE_S 300          /* how long squeue and scontrol show a finished job */
#define SLURM_WRAP "wrap"                /* the name of an sbatch --wrap job */
#define SLURM_EMULATED_VERSION "22.05.8" /* the release whose output is imitated */

/* `s` is the job's state, or slurm_sacct_state. A paused job is SUSPENDED, also between runs. */
const char *slurm_state(const struct job_view *v, enum job_state s);       /* "RUNNING" */
const char *slurm_state_short(const struct job_view *v, enum job_state s); /* "R" */
uint32_t slurm_state_bit(const struct job_view *v, enum job_state s);
/* How often it has returned to the queue. */
uint32_t slurm_restarts(const struct job_view *v);
/*
 * Parses "PD,running,all" into a mask of slurm_state_bit. A Slurm state that Divvy lacks sets a
 * bit that matches no job, so the mask is still nonzero. -EINVAL: not a Slurm state.
 */
int slurm_states_parse(const char *list, uint32_t *ret, struct err *e);

/*
 * The state that sacct reports. It never shows COMPLETING: a job that is being terminated has its
 * final state immediately.
 */
enum job_state slurm_sacct_state(const struct job_view *v);

/* Slurm's one-word reason why the job is pending or ended, or "None". */
const char *slurm_reason(const struct job_view *v);

/* The name of the user who cancelled the job; NULL: it was not cancelled. */
const char *slurm_cancelled_by(const struct job_view *v);

/* The wait(2) status: exit code in the second byte, signal in the first. 0 while running. */
int slurm_exit(const struct job_exit *x);
/* Appends it as "3:0" or "0:9". */
void slurm_add_exit(struct text *t, const struct job_exit *x);
/* squeue's format: "0:02", "10:00", "1:00:00", "1-00:00:00". */
void slurm_add_squeue_duration(struct text *t, int64_t us);
/* The format of sacct and scontrol: "00:00:02", "1-00:00:00". */
void slurm_add_sacct_duration(struct text *t, int64_t us);
/* "2026-12-24T02:24:41" in local time; `none` for 0. */
void slurm_add_timestamp(struct text *t, int64_t wall_us, const char *none);
/* "Thu Dec 24 02:24:43 2026" and a newline: the first line of --long output. */
void slurm_add_date(struct text *t, int64_t wall_us);
/* "500M", "2G": rounded up to MiB, in the largest unit that divides it. "0" for 0. */
void slurm_add_size(struct text *t, uint64_t bytes);

/* The script's path, or "(null)" for sbatch --wrap. */
const char *slurm_command(const struct job_view *v);
/* The absolute path of the output file, with the job ID filled in. */
void slurm_add_output(struct text *t, const struct job_view *v);
void slurm_add_error(struct text *t, const struct job_view *v); /* the same for standard error */

/* When the job became eligible to start. Until then, its --begin time or its submission. */
int64_t slurm_eligible_us(const struct job_view *v);
/* When the job ended, or reaches its time limit; 0: unknown. */
int64_t slurm_end_us(const struct job_view *v);
/* Slurm's --ntasks: the processes that srun starts, at least one. */
uint32_t slurm_tasks(const struct job_view *v);

/* Totals over all tasks: whole CPUs (at least one), and bytes of memory. */
uint64_t slurm_cpus(const struct job_view *v);
uint64_t slurm_memory(const struct job_view *v);
/* Whole CPUs per task, at least one. */
uint64_t slurm_cpus_per_task(const struct job_view *v);
/* "gpu:a100:2" or "gpu:1g.10gb:4", without squeue's "gres:" prefix; nothing without a GPU. */
void slurm_add_request(struct text *t, const struct request *r);
/* "cpu=4,mem=2G,node=1,billing=4,gres/gpu=1" */
void slurm_add_tres(struct text *t, const struct job_view *v);

/*
 * Parses a timestamp as sacct does: "now-2hours", "today", "2026-12-24", "2026-12-24T02:24",
 * "12/24", "02:24". -EINVAL.
 */
int slurm_timestamp_parse(const char *from, int64_t now_wall_us, int64_t *ret_wall_us,
                          struct err *e);

#endif
