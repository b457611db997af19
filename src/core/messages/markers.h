/*
 * markers.h - the frozen parts of sentences that code looks for.
 *
 * Released programs match these words, or have written them to files that outlive an upgrade. So
 * they never change, and only the words around them may be reworded. test_texts.c pins them, and
 * the few that other modules define. Add no marker: give a new fact a code or a field.
 */
#ifndef DIVVY_CORE_MESSAGES_MARKERS_H
#define DIVVY_CORE_MESSAGES_MARKERS_H

/* Separates the problem from its command in a warning of divvyd, for `divvy doctor`. */
#define MARKER_COMMAND "; run: "
/* Begins each notice in a job's output, after "divvy: ". Clients skip it to find a job's error. */
#define MARKER_JOB_NOTICE "this job"
/* Distinguishes the warning about a GPU share from other notices in a job's directory. */
#define MARKER_SHARE_WARNING "unless it drops below"
/* Ends an error of /v1/when after which a client asks again. Lasting errors have the same codes. */
#define MARKER_TRY_AGAIN "try again"
/* The key of divvy.yaml that every sentence about the services' GPU limit names. */
#define MARKER_SERVICE_LIMIT "services.gpus"

#endif
