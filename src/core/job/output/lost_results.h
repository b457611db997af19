/*
 * lost_results.h - the topics of notes (job_notes.h) which say that a job's files may be incomplete.
 *
 * The job keeps its state, because a shell would have reported the same exit status. `divvy logs`
 * prints these notes after the log that they cast doubt on.
 */
#ifndef DIVVY_CORE_JOB_OUTPUT_LOST_RESULTS_H
#define DIVVY_CORE_JOB_OUTPUT_LOST_RESULTS_H

#define NOTE_TOPIC_LOG_ERROR "log_error"   /* closing its log failed */
#define NOTE_TOPIC_HOST_CRASH "host_crash" /* also the code of divvyd's warning that lists them */

#endif
