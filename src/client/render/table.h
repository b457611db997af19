/*
 * table.h - columns that line up, whatever alphabet the cells are in.
 *
 *     AUTO(table) struct table t = TABLE_INIT;
 *     table_column(&t, "ID", 0);
 *     table_column(&t, "NAME", TABLE_TRUNCATE);
 *     table_column(&t, "WHERE / WHY", TABLE_WRAP);
 *     table_cell(&t, "41"), table_cell(&t, "train"), table_cell(&t, "gpu0/2g.20gb@0");
 *     table_draw(&t, &screen, &text);
 *
 * On a terminal what does not fit is cut ("…") in TABLE_TRUNCATE columns, then
 * wrapped at spaces in a TABLE_WRAP column, which must be the last; a cell of a
 * TABLE_BELOW column, also the last, stands in lines of its own below the row
 * where the row has no room for it. A TABLE_ELIDE_COMMON column is cut so that rows below each other
 * differ: "train.py…0.1", "train.py…0.2". Elsewhere every row is one line. Cells are copied;
 * control characters and broken UTF-8 become "?", so that no name can draw on the terminal.
 */
#ifndef DIVVY_CLIENT_RENDER_TABLE_H
#define DIVVY_CLIENT_RENDER_TABLE_H

#include "client/render/screen.h"

#define TABLE_COLUMNS_MAX 16u

enum table_flags {
    TABLE_RIGHT = 1 << 0,         /* numbers */
    TABLE_TRUNCATE = 1 << 1,      /* may be shortened, down to 6 */
    TABLE_WRAP = 1 << 2,          /* may go on in the next line; last column only */
    TABLE_TRUNCATE_LAST = 1 << 3, /* as TABLE_TRUNCATE, where that is not enough */
    TABLE_BELOW = 1 << 4,         /* may stand below the row; last column only */
    TABLE_ELIDE_COMMON = 1 << 5,  /* with TABLE_TRUNCATE: leaves out what the next rows have, too */
};

struct table {
    const char *titles[TABLE_COLUMNS_MAX]; /* borrowed */
    unsigned flags[TABLE_COLUMNS_MAX];
    size_t column_count;
    struct text cells; /* row by row: of each a byte for its colour, its words, a NUL */
    size_t cell_count;
    size_t last;                     /* where in `cells` the last one begins */
    bool untitled;                   /* no line of titles */
    size_t least[TABLE_COLUMNS_MAX]; /* columns are at least so wide */
};

#define TABLE_INIT                                                                                 \
    {                                                                                              \
        .cells = TEXT_INIT                                                                         \
    }

void table_done(struct table *t);
void table_column(struct table *t, const char *title, unsigned flags);
void table_cell(struct table *t, const char *s);       /* NULL: "-" */
void table_set_colour(struct table *t, enum colour c); /* the cell just added */
void table_cellf(struct table *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Appends titles and rows; an unfinished last row is filled with empty cells. */
void table_draw(const struct table *t, const struct screen *s, struct text *ret);

/* After table_draw: forgets the rows. What is drawn next goes on below them, without titles. */
void table_next_page(struct table *t);

/* Makes the columns of tables that stand below each other equally wide. */
void table_align(struct table *tables, size_t count);

/* How many columns of a terminal `s` takes: wide East Asian signs 2, marks 0. */
size_t text_display_width(const char *s);
/* Appends s, cut with "…" to at most `wide` columns. */
void text_add_truncated(struct text *t, const char *s, size_t wide);
/* Appends n times `s`. */
void text_add_repeated(struct text *t, const char *s, size_t n);
/*
 * Appends s (NULL: nothing) as a CSV text cell, quoted if necessary. Text that a spreadsheet would
 * evaluate as a formula gets a leading apostrophe (CWE-1236), so do not pass numbers.
 */
void csv_add(struct text *t, const char *s);
/* The same, always quoted; s must not be NULL. */
void csv_add_quoted(struct text *t, const char *s);
/* Copy in which control characters and broken UTF-8 are "?". Caller frees. */
char *text_sanitize_for_terminal(const char *s);

#endif
