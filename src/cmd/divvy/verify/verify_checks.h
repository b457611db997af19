/*
 * verify_checks.h - the guarantees for a job's GPU, and their evaluation from probe reports.
 *
 * A finding collects the results of one check over all tested allocations. It is broken if any
 * allocation breaks the guarantee, otherwise proved if any proves it; otherwise it lists the
 * obstacles. A job on a slice must also see all of that slice's multiprocessors.
 *
 *     struct verify_finding all[VERIFY_CHECK_COUNT] = { { .result = VERIFY_NOT_PROVED } };
 *     verify_check_report(&given, report, all);      // for each allocation
 *     verify_finding_add_text(&t, &all[VERIFY_VISIBLE_DEVICES]);
 *
 * No I/O. Reports are the JSON output of `divvy-probe --check`.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_CHECKS_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_CHECKS_H

#include <jansson.h>

#include "base/text.h"
#include "core/gpu/inventory.h"
#include "host/grant/grant.h"

enum verify_check {
    VERIFY_VISIBLE_DEVICES = 0, /* the job sees exactly its allocation */
    VERIFY_MEMORY,              /* it can allocate all of the memory */
    VERIFY_MEMORY_LIMIT,        /* it cannot allocate more */
    VERIFY_ISOLATION,           /* it cannot open other GPUs or slices */
    VERIFY_EXCLUSIVE,           /* its allocation is not given to another job */
    VERIFY_RELEASED,            /* the allocation is free afterwards */
    VERIFY_KERNEL,              /* a kernel runs on it, and its result is right */
    VERIFY_CHECK_COUNT,         /* of the checks above, which every round of probe jobs makes */
    VERIFY_OUTSIDE = VERIFY_CHECK_COUNT, /* verify_filter.h */
    VERIFY_PAUSE,                        /* verify_pause.h */
    /* Only with --all: */
    VERIFY_SLICE, /* VERIFY_KERNEL for slices */
    VERIFY_PAIR,  /* one job computes on two GPUs, with VERIFY_ISOLATION if that applies */
    VERIFY_SHIM,  /* verify_shim.h */
    VERIFY_TORCH, /* verify_torch.h */
    VERIFY_TORCH_SHIM,
    VERIFY_MPS,      /* a job computes as a client of an MPS server */
    VERIFY_INDEX,    /* a job with --bind index sees its own GPU, beside one in MIG mode */
    VERIFY_SESSION,  /* verify_session.h */
    VERIFY_NAMES,    /* each MIG profile has its own name, which fits its size */
    VERIFY_VGPU,     /* the vGPU manager lists its types */
    VERIFY_RESTORED, /* verify_loan.h */
    VERIFY_ROW_COUNT,
};

struct verify_check_info {
    const char *id;        /* "sees", in JSON and the manual */
    const char *guarantee; /* the guarantee: a job "gets all of its memory" */
    const char *page;      /* where it is documented: "docs/user/jobs.md" */
};
const struct verify_check_info *verify_check_info(enum verify_check p);

enum verify_result { VERIFY_NOT_PROVED = 0, VERIFY_PROVED, VERIFY_BROKEN };
const char *verify_result_text(enum verify_result r); /* "proved", "broken", "not proved" */

struct verify_finding {
    enum verify_result result;
    char **parts;        /* addresses of the allocations that proved it; NULL: none */
    char **broken;       /* descriptions of the violations */
    char **missed;       /* why it could not be proved */
    bool unenforced;     /* not enforced on some GPU, so other GPUs cannot prove it */
    size_t inapplicable; /* how many of `missed` are properties of the host, not obstacles */
};
void verify_finding_done(struct verify_finding *f);
/*
 * Records a result. `text` is the allocation's address for VERIFY_PROVED, otherwise a sentence.
 * Duplicates are ignored.
 */
