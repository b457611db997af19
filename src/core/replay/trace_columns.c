#include "core/replay/trace_columns.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/macros.h"
#include "base/text.h"

#define DIGITS "0123456789"
#define LISTED_MAX 600 /* bytes of the list of ignored columns */

/* Decides which units a field accepts. */
enum quantity { TEXT = 0, TIME, SIZE, NUMBER, PERCENT };

static const struct {
    const char *names[4]; /* the first is the field's own */
    enum quantity quantity;
} fields[COLUMNS] = {
    [COL_ID] = { { "id", "jobid", "jobidraw" } },
    [COL_USER] = { { "user" } },
    [COL_ACCOUNT] = { { "account", "vc" } },
    [COL_GROUP] = { { "group" } },
    [COL_QOS] = { { "qos" } },
    [COL_GPUS] = { { "gpus", "gpu", "num_gpus", "cards" }, NUMBER },
    [COL_SLICE] = { { "slice", "slices", "profile", "mig_profile" } },
    [COL_MEM] = { { "gpu_mem" }, SIZE },
    [COL_COMPUTE] = { { "gpu_compute" }, NUMBER },
    [COL_MEM_MAX] = { { "gpu_mem_max" }, SIZE },
    [COL_MPS] = { { "mps" } },
    [COL_NO_SHIM] = { { "no_shim" } },
    [COL_OPTIONS] = { { "gpu_options" } },
    [COL_TRES] = { { "alloctres", "reqtres" } },
    [COL_GRES] = { { "allocgres", "reqgres" } },
    [COL_MEMORY] = { { "memory" }, SIZE },
    [COL_CPUS] = { { "cpus" }, NUMBER },
    [COL_SUBMIT] = { { "submitted", "submit", "submit_time" }, TIME },
    [COL_ELIGIBLE] = { { "eligible" }, TIME },
    [COL_START] = { { "started", "start" }, TIME },
    [COL_END] = { { "ended", "end" }, TIME },
    [COL_RUN] = { { "run", "duration", "elapsed", "elapsedraw" }, TIME },
    [COL_OFF_GPU] = { { "off_gpu" }, TIME },
    [COL_LIMIT] = { { "limit", "timelimit" }, TIME },
    [COL_LIMIT_MINUTES] = { { "timelimitraw" } },
    [COL_ATTACHED] = { { "attached" } },
    [COL_RESUMABLE] = { { "resumable" } },
    [COL_NICE] = { { "nice" } },
    [COL_MEM_USED] = { { "gpu_mem_used" }, SIZE },
    [COL_LOAD] = { { "gpu_load" }, PERCENT },
    [COL_TRES_MAX] = { { "tresusageinmax" } },
    [COL_TRES_TOTAL] = { { "tresusageintot" } },
    [COL_SLOW_1G] = { { "slow_1g" }, NUMBER },
    [COL_SLOW_2G] = { { "slow_2g" }, NUMBER },
    [COL_SLOW_3G] = { { "slow_3g" }, NUMBER },
    [COL_SLOW_4G] = { { "slow_4g" }, NUMBER },
};

/* "GPU mem" and "gpu-mem" are gpu_mem, "Alloc TRES" is AllocTRES. */
static bool is_named(const char *word, const char *name)
{
    static const char indicators[] = " _-";
    for (;; word++, name++) {
        word += strspn(word, indicators);
        name += strspn(name, indicators);
        if (!*word || tolower((unsigned char)*word) != tolower((unsigned char)*name))
            return !*word && !*name;
    }
}

static int field_named(const char *word)
{
    for (int i = 0; i < COLUMNS; i++)
        for (size_t k = 0; k < 4 && fields[i].names[k]; k++)
            if (is_named(word, fields[i].names[k]))
                return i;
    return -1;
}

int columns_fail(const struct columns *c, const char *what, const char *word, const char *wanted,
                 struct err *e)
{
    return err_set(e, -EINVAL, "%s:%u: %s '%.40s' is not a %s", c->file, c->line, what, word,
                   wanted);
}

void columns_note(struct columns *c, enum trace_note note)
{
    c->notes |= TRACE_NOTE_BIT(note);
}

