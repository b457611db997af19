/*
 * markers.h - the parts of sentences that code looks for.
 *
 * Prefer a fact, such as a reason code. Where only the sentence reaches the reader, its writer and
 * its reader share a constant, so that the rest can be reworded freely.
 */
#ifndef DIVVY_CORE_MESSAGES_MARKERS_H
#define DIVVY_CORE_MESSAGES_MARKERS_H

/* Separates the problem from its command in a warning of divvyd. */
#define MARKER_COMMAND "; run: "
/* Begins each notice in a job's output, after "divvy: ". */
#define MARKER_JOB_NOTICE "this job"
/* Ends an error of /v1/when that passes by itself. The API has no code for that. */
#define MARKER_TRY_AGAIN "try again"
/* The key that every sentence about the services' GPU limit names, as in released_texts.c. */
#define MARKER_SERVICE_LIMIT "services.gpus"

#endif
