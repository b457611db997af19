/*
 * output_format.h - the lines that squeue, sinfo and sacct write, by the formats that people give.
 *
 * A command has a table of fields; a format picks some of them, each with a width:
 *
 *     "%.18i %.9P %j|%T"          slurm_format_parse_letters    squeue -o, sinfo -o
 *     "JobID,State:12"            slurm_format_parse_names ':'  squeue -O, sinfo -O
 *     "JobID,State%20,User%-9"    slurm_format_parse_names '%'  sacct -o
 *
 *     AUTO(slurm_format) struct slurm_format f = SLURM_FORMAT_INIT;
 *     slurm_format_parse_letters("%i %T", slurm_squeue_fields, &f, &unknown);
 *     slurm_format_header(&f, &t);
 *     slurm_format_row(&f, &job, &t);
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_FORMAT_OUTPUT_FORMAT_H
#define DIVVY_SLURM_FORMAT_OUTPUT_FORMAT_H

#include "base/cleanup.h"
#include "base/text.h"

struct slurm_field {
    char letter;       /* behind %; 0: it has none */
    const char *name;  /* in lists, in any case; NULL: only the letter */
    const char *title; /* above its column; NULL: its name */
    int width;         /* with '%': its own; below 0: to the left */
    void (*add)(struct text *t, const void *row);
    bool details; /* it is of what was submitted, which a list of jobs has to be asked for */
    const struct slurm_field *more; /* of the last one, without `add`: where the list goes on */
};

struct slurm_cell {
    const struct slurm_field *field;
    char *before;   /* text in front of it */
    unsigned width; /* in characters; 0: as long as it is */
    bool right;
};

struct slurm_format {
    struct slurm_cell *cells;
    size_t count, alloc;
    char *end;       /* text behind the last one */
    bool accounting; /* sacct's table: a blank behind each, dashes below the titles, and a + where
                       a value is cut */
    const char *delimiter; /* between values as long as they are; NULL: columns. Borrowed */
    bool delimiter_ends;   /* and behind the last one */
};

#define SLURM_FORMAT_INIT                                                                          \
    {                                                                                              \
        .cells = NULL                                                                              \
    }

void slurm_format_done(struct slurm_format *f);

/* For walks until `add` is NULL. */
const struct slurm_field *slurm_field_next(const struct slurm_field *f);

/*
 * `fields` ends with a NULL `add`. What it does not have is left out and added to `unknown`. With '%',
 * as sacct has it, "ALL" is each of them.
 */
void slurm_format_parse_letters(const char *p, const struct slurm_field *fields,
                                struct slurm_format *ret, struct text *unknown);
void slurm_format_parse_names(const char *p, char mark, const struct slurm_field *fields,
                              struct slurm_format *ret, struct text *unknown);

/* A whole line each. */
void slurm_format_header(const struct slurm_format *f, struct text *t);
void slurm_format_row(const struct slurm_format *f, const void *row, struct text *t);

/* Does it show what lists of jobs tell with details alone? */
bool slurm_format_wants_details(const struct slurm_format *f);
/* Does it show that field? */
bool slurm_format_has(const struct slurm_format *f, const char *name);

#endif
