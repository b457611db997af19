/*
 * batch_warnings.h - what divvyd remarks on the jobs of one file, for a person: a remark that
 * hundreds of them get is told once, with their number.
 *
 *     AUTO(batch_warnings) struct batch_warnings notes = BATCH_WARNINGS_INIT;
 *     batch_warnings_add(&notes, 41, "#41 ends after 1d …");
 *     batch_warnings_add(&notes, 42, "#42 ends after 1d …");
 *     batch_warnings_print(&notes);      // "#41 ends after 1d … (and so for 1 more job)"
 */
#ifndef DIVVY_CMD_DIVVY_JOBS_BATCH_WARNINGS_H
#define DIVVY_CMD_DIVVY_JOBS_BATCH_WARNINGS_H

#include <stddef.h>
#include <stdint.h>

struct batch_warning {
    char *text; /* as the first job got it */
    char *kind; /* the same without that job's number */
    size_t more;
};

struct batch_warnings {
    struct batch_warning *list;
    size_t count, alloc;
    size_t others; /* jobs whose remarks were too many different ones to keep */
};

#define BATCH_WARNINGS_INIT                                                                        \
    {                                                                                              \
        .list = NULL                                                                               \
    }

/* `text` NULL: there is none on this job. */
void batch_warnings_add(struct batch_warnings *n, uint64_t id, const char *text);
void batch_warnings_print(const struct batch_warnings *n);
void batch_warnings_done(struct batch_warnings *n);

#endif
