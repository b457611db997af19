/*
 * holder.h - who has a part of a card.
 *
 * There is one holder for each part, and one sentence for each holder: whoever
 * names him to a person uses holder_add_text. A holder is a value; planning copies
 * whole inventories with their holders.
 *
 *     holder_add_text(&t, &part->holder, inv->now);     // "#41 alice train, 2h13m"
 */
#ifndef DIVVY_CORE_GPU_HOLDER_H
#define DIVVY_CORE_GPU_HOLDER_H

#include <sys/types.h>

#include "base/clock.h"
#include "base/text.h"

#define JOB_NAME_MAX 128 /* bytes, without NUL */

enum holder_kind {
    HOLDER_NOBODY = 0,
    HOLDER_JOB,       /* an attempt of ours has it, or is about to */
    HOLDER_LEASE,     /* somebody whom Divvy does not run has it (core/proto/lease.h) */
    HOLDER_UNMANAGED, /* a process that no job owns is on it */
    HOLDER_UNKNOWN,   /* no daemon to say whose it is, and a process is on it */
};

struct holder {
    enum holder_kind kind;
    union {
        uint64_t job_id;
        uint64_t lease_id; /* HOLDER_LEASE */
    };
    uint32_t attempt, task;
    char user[33]; /* a stranger's: his number */
    char name[JOB_NAME_MAX + 1];
    int64_t since_boot_us; /* HOLDER_UNMANAGED: when it was started; 0: not known */
    int64_t until_boot_us; /* its time limit; 0: no limit */
    pid_t pid; /* HOLDER_JOB: its task's first process, 0: none yet. Else one that is there */
};

/* "job", "foreign". */
const char *holder_kind_name(enum holder_kind k);
/* HOLDER_UNKNOWN for NULL and words that are not known. */
enum holder_kind holder_kind_parse(const char *word);

/* Is it known when he goes: has he a time limit? Strangers never have. */
bool holder_has_limit(const struct holder *h);
/* May he still be there at that time, as far as time limits tell? */
bool holder_may_remain_at(const struct holder *h, int64_t at_boot_us);

/*
 * "#41 alice train, 2h13m" of a job; "lease 7 alice train, 2h13m"; "pid 812 python3, not a Divvy job" of any other
 * process. Nothing for nobody. `now` 0: without how long he has had it.
 */
void holder_add_text(struct text *t, const struct holder *h, struct now now);

#endif
