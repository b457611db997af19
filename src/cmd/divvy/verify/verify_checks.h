/*
 * verify_checks.h - what Divvy promises about a job's GPU, and whether what was seen keeps it.
 *
 * A finding collects what was seen of one promise, part by part. One part that breaks it
 * is enough; else one that proves it is; else it says what was in the way.
 *
 *     struct verify_finding all[VERIFY_CHECK_COUNT] = { { .result = VERIFY_NOT_PROVED } };
 *     verify_check_report(&given, report, all);      // for each part
 *     verify_finding_add_text(&t, &all[VERIFY_VISIBLE_DEVICES]);
 *
 * Pure: reports are those of `divvy-probe --check`, from whoever made them.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_CHECKS_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_CHECKS_H

#include <jansson.h>

#include "base/text.h"
#include "host/grant/grant.h"

enum verify_check {
    VERIFY_VISIBLE_DEVICES = 0, /* exactly the part that it was given */
    VERIFY_MEMORY,              /* all of its memory */
    VERIFY_MEMORY_LIMIT,        /* and none beyond */
    VERIFY_ISOLATION,           /* no other card or slice can be opened */
    VERIFY_EXCLUSIVE,           /* a part that is in use is not given to the next job */
    VERIFY_RELEASED,            /* it is free for others afterwards */
    VERIFY_CHECK_COUNT,
};

struct verify_check_info {
    const char *id;      /* "sees", in JSON and the manual */
    const char *promise; /* "gets all of its memory", as said of a job with a GPU */
    const char *page;    /* where it is written: "docs/user/jobs.md" */
};
const struct verify_check_info *verify_check_info(enum verify_check p);

enum verify_result { VERIFY_NOT_PROVED = 0, VERIFY_PROVED, VERIFY_BROKEN };
const char *verify_result_text(enum verify_result r); /* "proved", "broken", "not proved" */

struct verify_finding {
    enum verify_result result;
    char **parts;    /* addresses for which it was proved; NULL: none */
    char **broken;   /* what broke it */
    char **missed;   /* why it could not be proved */
    bool unenforced; /* on some GPU: the others cannot prove it for the machine */
};
void verify_finding_done(struct verify_finding *f);
/* `text`: the part's address for VERIFY_PROVED, else a sentence. The same is told once. */
void verify_finding_record(struct verify_finding *f, enum verify_result r, const char *text);
/* Before it is tried again: what was in the way then is not any more. */
void verify_finding_clear_missed(struct verify_finding *f);
/* What decided, in one line: "gpu0 and gpu1", or the sentences; never empty. */
void verify_finding_add_text(struct text *t, const struct verify_finding *f);

/* What a job was given. All borrowed. */
struct verify_allocation {
    const char *address;       /* "gpu0/1g.10gb@6" */
    const char *uuid;          /* of the part */
    const char *gpu_uuid;      /* older drivers name no slices, but their card */
    uint64_t mem_bytes;        /* of the part, as its owner is told; 0: not known */
    uint32_t sms;              /* multiprocessors of its GPU instance; 0: not known */
    const char *isolation;     /* "bpf", "v1", "none" */
    const char *isolation_why; /* NULL */
    const struct grant *nodes; /* those that it may open; NULL: not known */
};

/* The first four promises, by a probe's report. One that cannot be read proves nothing. */
void verify_check_report(const struct verify_allocation *g, json_t *report,
                         struct verify_finding all[VERIFY_CHECK_COUNT]);

/* A share of a GPU's memory, whose probe tries to take more. */
#define VERIFY_SHARE_BYTES (UINT64_C(2) << 30)
#define VERIFY_SHARE_PROBE_SIZE "3G"

/*
 * VERIFY_MEMORY_LIMIT for the shares of a GPU. `enforced`: divvyd says that the driver limits them.
 * `report` is that of a share of VERIFY_SHARE_BYTES, or NULL if none could be tried.
 */
void verify_check_share(uint32_t gpu, bool enforced, json_t *report, struct verify_finding *f);

/*
 * VERIFY_EXCLUSIVE, by what became of a job that asked for what `held` has: `code` is why it waits
 * (enum reason_code's word) and `reason` the same for people; or `got`, the place it was given.
 */
struct verify_competing_job {
    const char *held;          /* address */
    const char *code, *reason; /* NULL: it does not wait */
    const char *got;           /* address; NULL: none */
    bool same;                 /* `got` cannot be held beside `held` */
};
void verify_check_exclusive(const struct verify_competing_job *n, struct verify_finding *f);

/* What a pending job waits for, by its reason_code. */
enum verify_wait {
    WAIT_UNDECIDED, /* it was not looked at yet, or starts next */
    WAIT_FOR_GPU,
    WAIT_OTHERWISE, /* a limit, a time, its owner … */
};
enum verify_wait verify_wait_of(const char *code); /* NULL: none was told */

#endif
