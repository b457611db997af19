/*
 * state_words.h - the state of a job as people read it, and the sum of a sweep's states. Pure.
 *
 * The words are the names of the states, with five in the place of `pending`. A paused job has the
 * word "paused" during a run and between two.
 *
 *     struct word_counts sum = {};
 *     sum.jobs[job_word_of(&task->facts, is_paused)]++;
 *     job_word_name(word_counts_summary(&sum));    // "paused", for 3 paused and 6 held tasks
 */
#ifndef DIVVY_CORE_JOB_STATE_WORDS_H
#define DIVVY_CORE_JOB_STATE_WORDS_H

#include "base/parse/json_fields.h"
#include "core/job/job.h"

/* In the order of a job's life. The words of the other states follow; see job_word_of_state. */
enum job_word {
    JOB_WORD_WAITING,
    JOB_WORD_HELD,
    JOB_WORD_REQUEUED,
    JOB_WORD_MOVING,
    JOB_WORD_PAUSED,
    JOB_WORDS = JOB_WORD_PAUSED + JOB_STATES,
};

enum job_word job_word_of(const struct job_attrs *f, bool is_paused);
/* It has run, and is in the queue for its next run. */
bool job_is_between_runs(const struct job_attrs *f);
/* For a job of which only the state is known. */
enum job_word job_word_of_state(enum job_state state);
/* For a loop over all words; `index` is below JOB_WORDS. */
enum job_word job_word_at(int index);
const char *job_word_name(enum job_word word);

struct word_counts {
    size_t jobs[JOB_WORDS];
};

/* The word of a sweep that has not ended. It is running while any task is. */
enum job_word word_counts_summary(const struct word_counts *c);
/* An object with the words that occur, in the order above. */
json_t *word_counts_to_json(const struct word_counts *c);

#endif
