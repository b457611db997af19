/*
 * prediction.h - the waits that a layout would have caused, from replays of the site's jobs.
 *
 * On a shared GPU, both replays use the time-slicing model of `divvy replay`. The fast replay
 * counts only measured mean loads. In the slow one, any other job that leaves a whole GPU has its
 * peak load, or else full load.
 */
#ifndef DIVVY_CORE_ADVISOR_PREDICTION_H
#define DIVVY_CORE_ADVISOR_PREDICTION_H

#include "core/advisor/candidate.h"

#define STUDY_SAMPLES_MAX 3u

/* A history has one sample. A described workload has several, with different arrivals. */
struct sample {
    struct trace trace;     /* owns only `jobs`; the names are borrowed */
    struct job_size *sizes; /* one for each job */
};

/* The jobs and the rules with which all layouts are replayed. */
struct study {
    struct sample samples[STUDY_SAMPLES_MAX];
    size_t sample_count;
    struct size_classes classes;
    const struct replay_policy *policy;
    /* Jobs request a profile by name, as under Slurm, and not a size. */
    bool by_profile;
    int64_t utc_offset_us; /* local time minus the time of the trace */
};

/* Times are means unless stated. With several samples, each figure is their median. */
struct waits {
    double wait_s, wait_p95_s;
    double completion_s;         /* from submission to the end */
    double half_completion_s[2]; /* the same for the older and the newer half of the jobs */
    double time_slicing;         /* the largest slowdown of a job on a shared GPU */
    double never;                /* the number of jobs that cannot run */
};

struct prediction {
    struct waits fast; /* with the run times as they were, apart from time-slicing */
    struct waits slow; /* with the longest that are to be expected; see sizing_slowdown */
};

void waits_compute(const struct trace *t, const struct replay_result *r, struct waits *ret);

/* The waits in the input, and those of the same jobs in a replay. */
struct recorded_waits {
    bool known;                /* for at least half of the jobs */
    double wait_s, replayed_s; /* means */
};

struct recorded_waits recorded_waits_of(const struct trace *t, const struct replay_result *r);
/* True if one mean is more than three times the other, plus 15 minutes. */
bool recorded_waits_disagree(const struct recorded_waits *w);

struct waits waits_median(const struct waits *list, size_t count);

/* Returns what the jobs of a class request under a layout; a whole GPU if nothing else fits. */
struct request prediction_request(const struct study *s, const struct size_class *c,
                                  const struct inventory *layout);

/*
 * Replays all samples under the candidate, built from `current`. Returns false if it cannot be
 * built. If it divides GPUs, jobs with FIT_SMALLER change their request; in the slow replay their
 * time limits grow with their run times.
 */
bool prediction_compute(const struct study *s, const struct candidate *c,
                        const struct inventory *current, struct prediction *ret);

#endif
