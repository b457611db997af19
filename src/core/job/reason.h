/*
 * reason.h - why something waits or is refused, as a value.
 *
 * A reason is a short list of clauses. The first says what is the matter, those after
 * it who has what is missing, until when, and what would help. Each is a code with
 * the facts that belong to it, copied: a reason may be read when cards and jobs have
 * changed. Programs read code and facts; core/messages/reason.h makes the sentence for people.
 *
 *     struct reason r = { .count = 0 };
 *     reason_add(&r, &(struct reason_clause){ .code = REASON_HELD, .until_wall_us = at });
 */
#ifndef DIVVY_CORE_JOB_REASON_H
#define DIVVY_CORE_JOB_REASON_H

#include <jansson.h>

#include "core/gpu/holder.h"
#include "core/job/job.h"
#include "core/job/limits.h"
#include "core/gpu/gpu_request.h"

#define REASON_CLAUSES_MAX 20u
#define REASON_TEXT_SIZE 512 /* bytes, with the NUL */

enum reason_code {
    REASON_NONE = 0,
    /* What is the matter. */
    REASON_VERBATIM,      /* text: as somebody else said it */
    REASON_NO_ROOM,       /* request: not all of it is free */
    REASON_RESERVED,      /* request: a start, or cards, are kept for it */
    REASON_NEXT,          /* request, name, count: starts next, or after so many of that account */
    REASON_GPUS_RESERVED, /* job: the cards that fit it are kept for that one; 0: for others */
    REASON_NODE_RESERVED, /* job: CPUs or memory are kept for that one */
    REASON_MAINTENANCE,   /* gpu, from, until: it could not end before */
    REASON_HELD,       /* until; 0: until it is released; text: what failed, and is tried again */
    REASON_HELD_OWNER, /* job: itself, until its owner releases it */
    REASON_HELD_OPERATOR,  /* only an operator can release it */
    REASON_BEGINS,         /* from: as it was submitted */
    REASON_DEPENDENCY,     /* others have to do first what follows; text: why they never will */
    REASON_DEPENDENCY_ANY, /* the same, and one of it is enough */
    REASON_ARRAY,          /* max: as many tasks of its array run as may */
    REASON_DEADLINE,       /* from, until, length: it could only start then, and needs so long */
    REASON_LIMIT,          /* a limit (below) on what may run at a time */
    REASON_OVER_LIMIT,     /* the same, of what is refused; from: it may be tried again */
    REASON_MEMORY,         /* asks, used, max: the machine's memory, in bytes */
    REASON_CPUS,           /* asks, used, max: its CPUs, in thousandths */
    REASON_JOBS,           /* used: as many jobs without a GPU run as may */
    REASON_MEMORY_NEVER,   /* asks, max: more than the machine has */
    REASON_CPUS_NEVER,     /* asks, max */
    REASON_MEMORY_ASKED, /* asks, max, each, count: the same, of what is refused: tasks of so much */
    REASON_CPUS_ASKED,   /* asks, max, each, count */
    /* What has to happen first. text: the job as people name it, "41_7"; count: and so many more;
       length: so long after it; from: which is then. */
    REASON_TO_START,
    REASON_TO_COMPLETE,
    REASON_TO_FAIL,
    REASON_TO_END,
    REASON_SINGLETON, /* a job of the same name, to end */
    REASON_DROPPED,   /* as REASON_TO_START, of one that was cancelled before that */
    /* What no card here can ever give; what there is follows. */
    REASON_NO_GPU,          /* the server has none */
    REASON_NO_GPU_OPEN,     /* none is given to jobs */
    REASON_UNKNOWN_GPU,     /* request: none is called like that */
    REASON_UNKNOWN_PROFILE, /* request */
    REASON_TOO_LARGE, /* request, gpu, text, max: that one is the largest, with so many bytes */
    REASON_FEW_GPUS,  /* asks, max */
    REASON_FEW_WHOLE, /* request, max: whole cards */
    REASON_FEW_OF_ONE_TYPE, /* request, max: whole cards of one kind */
    REASON_FEW_SLICES,      /* request, max: at a time */
    REASON_MODE,            /* request: those cards are not given like that */
    REASON_NO_SLICES,       /* cards are only counted */
    REASON_SHARE_MEMORY,    /* gpu: is shared, and a share is so much memory */
    /* What is not free now; the state of each card follows. */
    REASON_BUSY,          /* request, count: free now */
    REASON_BUSY_ONE_TYPE, /* the same, and all of it must be of one kind */
    /* What there is. */
    REASON_ONE_GPU_TYPE, /* all tasks run on one kind of card */
    REASON_GPU_TYPE,     /* text, count: so many cards of that kind */
    REASON_PROFILES,     /* text: what a kind of card can be cut into */
    REASON_NEAREST,      /* profile, count: most like the one asked, which has so many GB */
    /* Who has it, and until when. */
    REASON_GPU_FREE,               /* gpu */
    REASON_GPU_RESERVED_FOR_IT,    /* gpu: free, and kept for it */
    REASON_GPU_FITS,               /* gpu */
    REASON_GPU_HELD,               /* gpu, holder, until; count: and so many more holders */
    REASON_GPU_HEALTH,             /* gpu, text: a word of gpu_health_name */
    REASON_GPU_CLOSED,             /* gpu, text: takes no jobs */
    REASON_GPU_MIG_ON,             /* gpu: waits for a reset that turns it on */
    REASON_GPU_MIG_OFF,            /* gpu */
    REASON_GPU_STUCK,              /* gpu, text: cannot be changed now */
    REASON_GPU_LAYOUT,             /* gpu: keeps the slices of its layout */
    REASON_GPU_FOUND,              /* gpu: keeps slices that were there before Divvy */
    REASON_GPU_QUARANTINE,         /* gpu, text */
    REASON_GPU_RESERVED,           /* gpu, text */
    REASON_GPU_RESERVED_FOR_OTHER, /* gpu: kept for a job that waits longer */
    REASON_GPU_RESET,              /* gpu: waits for one, for its MIG mode */
    REASON_GPU_TAKEN,              /* gpu, holder: as a whole */
    REASON_GPU_SHARED,             /* gpu, used, max: is shared, and so many bytes are promised */
    REASON_GPU_OVERUSED, /* gpu, used: bytes in use on a shared GPU beyond what was requested */
    REASON_GPU_USED,     /* gpu, holder, count: a slice or a share of it; there are more of them */
    REASON_GPU_KEEPS_LAYOUT,    /* gpu: the slices of its layout, for now */
    REASON_GPU_FIXED,           /* gpu, text: free, and cannot be changed now */
    REASON_GPU_RECONFIG_PAUSED, /* gpu: must not be cut now */
    REASON_GPU_STAYS_ON,        /* gpu: free, and has MIG on until the machine is rebooted */
    REASON_GPU_STAYS_OFF,       /* gpu */
    REASON_GPU_FOREIGN,         /* gpu: free, with slices that Divvy did not make */
    REASON_GPU_WHOLE,           /* gpu: free, and only given as a whole */
    REASON_GPU_PASSED,          /* gpu: free, and kept as it is for a job that goes first */
    REASON_OTHERS,              /* more cards, not named */
    REASON_MORE_GPUS,           /* count: not named */
    REASON_JOB_BEFORE,          /* job: has an earlier start there; count: and so many more */
    REASON_GPU_MAINTENANCE,     /* gpu, until: maintenance there before its start */
    REASON_JOB_HAS,             /* job, user, used, until: of the machine */
    REASON_ROOM_BY,             /* job, until: below the limit, when that job ends */
    REASON_NO_END,              /* nobody can say when what is missing is free */
    /* What would help. */
    REASON_NO_LIMIT, /* the job has no time limit */
    REASON_SHORTER,  /* length: with at most that time limit it could start now */
    /* What `divvy why` tells beside that. */
    REASON_STARTS,    /* from: at the latest; text: where */
    REASON_EXPECTED,  /* the same, if nobody else goes first */
    REASON_MADE_ROOM, /* from, job, user: stopped then for that one; count: how often so far */
    REASON_AHEAD,     /* job, user, name, text, request, from: goes before it, of that account where
                         that is another, called so, expected then; count: and so many more */
    REASON_RESERVED_FOR, /* the same of one whose reservation nobody may delay */
    REASON_USES,         /* holder, from, until: has a part of the card since then */
    /* Why it ended or goes back to the queue: what was done, if anything, then what led to it. */
    REASON_CANCELLED,     /* user: by him; "": by Divvy */
    REASON_REQUEUED,      /* the same */
    REASON_PREEMPTED,     /* job, user, text: for that one, called so */
    REASON_RETRIED,       /* at once */
    REASON_RETRIED_LATER, /* every minute */
    REASON_EXIT_CODE,     /* count */
    REASON_SIGNAL,        /* count */
    REASON_OUT_OF_MEMORY,
    REASON_OVER_SHARE,    /* gpu, used, max: bytes of a shared card that it had, and was promised */
    REASON_TIME_LIMIT,    /* length; 0: not known */
    REASON_NOT_STARTED,   /* text */
    REASON_LOST,          /* text: nobody saw it end */
    REASON_INTERRUPTED,   /* text: the machine went down, or somebody stopped its unit */
    REASON_GPU_FAILED,    /* gpu, count: the driver's XID; 0: it named none */
    REASON_SLICE_GONE,    /* while it had it */
    REASON_PROGRAM_FAULT, /* count: the XID that its program caused */
    REASON_CROWDED_OUT,   /* gpu, job, used, max: failed while that job exceeded its share */
    REASON_IDLE,          /* length, text: did nothing with what it had */
    REASON_NEVER,         /* text: the dependency that can never be met */
    REASON_DEADLINE_LOST, /* until: it could not end before */
    REASON_RECONFIG_FAILED, /* text: why its slices could not be cut */
    REASON_REBOOT,          /* text: a card's MIG mode waits for one */
    /* Why a card cannot have the slices of a layout. */
    REASON_RECONFIG_BUSY,        /* what has to go is used by those that follow */
    REASON_MIG_ON_BUSY,          /* MIG cannot be turned on because of them */
    REASON_MIG_OFF_BUSY,         /* nor off */
    REASON_ALLOCATION_USED,      /* text: its address; holder */
    REASON_LAYOUT_IMPOSSIBLE,    /* text: all that is asked of one card; why not follows */
    REASON_SUM,                  /* asks, max, name: more "memory units" than a card has */
    REASON_PROFILE_MAX,          /* asks, max, profile: more of it than a card may have */
    REASON_OVERLAP,              /* text: two that are asked in the same place */
    REASON_BESIDE_UNKNOWN_SLICE, /* asks: a slice there that this version does not know */
    REASON_ARRANGEMENT,          /* the sums fit, the places do not */
    REASON_NO_PROFILE,    /* text, name, profile: what there is, not what is asked; the nearest */
    REASON_CI_SIZE,       /* profile, asks: has no compute instance of so many slices */
    REASON_CI_WHOLE,      /* profile: takes all of its GPU instance */
    REASON_CI_START,      /* profile, asks: does not begin there in its GPU instance */
    REASON_CI_CROWDED,    /* profile, asks: compute instances there do not fit together */
    REASON_PROFILE_START, /* profile, asks, text: begins only there */
    REASON_SLICE_UNKNOWN, /* this version does not know a slice, so MIG stays on */
    REASON_RESET_FIRST,   /* text: the driver's; the card wants a reset */
    REASON_GPU_UNHEALTHY, /* name, text: a word of gpu_health_name, and the driver's */
    REASON_GPU_NO_MIG,    /* text: what kind of card */
    REASON_SLICES_HIDDEN, /* the driver does not list them */
    REASON_CODES,
};

