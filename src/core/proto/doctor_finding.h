/*
 * doctor_finding.h - what is wrong, why, and the exact next command.
 *
 *     struct finding *x = finding_add(ret, "gpu0 waits for a reset");
 *     finding_why(x, "its MIG mode was changed, …");
 *     finding_next(x, "sudo nvidia-smi --gpu-reset -i 0");
 */
#ifndef DIVVY_CORE_PROTO_DOCTOR_FINDING_H
#define DIVVY_CORE_PROTO_DOCTOR_FINDING_H

#include <jansson.h>

#include "base/text.h"

enum severity {
    SEVERITY_NOTE = 0, /* it works, and will surprise somebody */
    SEVERITY_TROUBLE,  /* something does not work */
    SEVERITY_BROKEN,   /* no GPU program works */
};

struct finding {
    const char *id; /* "mig-empty"; stays for scripts */
    enum severity severity;
    char *what;    /* one sentence, without a full stop */
    char *why;     /* sentences; NULL: nothing to add */
    char **next;   /* commands, in order; NULL: there is none */
    char *file;    /* where it stands, in a file that was given; NULL */
    unsigned line; /* 0: it is missing there */
};

struct findings {
    struct finding *list;
    size_t count, alloc;
};

#define FINDINGS_INIT                                                                              \
    {                                                                                              \
        .list = NULL                                                                               \
    }

void findings_done(struct findings *f);

/* At the end of the list; valid until the next one. */
struct finding *finding_add(struct findings *f, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
void findings_drop_last(struct findings *f);
/* Appends to what is there, with a blank between. */
void finding_why(struct finding *x, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* One command. Those that need root begin with "sudo ". */
void finding_next(struct finding *x, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* The worst first, those of a file by line; else as they came. For root commands lose their sudo. */
void findings_finalize(struct findings *f, bool root);

/* "note", "trouble", "broken". */
const char *severity_name(enum severity s);

/* New reference: a list of {"id", "severity", "what", "why", "next", "file", "line"}. */
json_t *findings_json(const struct findings *f);

#endif
