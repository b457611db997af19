/*
 * output_note.h - a line of Divvy's own in the output of a job: "divvy: this job has ...".
 *
 * A process that has become the job's user writes it. It is not started by base/subprocess.h, since it
 * runs no program.
 */
#ifndef DIVVY_SUPERVISE_OUTPUT_NOTE_H
#define DIVVY_SUPERVISE_OUTPUT_NOTE_H

#include "host/jobdir/jobdir.h"

/*
 * Adds it to the file that has the errors of task 0, by a process that has become the user.
 * Waits for that, at most 2 s: a file system may hang. Nothing for jobs without such a file.
 */
void output_note_add(const struct jobdir_spec *s, const char *text);

#endif
