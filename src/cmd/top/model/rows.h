/*
 * rows.h - the list below the map as data: jobs, leases and unmanaged processes. No I/O.
 *
 * The default order is that of divvyd: waiting jobs by expected start, then running jobs by the end
 * of their time limit. Leases and processes follow. A row owns its text, so it stays valid when the
 * server's state changes.
 */
#ifndef DIVVY_CMD_TOP_MODEL_ROWS_H
#define DIVVY_CMD_TOP_MODEL_ROWS_H

#include "cmd/top/model/tiles.h"

#define FILTER_TEXT_SIZE 64

enum column {
    COLUMN_ID,
    COLUMN_USER,
    COLUMN_ACCOUNT,
    COLUMN_NAME,
    COLUMN_REQUEST,
    COLUMN_STATE,
    COLUMN_START,
    COLUMN_LEFT,
    COLUMN_LOAD, /* "97/0": one number for each allocation */
    COLUMN_MEMORY,
    COLUMN_WHERE,
    COLUMNS,
};

struct row {
    struct item item;
    uint64_t array_id; /* 0: not part of an array */
    char *indices;     /* of the array tasks that it stands for; NULL: not part of an array */
    uint32_t jobs;     /* above 1 for a folded array */
    bool waiting, held, paused, mine, replica;
    bool has_started; /* divvyd has launched the job once; it may be `waiting` for its next run */
    bool idle;        /* at least one of its allocations is */
    int64_t start_wall_us, until_wall_us; /* the start may be an expected one; 0: unknown */
    int64_t run_us;                       /* of all its runs */
    int64_t load_percent, used_bytes;     /* mean and sum over its allocations; -1: unknown */
    size_t position;                      /* in the default order */
    char *cells[COLUMNS];                 /* never NULL */
};

struct rows {
    struct row *items;
    size_t count, alloc;
    uint64_t unlisted_waiting, unlisted_running; /* jobs that match, but were not fetched */
};

struct row_filter {
    char user[USER_NAME_SIZE];   /* "": any */
    char text[FILTER_TEXT_SIZE]; /* part of the name, user or account, or the ID; "": any */
};

void rows_done(struct rows *r);
/* Fills the empty `ret`, in the default order. */
void rows_build(const struct server_state *s, const struct tiles *tiles,
                const struct row_filter *filter, struct rows *ret);
/* COLUMN_START is the default order. Load and memory descend, and unknown values come last. */
void rows_sort(struct rows *r, enum column by);
/* Puts the rows that are also in `before` in that order, followed by the new ones. */
void rows_keep_order(struct rows *r, const struct rows *before);

/* Parses a job and words its reason. On success, release `ret` with job_view_done. */
bool rows_parse_job(json_t *json, struct job_view *ret);

/* Returns NULL if no row shows the item. */
const struct row *rows_find(const struct rows *r, struct item item);
/* Ignores case. */
bool row_matches(const struct row *row, const char *text);
/* Appends "#41_7", "lease 7" or "pid 812". */
void row_add_title(struct text *t, const struct row *row);

#endif
