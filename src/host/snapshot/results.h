/*
 * results.h - connects a snapshot to its project while jobs run in it, and returns their results.
 *
 * Each entry of the project that was not copied appears in the snapshot as a link, so jobs read and
 * write data/ and an existing runs/ in place. What a job creates beside the copies is at first only
 * in the snapshot. The project gets a link to it, because moving it would disturb a running program.
 * The last job to end moves it to the project, and leaves a link in the snapshot. Git must not record
 * these links (git_excludes.h). A new version of a file, which git may be tracking, therefore gets a
 * hard link instead, when any job ends.
 *
 * If a link is moved, its entry follows (moved_links.h). If a job removes one, the entry stays in the
 * project, and out of the snapshot until no job is running.
 *
 * Nothing is deleted except these links. A result replaces a file of the project only if the job
 * would have done so without a snapshot, and nobody else has changed that file. Otherwise it gets the
 * name NAME.snapshot-ID. Each step is a rename, and the next job completes an interrupted move.
 *
 *     snapshot_enter(dir, &use, e);     // before the job starts
 *     snapshot_refresh(&use);           // now and then
 *     snapshot_leave(&use, &message);   // after its last process has exited
 *
 * Each running job has a shared lock on the file `in-use`, and a lock on `busy` serializes the
 * calls. `since` dates from the first start after the last complete move. Call these as the job's user. All
 * may block.
 */
#ifndef DIVVY_HOST_SNAPSHOT_RESULTS_H
#define DIVVY_HOST_SNAPSHOT_RESULTS_H

#include "base/text.h"
#include "host/snapshot/manifest.h"

struct snapshot_use {
    char *dir;    /* the snapshot */
    char *parent; /* the directory that its tree/ stands for; "" for / */
    struct manifest copies;
    int fd, in_use;
    struct err hidden; /* why a new entry of the project could not be linked while the job ran */
};

#define SNAPSHOT_USE_INIT                                                                          \
    {                                                                                              \
        .fd = -1, .in_use = -1                                                                     \
    }

/*
 * `dir` is a result of snapshot_of_path. Fails if the job would miss an entry of the project, and
 * with -EBADMSG if the snapshot is damaged (damage.h). Release `ret` also after a failure.
 */
int snapshot_enter(const char *dir, struct snapshot_use *ret, struct err *e);
/* Updates the links in both directions. */
void snapshot_refresh(struct snapshot_use *u);
/* Appends a sentence to `message` if the project is not as the jobs would have left it. */
void snapshot_leave(struct snapshot_use *u, struct text *message);
void snapshot_use_done(struct snapshot_use *u);

#endif