/* Whose limit it is. */
enum reason_scope {
    SCOPE_ACCOUNT = 0, /* name */
    SCOPE_QOS,         /* name */
    SCOPE_SERVER,
    SCOPE_LONG, /* all that may run longer than `length` and is not attached */
};

/* Which of the facts count, and what 0 means, is said beside each code. */
struct reason_clause {
    enum reason_code code;
    uint64_t gpu; /* ordinal */
    uint64_t job;
    uint64_t array_id; /* if `job` or the holder is an array task; 0: it is not, or unknown */
    uint32_t array_index;
    uint64_t count;
    uint64_t asks, used, max, each; /* of a limit: ppm of a card, cards, slices, jobs, or µs */
    int64_t from_wall_us, until_wall_us; /* 0: nobody knows, or never */
    int64_t length_us;
    enum limit_kind limit;
    enum reason_scope scope;
    char name[JOB_ACCOUNT_MAX + 1];
    char user[33];                   /* of a limit: "": all of them together */
    char rival[33];                  /* a limit that holds while this user waits; "": always */
    char profile[PROFILE_NAME_SIZE]; /* LIMIT_SLICES */
    struct holder holder;            /* without its times */
    struct request request;
    char text[REASON_TEXT_SIZE]; /* cut when too long */
};

struct reason {
    uint32_t count; /* 0: nothing is the matter */
    struct reason_clause clauses[REASON_CLAUSES_MAX];
};

/* Copies it to the end. What comes after REASON_CLAUSES_MAX is left out. */
void reason_add(struct reason *r, const struct reason_clause *c);
/* Why it ended, as its exit tells: nothing while it runs, and of one that did what it should. */
void reason_add_exit(struct reason *r, const struct job_exit *x, int64_t limit_us);
/* A moment of this boot as a clause has it; 0 and INT64_MAX stay "nobody knows". */
int64_t reason_timestamp(int64_t boot_us, struct now now);

/* "no_room", "card_held". Never NULL. */
const char *reason_code_name(enum reason_code code);
/* The word of its first clause; NULL: it has none. */
const char *reason_first_code_name(const struct reason *r);

/* A list of clauses, each with its code's word and its facts; null where there are none. */
json_t *reason_to_json(const struct reason *r);
/* Open reader: clauses with codes of later versions are left out. -EINVAL. */
int reason_from_json(json_t *list, struct reason *ret, struct err *e);

#endif
