/*
 * trace_columns.h - finds the fields of a trace among the columns of a table. Internal to
 * core/replay.
 *
 * A column is recognized by its name, unless the column map (see trace_parse) names the source of
 * that field. The map can also select an entry of a list, and give a unit; such cells are converted
 * to the form that the field has by default.
 *
 *     r = columns_read_header(&c, header, e);
 *     r = columns_read_row(&c, line, e);
 *     puts(c.cells[COL_USER]);
 */
#ifndef DIVVY_CORE_REPLAY_TRACE_COLUMNS_H
#define DIVVY_CORE_REPLAY_TRACE_COLUMNS_H

#include <stddef.h>

#include "base/err.h"
#include "core/replay/table_cells.h"
#include "core/replay/trace_notes.h"

#define TABLE_CELLS_MAX 256
#define COLUMN_WORD_SIZE 64

enum column {
    COL_ID,
    COL_USER,
    COL_ACCOUNT,
    COL_GROUP,
    COL_QOS,
    COL_GPUS,
    COL_SLICE,
    COL_MEM,
    COL_COMPUTE,
    COL_MEM_MAX,
    COL_MPS,
    COL_NO_SHIM,
    COL_OPTIONS,
    COL_TRES,
    COL_GRES,
    COL_MEMORY,
    COL_CPUS,
    COL_SUBMIT,
    COL_ELIGIBLE,
    COL_START,
    COL_END,
    COL_RUN,
    COL_OFF_GPU,
    COL_LIMIT,
    COL_LIMIT_MINUTES,
    COL_ATTACHED,
    COL_RESUMABLE,
    COL_NICE,
    COL_MEM_USED,
    COL_LOAD,
    COL_TRES_MAX,
    COL_TRES_TOTAL,
    COL_SLOW_1G,
    COL_SLOW_2G,
    COL_SLOW_3G,
    COL_SLOW_4G,
    COLUMNS,
};

/* One entry of the column map. */
struct column_source {
    bool mapped;
    char title[COLUMN_WORD_SIZE]; /* "": the field is not read */
    char key[COLUMN_WORD_SIZE];   /* of an entry in "a=1,b=2"; "": the whole cell */
    double scale;                 /* from the cell's unit to the field's; 0: no conversion */
    size_t position;
    char value[COLUMN_WORD_SIZE]; /* the converted cell of the current row */
};

/* Zero it, then set `file`, `line` and `syntax`. Titles and cells point into the table's text. */
struct columns {
    const char *file;
    unsigned line;
    struct cell_syntax syntax;
    size_t count;
    const char *titles[TABLE_CELLS_MAX];
    int field_of[TABLE_CELLS_MAX]; /* enum column as recognized by name, or -1 */
    struct column_source sources[COLUMNS];
    bool has[COLUMNS];
    const char *cells[COLUMNS];       /* of the current row; "" if absent */
    uint32_t notes;                   /* of the current row: a set of TRACE_NOTE_BIT */
    char numbers[TABLE_CELLS_MAX][4]; /* the titles of a table without a header */
};

/* Parses the column map; NULL: none. Fails with -EINVAL. */
int columns_parse_map(struct columns *c, const char *map, struct err *e);
/* True if the map names the columns by number, from 1. The table then has no header line. */
bool columns_are_numbered(const struct columns *c);
/* True if a cell of this line is the title of the submit time. */
bool columns_is_header(const struct columns *c, const char *line, struct cell_syntax syntax);
/*
 * Fails with -EINVAL if a required or mapped column is missing. Splits `line` in place, unless the
 * columns are numbered: it is then the first row.
 */
int columns_read_header(struct columns *c, char *line, struct err *e);
/*
 * Splits `line` in place and fills `cells`. Returns 1 for a row, 0 for a repetition of the header,
 * or -EINVAL for a different header or an ambiguous number.
 */
int columns_read_row(struct columns *c, char *line, struct err *e);

/* Adds a note to the current row. */
void columns_note(struct columns *c, enum trace_note note);

bool columns_have_request(const struct columns *c);
/*
 * Returns "user, submitted (from Submit); ignored: Partition", or NULL if every column has the name
 * of its field. The caller frees it.
 */
char *columns_describe(const struct columns *c);
/* Sets "FILE:LINE: WHAT 'WORD' is not a WANTED", and returns -EINVAL. */
int columns_fail(const struct columns *c, const char *what, const char *word, const char *wanted,
                 struct err *e);

#endif