/* ---- the column map ---- */

static int parse_unit(const char *unit, int field, double *ret_scale, struct err *e)
{
    static const char *const accepted[] = { [TIME] = "us, ms, s, min, h or d",
                                            [SIZE] = "B, K, M, G or T",
                                            [NUMBER] = "a fraction such as 1/1000",
                                            [PERCENT] = "a fraction such as 1/100" };
    enum quantity q = fields[field].quantity;
    auto_free char *one = text_fmt("1%s", unit);
    bool word = isalpha((unsigned char)unit[0]);
    uint64_t n = 0;
    int64_t us = text_same(unit, "us") ? 1 : text_same(unit, "ms") ? 1000 : 0;
    if (q == TIME && word && (us || text_parse_duration(one, "", &us, NULL) == 0))
        *ret_scale = (double)us / CLOCK_SECOND;
    else if (q == SIZE && word && text_parse_size(one, "", &n, NULL) == 0)
        *ret_scale = (double)n;
    else if (q >= NUMBER && text_starts(unit, "1/") &&
             text_parse_u64(unit + 2, 1, UINT32_MAX, "", &n, NULL) == 0)
        *ret_scale = (q == PERCENT ? 100 : 1) / (double)n;
    else
        return err_set(e, -EINVAL, "--columns: the unit of %s is %s, not '%.40s'",
                       fields[field].names[0], accepted[q], unit);
    return 0;
}

/* COLUMN[[KEY]][:UNIT], where a key may contain a colon. */
static int parse_source(char *text, int field, struct column_source *ret, struct err *e)
{
    struct column_source s = { .mapped = true };
    char *key = strchr(text, '['), *close = key ? strchr(key, ']') : NULL;
    char *unit = strrchr(close ? close : text, ':');
    if ((key || unit) && fields[field].quantity == TEXT)
        return err_set(e, -EINVAL, "--columns: %s takes a column name only, without a key or unit",
                       fields[field].names[0]);
    if (unit)
        *unit++ = '\0';
    if (key && (!close || close[1] || close == key + 1))
        return err_set(e, -EINVAL, "--columns: write a key like gpus=tres_alloc[1002]");
    if (key)
        *key++ = *close = '\0';
    if (strlen(text) >= sizeof s.title || (key && strlen(key) >= sizeof s.key))
        return err_set(e, -EINVAL, "--columns: a name may have at most %d bytes",
                       COLUMN_WORD_SIZE - 1);
    text_fit(s.title, sizeof s.title, text);
    text_fit(s.key, sizeof s.key, key ? key : "");
    int r = unit ? parse_unit(unit, field, &s.scale, e) : 0;
    if (r == 0)
        *ret = s;
    return r;
}

