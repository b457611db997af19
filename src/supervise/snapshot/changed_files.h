/*
 * changed_files.h - tells a job's owner that it does not run the files that they submitted.
 *
 * The files are the source and configuration files on the command line, and the program if a
 * relative path names it. Data is left out, since earlier jobs often write it. A file counts as
 * changed by its time, so nothing is recorded at submission. A JSON file counts only if its path
 * marks it as configuration, as in config.json.
 *
 * With --freeze, frozen files are left out, and the project's code in other languages is added.
 */
#ifndef DIVVY_SUPERVISE_SNAPSHOT_CHANGED_FILES_H
#define DIVVY_SUPERVISE_SNAPSHOT_CHANGED_FILES_H

#include "host/jobdir/jobdir.h"

/* Returns the note, or NULL. Call it as the job's user, in the job's directory. Caller frees. */
char *changed_files_note(const struct jobdir_spec *s);

#endif
