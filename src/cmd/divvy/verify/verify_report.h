/*
 * verify_report.h - prints the findings of `divvy verify` as a table or as JSON, and derives the
 * exit status from them.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_REPORT_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_REPORT_H

#include "client/command/subcommand.h"
#include "cmd/divvy/verify/verify_checks.h"

/* Exit statuses in addition to those of subcommand.h; see divvy-verify(1). */
enum { VERIFY_STATUS_BROKEN = 16, VERIFY_STATUS_NOT_PROVED = 17 };

struct verify_report {
    struct verify_finding findings[VERIFY_ROW_COUNT];
    bool has_torch;     /* the user's Python has PyTorch; otherwise its checks are not listed */
    bool has_filter;    /* there is a finding VERIFY_OUTSIDE */
    bool has_pause;     /* VERIFY_PAUSE applies */
    const char *bundle; /* its path with --all, which has all findings; otherwise NULL */
};
void verify_report_done(struct verify_report *r);

/* The findings as a JSON array. New reference. */
json_t *verify_report_checks(const struct verify_report *r);

/* Returns the exit status. */
int verify_report_print(const struct session *s, const struct verify_report *r);

#endif