int columns_parse_map(struct columns *c, const char *map, struct err *e)
{
    auto_free char *words = text_dup(map ? map : "");
    char *save = NULL;
    for (char *w = strtok_r(words, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        char *source = strchr(w, '=');
        if (!source)
            return err_set(e, -EINVAL, "--columns: write '%.40s' as FIELD=COLUMN, as in user=owner",
                           w);
        *source++ = '\0';
        int field = field_named(w);
        if (field < 0)
            return err_set(e, -EINVAL,
                           "--columns: there is no field '%.40s'; the field comes first, as in "
                           "user=owner, and divvy-replay(1) lists them",
                           w);
        if (c->sources[field].mapped)
            return err_set(e, -EINVAL, "--columns: %s is given twice", fields[field].names[0]);
        int r = parse_source(source, field, &c->sources[field], e);
        if (r < 0)
            return r;
    }
    return 0;
}

/* ---- the header ---- */

bool columns_are_numbered(const struct columns *c)
{
    const char *title = c->sources[COL_SUBMIT].title;
    return title[0] && !title[strspn(title, DIGITS)];
}

static bool is_submit_title(const struct columns *c, const char *cell)
{
    const char *title = c->sources[COL_SUBMIT].title;
    return title[0] ? is_named(cell, title) : field_named(cell) == COL_SUBMIT;
}

bool columns_is_header(const struct columns *c, const char *line, struct cell_syntax syntax)
{
    auto_free char *copy = text_dup(line);
    char *at = copy;
    for (char *cell; (cell = cells_next(&at, syntax));)
        if (is_submit_title(c, cell))
            return true;
    return false;
}

bool columns_have_request(const struct columns *c)
{
    return c->has[COL_GPUS] || c->has[COL_SLICE] || c->has[COL_MEM] || c->has[COL_COMPUTE] ||
           c->has[COL_TRES] || c->has[COL_GRES];
}

static bool may_count_gpus(const char *column)
{
    static const char *const labels[] = { "type", "model", "name", "kind", "uuid", "util" };
    for (size_t i = 0; i < ARRAY_LEN(labels); i++)
        if (strcasestr(column, labels[i]))
            return false;
    return strcasestr(column, "gpu") || strcasestr(column, "card");
}

static bool feeds(const struct columns *c, size_t position, int field)
{
    const struct column_source *s = &c->sources[field];
    return c->field_of[position] == field || (s->title[0] && s->position == position);
}

static bool is_used(const struct columns *c, size_t position)
{
    for (int field = 0; field < COLUMNS; field++)
        if (feeds(c, position, field))
            return true;
    return false;
}

/* Rejects an unknown GPU column; ignoring it would silently give every job one GPU. */
static int check_gpu_column(const struct columns *c, struct err *e)
{
    AUTO(text) struct text list = TEXT_INIT;
    if (columns_have_request(c) || c->sources[COL_GPUS].mapped)
        return 0;
    for (size_t i = 0; i < c->count; i++)
        if (!is_used(c, i) && may_count_gpus(c->titles[i]) && list.len < 100)
            text_addf(&list, "%s'%.40s'", list.len ? " or " : "", c->titles[i]);
    if (!list.len)
        return 0;
    return err_set(e, -EINVAL,
                   "%s:%u: no column gpus, slice, gpu_mem or gpu_compute; if %s is the number of "
                   "GPUs, name it with --columns gpus=COLUMN",
                   c->file, c->line, list.buf);
}

/* A column that the map takes whole no longer counts under its own name. */
static int locate_source(struct columns *c, int field, struct err *e)
{
    struct column_source *s = &c->sources[field];
    while (s->position < c->count && !is_named(c->titles[s->position], s->title))
        s->position++;
    if (s->position == c->count)
        return err_set(e, -EINVAL, "%s:%u: no column '%s', which --columns names for %s", c->file,
                       c->line, s->title, fields[field].names[0]);
    if (!s->key[0])
        c->field_of[s->position] = -1;
    c->has[field] = true;
    return 0;
}

static int check_header(const struct columns *c, struct err *e)
{
    if (!c->has[COL_SUBMIT])
        return err_set(e, -EINVAL,
                       "%s:%u: no column 'submitted' (or submit, submit_time); name it with "
                       "--columns submitted=COLUMN. Without a header line, give the numbers of the "
                       "columns, as in submitted=4,run=5",
                       c->file, c->line);
    if (!c->has[COL_RUN] && !(c->has[COL_START] && c->has[COL_END]))
        return err_set(e, -EINVAL,
                       "%s:%u: neither a column 'run' nor 'started' and 'ended'; name them with "
                       "--columns",
                       c->file, c->line);
    return check_gpu_column(c, e);
}

int columns_read_header(struct columns *c, char *line, struct err *e)
{
    if (!strchr(line, c->syntax.separator) && strstr(line, " Submit "))
        return err_set(e, -EINVAL,
                       "%s:%u: the columns are aligned with spaces; export them with sacct -P",
                       c->file, c->line);
    bool comment = line[0] == ';' && line[1] == ' ' && !columns_is_header(c, line, c->syntax);
    if (comment || !strchr(line, c->syntax.separator))
        return err_set(e, -EINVAL,
                       "%s:%u: not a table; separate the columns with commas, semicolons, tabs or "
                       "|, and remove comments",
                       c->file, c->line);
    auto_free char *row = columns_are_numbered(c) ? text_dup(line) : NULL;
    line = row ? row : line;
    for (char *cell; (cell = cells_next(&line, c->syntax)); c->count++) {
        if (c->count == TABLE_CELLS_MAX)
            return err_set(e, -EINVAL, "%s:%u: more than %d columns", c->file, c->line,
                           TABLE_CELLS_MAX);
        if (row) {
            cell = c->numbers[c->count];
            (void)snprintf(cell, sizeof *c->numbers, "%u",
                           (unsigned)c->count % TABLE_CELLS_MAX + 1); /* fits */
        }
        int field = field_named(cell), same = field == COL_LIMIT_MINUTES ? COL_LIMIT : field;
        bool replaced = field >= 0 && (c->sources[field].mapped || c->sources[same].mapped);
        c->titles[c->count] = cell;
        c->field_of[c->count] = replaced ? -1 : field;
    }
    for (int field = 0; field < COLUMNS; field++)
        if (c->sources[field].title[0] && locate_source(c, field, e) < 0)
            return -EINVAL;
    for (size_t i = 0; i < c->count; i++)
        if (c->field_of[i] >= 0)
            c->has[c->field_of[i]] = true;
    return check_header(c, e);
}

char *columns_describe(const struct columns *c)
{
    AUTO(text) struct text used = TEXT_INIT;
    AUTO(text) struct text ignored = TEXT_INIT;
    bool renamed = false;
    for (size_t i = 0; i < c->count; i++) {
        const char *title = c->titles[i];
        for (int field = 0; field < COLUMNS; field++) {
            if (!feeds(c, i, field))
                continue;
            const char *name = field == COL_LIMIT_MINUTES ? "limit" : fields[field].names[0];
            text_addf(&used, "%s%s", used.len ? ", " : "", title);
            if (!is_named(title, name))
                text_addf(&used, " as %s", name);
            renamed = renamed || !is_named(title, name);
        }
        bool label = is_named(title, "name") || is_named(title, "state"); /* of Divvy's export */
        if (!is_used(c, i) && title[0] && !label && ignored.len < LISTED_MAX)
            text_addf(&ignored, "%s%s", ignored.len ? ", " : "; ignored: ", title);
    }
    if (!renamed && !ignored.len)
        return NULL;
    text_addf(&used, "%s%s", ignored.buf, ignored.len < LISTED_MAX ? "" : ", ...");
    text_make_printable(used.buf);
    return text_take(&used);
}

/* ---- rows ---- */

/* Copies the value of the source's key in "a=1,b=2". Returns false if it is not in the list. */
static bool select_entry(struct column_source *s, const char *list)
{
    size_t len = strlen(s->key);
    for (const char *at = list; *at; at += strcspn(at, ","), at += *at == ',') {
        if (strncmp(at, s->key, len) != 0 || at[len] != '=')
            continue;
        const char *value = at + len + 1;
        /* A value that is cut here is too long to be valid. */
        (void)snprintf(s->value, sizeof s->value, "%.*s", (int)strcspn(value, ","), value);
        return true;
    }
    return false;
}

/* In a column of hours, 1:30 is an hour and a half. Returns false for any other cell. */
static bool convert_hours_and_minutes(struct column_source *s, const char *cell)
{
    size_t hours = strspn(cell, DIGITS);
    if (llrint(s->scale) != 3600 || !hours || hours > 6 || cell[hours] != ':' ||
        strspn(cell + hours + 1, DIGITS) != 2 || cell[hours + 3])
        return false;
    auto_free char *full = text_fmt("%s:00", cell);
    text_fit(s->value, sizeof s->value, full);
    return true;
}

/* A cell that is not a plain number, such as UNLIMITED, is left to the field's own parser. */
static const char *convert(struct column_source *s, int field, const char *cell)
{
    char *end;
    if (s->key[0] && !select_entry(s, cell))
        return field == COL_GPUS ? "0" : "";
    cell = s->key[0] ? s->value : cell;
    if ((field == COL_RUN || field == COL_LIMIT) && convert_hours_and_minutes(s, cell))
        return s->value;
    double n = strtod(cell, &end) * s->scale;
    if (s->scale <= 0 || !isdigit((unsigned char)cell[cell[0] == '.']) || *end || !(n < 1e18))
        return cell;
    if (field == COL_LIMIT && n * CLOCK_SECOND > TEXT_DURATION_MAX_US)
        return ""; /* Slurm's database has 2^32 - 1 minutes for no limit */
    enum quantity q = fields[field].quantity;
    (void)snprintf(s->value, sizeof s->value, "%.*f%s", q == SIZE ? 0 : 6, n, /* always fits */
                   q == PERCENT ? "%" : "");
    return s->value;
}

/* In a semicolon-separated file, 3.600 probably means 3600; elsewhere it means 3.6. */
static int check_point(const struct columns *c, int field, const char *word, struct err *e)
{
    size_t whole = strspn(word, DIGITS);
    bool grouped = whole && whole <= 3 && word[whole] == '.' &&
                   strspn(word + whole + 1, DIGITS) == 3 && !word[whole + 4];
    if (c->syntax.separator != ';' || !grouped || (field != COL_RUN && field != COL_LIMIT))
        return 0;
    return err_set(e, -EINVAL,
                   "%s:%u: %s %s may be %.*s%s or %.*s and a fraction; write it without a point",
                   c->file, c->line, fields[field].names[0], word, (int)whole, word,
                   word + whole + 1, (int)whole, word);
}

/* Spreadsheets that separate with semicolons write 90,5. In 6,144 it may separate thousands. */
static void convert_decimal_comma(const struct columns *c, int field, char *cell)
{
    enum quantity q = fields[field].quantity;
    char *comma = cell + strspn(cell, DIGITS);
    if (c->syntax.separator != ';' || (q != TIME && q != NUMBER) || comma == cell || *comma != ',')
        return;
    size_t decimals = strspn(comma + 1, DIGITS);
    if (decimals && !comma[1 + decimals] && (decimals != 3 || comma - cell > 3))
        *comma = '.';
}

static void check_length(struct columns *c, size_t count, char *rest)
{
    for (size_t i = count; i < c->count; i++)
        if (c->titles[i][0])
            columns_note(c, TRACE_NOTE_SHORT_ROW);
    for (char *cell; (cell = cells_next(&rest, c->syntax));)
        if (cell[0])
            columns_note(c, TRACE_NOTE_LONG_ROW);
}

static int check_repeated_header(const struct columns *c, char *const *row, size_t count,
                                 struct err *e)
{
    for (size_t i = 0; i < c->count; i++) {
        const char *title = i < count ? row[i] : "";
        bool synonym = c->field_of[i] >= 0 && field_named(title) == c->field_of[i];
        if (is_used(c, i) && !synonym && !is_named(title, c->titles[i]))
            return err_set(
                e, -EINVAL,
                "%s:%u: this header differs from the first; export all parts with the same columns",
                c->file, c->line);
    }
    return 0;
}

int columns_read_row(struct columns *c, char *line, struct err *e)
{
    char *row[TABLE_CELLS_MAX];
    size_t count = 0;
    char *named[COLUMNS] = {};
    for (; count < c->count && (row[count] = cells_next(&line, c->syntax)); count++)
        if (c->field_of[count] >= 0 && !named[c->field_of[count]] && row[count][0])
            named[c->field_of[count]] = row[count];
    c->notes = 0;
    check_length(c, count, line);
    for (int field = 0; field < COLUMNS; field++) {
        struct column_source *s = &c->sources[field];
        bool mapped = s->title[0] && s->position < count;
        char *cell = mapped ? row[s->position] : named[field];
        c->cells[field] = "";
        if (!cell)
            continue;
        convert_decimal_comma(c, field, cell);
        if (check_point(c, field, cell, e) < 0)
            return -EINVAL;
        c->cells[field] = mapped ? convert(s, field, cell) : cell;
    }
    const char *submitted = c->cells[COL_SUBMIT];
    if (!isdigit((unsigned char)submitted[0]) && is_submit_title(c, submitted))
        return check_repeated_header(c, row, count, e); /* concatenated exports */
    return 1;
}