void verify_finding_record(struct verify_finding *f, enum verify_result r, const char *text);
void verify_finding_recordf(struct verify_finding *f, enum verify_result r, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Records why the check does not apply to a GPU or to the host. */
void verify_finding_inapplicable(struct verify_finding *f, const char *text);
/* False if only such reasons are recorded. */
bool verify_finding_applies(const struct verify_finding *f);
/* Records in `f` all that `from` has. */
void verify_finding_merge(struct verify_finding *f, const struct verify_finding *from);
/* Records an obstacle that other GPUs cannot make up for. */
void verify_finding_unenforced(struct verify_finding *f, const char *text);
/* Clears the recorded obstacles before a retry. */
void verify_finding_clear_missed(struct verify_finding *f);
/*
 * Appends the evidence for the result on one line: "gpu0 and gpu1", or the sentences. Never empty.
 */
void verify_finding_add_text(struct text *t, const struct verify_finding *f);

/* The allocation of a probe job. All pointers are borrowed. */
struct verify_allocation {
    const char *address;        /* "gpu0/1g.10gb@6" */
    const char *uuid;           /* of the allocated GPU or slice */
    const char *gpu_uuid;       /* older drivers report this for a slice */
    uint64_t mem_bytes;         /* the size reported to the job's owner; 0: unknown */
    uint32_t sms;               /* multiprocessors of its GPU instance; 0: not known */
    const char *isolation;      /* "bpf", "v1", "none" */
    const char *isolation_why;  /* may be NULL */
    const struct grant *nodes;  /* device nodes that the job may open; NULL: unknown */
    bool lacks_uvm;             /* the kernel module nvidia-uvm is not loaded */
    bool isolation_is_optional; /* in a personal queue, and where the job has the only GPU */
};

/* Breaks VERIFY_KERNEL and returns true if divvyd has disabled `c` because CUDA does not start. */
bool verify_check_cuda_quarantine(const struct inventory_gpu *c, struct verify_finding *f);
/* True if this finding of VERIFY_KERNEL is broken because CUDA does not start. */
bool verify_finding_lacks_cuda(const struct verify_finding *f);

/* VERIFY_KERNEL for the probe's report from `address`. */
void verify_check_kernel(const char *address, const json_t *report, struct verify_finding *f);

/* Evaluates that and the first four checks. An invalid report proves nothing. */
void verify_check_report(const struct verify_allocation *g, json_t *report,
                         struct verify_finding all[VERIFY_CHECK_COUNT]);

/* The size of the test share, and the larger amount that its probe tries to allocate. */
#define VERIFY_SHARE_BYTES (UINT64_C(2) << 30)
#define VERIFY_SHARE_PROBE_SIZE "3G"

/*
 * VERIFY_MEMORY_LIMIT for the shares of a GPU. `enforced`: divvyd says that the driver limits them.
 * `report` is that of a share of VERIFY_SHARE_BYTES, or NULL if none could be tried.
 */
void verify_check_share(uint32_t gpu, bool enforced, json_t *report, struct verify_finding *f);

/* VERIFY_MPS from the report of an MPS job. */
void verify_check_mps(uint32_t gpu, json_t *report, struct verify_finding *f);

/* VERIFY_PAIR from the report of a job with two GPUs. `g` needs no UUIDs and sizes. */
void verify_check_pair(const struct verify_allocation *g, json_t *report, struct verify_finding *f);

/* VERIFY_INDEX from the report of a job on a whole GPU. `g` needs only its address and UUIDs. */
void verify_check_index(const struct verify_allocation *g, json_t *report,
                        struct verify_finding *f);

/* VERIFY_NAMES for a GPU in MIG mode. */
void verify_check_names(const struct gpu *c, struct verify_finding *f);

/*
 * Input of VERIFY_EXCLUSIVE: the outcome of a job that requested the resources of `held`. It either
 * waits, with `code` (the name of an enum reason_code) and the readable `reason`, or was allocated
 * `got`.
 */
struct verify_competing_job {
    const char *held; /* address */
    const char *code; /* NULL: the job is not pending */
    const char *reason;
    const char *got; /* address; NULL: none */
    bool same;       /* `got` overlaps `held` */
};
void verify_check_exclusive(const struct verify_competing_job *n, struct verify_finding *f);

/* What a pending job waits for, by its reason_code. */
enum verify_wait {
    WAIT_UNDECIDED, /* not yet considered by the scheduler, or next to start */
    WAIT_FOR_GPU,
    WAIT_OTHERWISE, /* a limit, a start time, a hold … */
};
enum verify_wait verify_wait_of(const char *code); /* `code` may be NULL */

#endif
