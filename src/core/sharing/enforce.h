/*
 * enforce.h - does everybody who shares a card keep to the memory that he was promised?
 *
 * Pure: what the processes of each job hold now goes in, a word for each comes out, and the
 * caller keeps in between what is known of him. Called with each reading of a card, about
 * every second:
 *
 *     enforce_check(&card, seats, count, now_us);
 *     switch (seats[i].word) …
 *
 * Who holds more than his promise and a little is told after two seconds and ended ten later,
 * unless he gave it back. On a card that is all but full the others would fail meanwhile: there
 * whoever is furthest over is ended at once, one with each reading.
 *
 * Invariants. Nobody within his promise is told or ended, whatever the others do. What is not
 * known is held against nobody, and the time begins anew after it. One word a reading; END is
 * said again until he is `ending`.
 */
#ifndef DIVVY_CORE_SHARING_ENFORCE_H
#define DIVVY_CORE_SHARING_ENFORCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

enum enforce_action {
    ENFORCE_WITHIN_LIMIT = 0, /* within his promise, or nobody can say */
    ENFORCE_OVER_LIMIT,       /* over it, and nothing is due */
    ENFORCE_WARN,             /* he is to be told now */
    ENFORCE_TERMINATE,        /* he is to be ended now */
};

/* What is known of a job's time on a card; all 0 at first. */
struct enforce_record {
    int64_t over_us; /* the first of the readings running that showed him over; 0: he is not */
    int64_t told_us; /* 0: not told */
    int64_t seen_us; /* the last reading */
};

/* A job on a card that others share. */
struct enforce_job {
    uint64_t share_limit_bytes;
    bool known; /* the driver told how much each of his processes holds */
    uint64_t held_bytes;
    bool ending; /* he is being ended already, for whatever reason */
    struct enforce_record record;
    enum enforce_action word; /* the answer */
};

struct enforce_gpu {
    uint64_t total_bytes; /* 0: not known */
    uint64_t free_bytes;
};

/* The most that a job may hold before it counts as more than was promised. */
uint64_t enforce_threshold_bytes(uint64_t share_limit_bytes);

void enforce_check(const struct enforce_gpu *c, struct enforce_job *seats, size_t count,
                   int64_t now_us);

/* When a job that was told will be ended, if it gives nothing back. */
int64_t enforce_deadline_us(const struct enforce_record *r);

/* The GPU memory of one process of a job. */
struct enforce_process {
    pid_t pid;
    uint64_t start_ticks;
    uint64_t mem_bytes;
};

struct enforce_processes {
    struct enforce_process *list; /* owned */
    size_t count, alloc;
};

/*
 * The process of `now` that grew most since `before`, the last reading within the limit; of equal
 * ones the newest. A process that is not in `before` grew from zero. NULL if `now` is empty.
 */
const struct enforce_process *enforce_most_grown_process(const struct enforce_processes *before,
                                                         const struct enforce_processes *now);

#endif
