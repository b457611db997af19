/*
 * dependencies.h - what a dependency needs from the jobs that it names.
 *
 * `afterok` and `aftercorr` judge each job by its latest run (store/job_dependencies.h), so a
 * dependent job can wait for a rerun under the ID that it was submitted with. `afterany` also
 * waits for a rerun, unless that has a dependency and may so wait for the dependent job. The other
 * kinds judge the named jobs themselves.
 *
 *     struct dependency_judge judge = { .daemon = d, .list = &list };
 *     struct dependency_verdict v = dependency_judge_task(&judge, 7);
 */
#ifndef DIVVY_DAEMON_JOBS_DEPENDENCIES_H
#define DIVVY_DAEMON_JOBS_DEPENDENCIES_H

#include "daemon/jobs/dependency_counts.h"

/* "afterok:41 can never be met: ...". The caller frees it. */
char *dependency_never_text(const struct depend *item);

struct dependency_verdict {
    enum depend_status status;
    struct depend item; /* the condition that decides, unless they are all met */
    uint64_t awaited;   /* a live job that it waits for; 0: none is known */
};

/* Judges one list for many tasks, and evaluates only once what they have in common. */
struct dependency_judge {
    struct daemon *daemon;
    const struct depend_list *list;
    bool only_corresponding; /* ignore the other kinds */
    bool known[DEPEND_MAX];
    struct dependency_verdict common[DEPEND_MAX];
};

/* `index` is -1 for a job outside an array. Delays and `singleton` count as met. */
struct dependency_verdict dependency_judge_task(struct dependency_judge *judge, int64_t index);

/* Call when a job was resubmitted: dependencies that could never be met get another look. */
void dependencies_on_rerun(struct daemon *d);

#endif
