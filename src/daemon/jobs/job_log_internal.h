/*
 * job_log_internal.h - the state that job_log.c and job_log_reservations.c share.
 *
 * It outlives a reload of the jobs, so that the reload repeats no line.
 */
#ifndef DIVVY_DAEMON_JOBS_JOB_LOG_INTERNAL_H
#define DIVVY_DAEMON_JOBS_JOB_LOG_INTERNAL_H

#include "base/map.h"
#include "base/text.h"
#include "core/sched/sched.h"
#include "daemon/jobs/job_log.h"

/* A job that has a reservation, or had one recently, as its last line describes it. */
struct logged_reservation {
    uint64_t job_id;
    uint32_t attempts; /* of the job; more mean that it has used this reservation */
    uint32_t lines;
    int64_t line_boot_us; /* of the last line */
    bool reserved;
    uint64_t gpus;   /* one bit for each ordinal, modulo 64 */
    int64_t when_us; /* INT64_MAX: untimed */
};

struct job_log {
    struct map arrays;        /* ID of a large array -> struct logged_array */
    struct map unsaved;       /* set of the transitions that were logged while commits fail */
    int64_t failing_until_us; /* boot time at which they count as working again */
    struct logged_reservation reservations[2 * SCHED_RESERVATIONS_MAX];
    size_t reservation_count;
    int64_t second_boot_us; /* when the second began in which `second_lines` were logged */
    uint32_t second_lines;
};

/* The kinds of lines: a start is JOB_RUNNING, a requeue JOB_PENDING, and an end its state. */
enum { LINE_RESERVED = JOB_STATES, LINE_UNRESERVED };

void job_log_done(struct job_log *log);
/* True if the job's large array leaves this line to its summary. Call once for each line. */
bool job_log_summarizes(const struct job *j, int kind, struct now now);
/* Appends what follows the first clause of the reason, with its punctuation. Shortens `why`. */
void job_log_add_details(struct text *t, struct reason *why, struct now now);

#endif
