/* Readers for traces in the CSV, sacct and plain formats. */
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "core/replay/slash_dates.h"
#include "core/replay/trace_request.h"
#include "core/replay/trace_usage.h"

#define A_TIME "time; write it like 2026-11-30 16:40:00"
#define ROUNDING_US (2 * CLOCK_SECOND)
#define DATES_FROM_US (3653 * CLOCK_DAY) /* earlier times count from the trace's own origin */

struct table {
    union {
        struct columns; /* embeds its members (-fms-extensions) */
        struct columns columns;
    };
    enum date_order dates;
    bool slurm;         /* written by sacct, so times are local */
    double first, last; /* numeric range of the `submitted` column */
    bool fractions;
    const char *last_id; /* of the last row that was a job; NULL: none */
    struct usage_reader usage;
    bool has_usage;
};

static int read_header(struct table *t, char *line, struct err *e)
{
    int r = columns_read_header(&t->columns, line, e);
    t->slurm = t->syntax.separator == '|' || t->has[COL_TRES];
    t->has_usage =
        t->has[COL_MEM_USED] || t->has[COL_LOAD] || t->has[COL_TRES_MAX] || t->has[COL_TRES_TOTAL];
    return r;
}

static int bad_time(const struct table *t, const char *what, const char *word, const char *wanted,
                    struct err *e)
{
    int r = trace_check_seconds(t->file, t->line, word, e);
    return r < 0 ? r : columns_fail(&t->columns, what, word, wanted, e);
}

static bool is_absent(const char *word)
{
    return !word[0] || strcmp(word, "Unknown") == 0 || strcmp(word, "None") == 0 ||
           strcmp(word, "-") == 0;
}

/* ---- rows ---- */

static void note_number(struct table *t, const char *submitted)
{
    double n = strtod(submitted, NULL);
    t->fractions = t->fractions || strchr(submitted, '.');
    t->first = n < t->first ? n : t->first;
    t->last = n > t->last ? n : t->last;
}

static int read_time(const struct table *t, const char *what, const char *word, int64_t *ret_us,
                     struct err *e)
{
    char iso[SLASH_DATE_ISO_SIZE];
    bool slashes = slash_date_to_iso(word, t->dates, iso);
    if (slashes && t->dates == DATE_ORDER_UNKNOWN)
        return err_set(e, -EINVAL,
                       "%s:%u: %s '%.40s' may begin with the day or the month, and the other dates "
                       "do not settle it; write it like 2026-11-30 16:40:00",
                       t->file, t->line, what, word);
    if (!trace_parse_time(slashes ? iso : word, t->slurm, ret_us))
        return bad_time(t, what, word, A_TIME, e);
    return 0;
}

/* A job that was held, or depended on another, did not wait for a GPU until it became eligible. */
static int read_eligible(const struct table *t, int64_t latest_us, struct trace_job *job,
                         struct err *e)
{
    int64_t eligible_us = 0;
    if (is_absent(t->cells[COL_ELIGIBLE]))
        return 0;
    int r = read_time(t, "eligible", t->cells[COL_ELIGIBLE], &eligible_us, e);
    if (r == 0 && eligible_us > job->submit_us && eligible_us <= latest_us)
        job->submit_us = eligible_us;
    return r;
}

/*
 * A row may have both a run time and a span from start to end. Slurm's Elapsed omits suspensions,
 * and is right when daylight saving time ends. In other tables, only the map can say what it means.
 */
static int64_t choose_run_us(struct table *t, int64_t run_us, int64_t span_us)
{
    bool mapped = t->sources[COL_RUN].mapped;
    if (!run_us)
        return span_us;
    if (!mapped && llabs(run_us - span_us) > ROUNDING_US)
        columns_note(&t->columns, t->slurm ? TRACE_NOTE_ELAPSED_USED : TRACE_NOTE_RUN_IGNORED);
    return mapped || t->slurm ? run_us : span_us;
}

static int read_times(struct table *t, struct trace_job *job, struct err *e)
{
    const char *start = t->cells[COL_START], *end = t->cells[COL_END], *run = t->cells[COL_RUN];
    int64_t start_us = 0, end_us = 0, off_us = 0;
    bool started = !is_absent(start);
    if (!started && t->has[COL_START] && is_absent(t->cells[COL_SUBMIT])) {
        columns_note(&t->columns, TRACE_NOTE_INCOMPLETE);
        return 0;
    }
    int r = read_time(t, "submitted", t->cells[COL_SUBMIT], &job->submit_us, e);
    if (r == 0 && started)
        r = read_time(t, "started", start, &start_us, e);
    if (r == 0 && !is_absent(end))
        r = read_time(t, "ended", end, &end_us, e);
    started = started && (start_us || job->submit_us < DATES_FROM_US); /* a database's "never" */
    job->key = trace_job_key(t->cells[COL_ID], t->cells[COL_USER], job->submit_us);
    if (r == 0)
        r = read_eligible(t, started ? start_us : INT64_MAX, job, e);
    if (r < 0)
        return r;
    note_number(t, t->cells[COL_SUBMIT]);
    job->wait_us = !started || start_us < job->submit_us ? -1 : start_us - job->submit_us;
    if (run[0] && !trace_parse_duration(run, &job->run_us))
        return bad_time(t, "run", run, "duration", e);
    if (!trace_parse_duration(t->cells[COL_OFF_GPU], &off_us))
        return bad_time(t, "off_gpu", t->cells[COL_OFF_GPU], "duration", e);
    if (started && !is_absent(end))
        job->run_us = choose_run_us(t, job->run_us, end_us - start_us - off_us);
    else if (started && !job->run_us)
        columns_note(&t->columns, TRACE_NOTE_INCOMPLETE);
    if (!started && t->has[COL_START])
        job->run_us = 0; /* cancelled before it ever ran */
    return 0;
}

static int read_limit(const struct table *t, struct trace_job *job, struct err *e)
{
    double minutes = strtod(t->cells[COL_LIMIT_MINUTES], NULL);
    if (!trace_parse_duration(t->cells[COL_LIMIT], &job->limit_us))
        return bad_time(t, "limit", t->cells[COL_LIMIT], "duration", e);
    /* A value that does not parse, such as UNLIMITED, means no limit. */
    if (minutes > 0 && minutes * CLOCK_MINUTE <= TEXT_DURATION_MAX_US)
        job->limit_us = llrint(minutes * CLOCK_MINUTE);
    return 0;
}

static int read_flag(const struct table *t, enum column column, const char *name, bool *ret,
                     struct err *e)
{
    const char *word = t->cells[column];
    bool is_set = strcmp(word, "yes") == 0;
    if (!is_set && word[0] && strcmp(word, "no") != 0)
        return err_set(e, -EINVAL, "%s:%u: %s is yes or no, not '%.40s'", t->file, t->line, name,
                       word);
    *ret = is_set;
    return 0;
}

static int read_slowdown(const struct table *t, struct trace_job *job, struct err *e)
{
    for (int i = 0; i < SLICE_SLOWDOWN_SIZES; i++) {
        const char *word = t->cells[COL_SLOW_1G + i];
        char *end;
        double factor = strtod(word, &end);
        if (word[0] && (*end || !(factor >= SLICE_SLOWDOWN_MIN && factor <= SLICE_SLOWDOWN_MAX)))
            return err_set(e, -EINVAL, "%s:%u: slow_%dg '%.40s' is not a factor from %g to %d",
                           t->file, t->line, i + 1, word, SLICE_SLOWDOWN_MIN, SLICE_SLOWDOWN_MAX);
        job->slow.factors[i] = (float)factor;
    }
    return 0;
}

/* 7.batch or 7.0. In other tables 7.0 may be a job ID written as a float, and 7.host is PBS's. */
static bool is_step(const struct table *t)
{
    const char *id = t->cells[COL_ID], *dot = strchr(id, '.');
    bool no_user = t->has[COL_USER] && !t->cells[COL_USER][0]; /* sacct prints none for a step */
    if (!t->has[COL_ID])
        return (t->has[COL_TRES] || t->has[COL_GRES]) && no_user;
    if (!dot)
        return false;
    if (text_same(dot, ".batch") || text_same(dot, ".extern") || text_same(dot, ".interactive"))
        return true;
    auto_free char *parent = text_fmt("%.*s", (int)(dot - id), id);
    bool follows_job = t->last_id && text_same(t->last_id, parent) && !t->cells[COL_USER][0];
    return follows_job || (t->slurm && isdigit((unsigned char)dot[1]));
}

static int fail_unclosed(const char *file, unsigned line, struct err *e)
{
    return err_set(e, -EINVAL, "%s:%u: a quote is never closed; close or remove it", file, line);
}

/* Drops the apostrophes that keep a name in `divvy history --csv` from being a formula. */
static char *unescaped(const char *cell)
{
    char *name = text_dup(cell), *to = name;
    for (const char *p = cell; *p; p++)
        if (*p != '\'' || (p > cell && p[-1] != ';') || !p[1] || !strchr("=+-@", p[1]))
            *to++ = *p;
    *to = '\0';
    return name;
}

static struct usage_cells usage_cells_of(const struct table *t)
{
    return (struct usage_cells){ .line = t->line,
                                 .id = t->cells[COL_ID],
                                 .gpu_mem_used = t->cells[COL_MEM_USED],
                                 .gpu_load = t->cells[COL_LOAD],
                                 .tres_max = t->cells[COL_TRES_MAX],
                                 .tres_total = t->cells[COL_TRES_TOTAL] };
}

static void read_id(const char *cell, struct trace *trace, struct trace_job *job)
{
    char number[24];
    job->id = strtoull(cell, NULL, 10); /* 0 if not a number: use the position */
    (void)snprintf(number, sizeof number, "%" PRIu64, job->id); /* always fits */
    if (cell[0] && (!job->id || !text_same(cell, number)))
        job->label = trace_intern_name(&trace->labels, cell) + 1;
}

static int read_job(struct table *t, struct trace *trace, struct err *e)
{
    struct trace_job job = { .wait_us = -1, .qos = UINT32_MAX };
    auto_free char *user = unescaped(t->cells[COL_USER]);
    auto_free char *account =
        unescaped(t->cells[t->cells[COL_ACCOUNT][0] ? COL_ACCOUNT : COL_GROUP]);
    auto_free char *qos = unescaped(t->cells[COL_QOS]);
    struct usage_cells used = usage_cells_of(t);
    if (is_step(t)) {
        trace_usage_add_step(&t->usage, &used, trace);
        trace->steps++;
        return 0;
    }
    t->last_id = t->cells[COL_ID];
    int r = trace_read_request(&t->columns, &job, e);
    if (r >= 0)
        r = read_times(t, &job, e);
    if (r >= 0)
        r = read_limit(t, &job, e);
    if (r >= 0)
        r = read_flag(t, COL_ATTACHED, "attached", &job.attached, e);
    if (r >= 0)
        r = read_flag(t, COL_RESUMABLE, "resumable", &job.resumable, e);
    if (r >= 0)
        r = read_slowdown(t, &job, e);
    if (r < 0)
        return r;
    read_id(t->cells[COL_ID], trace, &job);
    job.user = trace_intern_name(&trace->users, user[0] ? user : "-");
    job.account = trace_intern_name(&trace->accounts, account[0] ? account : user[0] ? user : "-");
    if (qos[0])
        job.qos = trace_intern_name(&trace->qos, qos);
    size_t count = trace->count;
    trace_add_row(trace, &job, t->line, t->notes);
    if (t->has_usage)
        trace_usage_add_job(&t->usage, &used, trace->count > count, trace);
    return 0;
}

static int read_row(struct table *t, char *line, struct trace *trace, struct err *e)
{
    int r = columns_read_row(&t->columns, line, e);
    return r > 0 ? read_job(t, trace, e) : r;
}

/*
 * Spreadsheets store dates as days since 1900. Fractional submit times that lie close together in
 * the range of this century are probably such dates, but they are also valid seconds.
 */
static bool resembles_spreadsheet_dates(const struct table *t)
{
    return t->fractions && t->first >= 36526 && t->last <= 73050 && t->last - t->first <= 3600;
}

/* Finds the header line, or the first row if there is none. A title or a spreadsheet directive ("sep=;") may precede it. */
static char *find_header(char *text, struct table *t)
{
    char *found = NULL;
    unsigned line = 1, above = 0;
    for (char *at = text, *end; *at && above < 10; at = end + (*end != '\0'), line++) {
        end = strchrnul(at, '\n');
        char kept = *end;
        struct cell_syntax syntax = cells_find_syntax(at);
        *end = '\0';
        bool told =
                 !columns_are_numbered(&t->columns) && columns_is_header(&t->columns, at, syntax),
             empty = cells_are_empty(at, syntax.separator);
        *end = kept;
        if (told || (!found && !empty)) {
            t->syntax = syntax;
            t->line = line;
            found = at;
        }
        if (told)
            break;
        above += !empty;
    }
    return found;
}

int trace_read_table(const char *file, char *text, const char *map, struct trace *t, struct err *e)
{
    auto_free struct table *table = mem_new(sizeof *table);
    *table = (struct table){
        .file = file, .line = 1, .dates = slash_dates_order(text), .first = HUGE_VAL
    };
    if (columns_parse_map(&table->columns, map, e) < 0)
        return -EINVAL;
    text = find_header(text, table);
    unsigned next = table->line;
    bool unclosed = false;
    char *line = text ? cells_next_line(&text, table->syntax, &next, &unclosed) : NULL;
    if (unclosed)
        return fail_unclosed(file, table->line, e);
    int r = line ? read_header(table, line, e) : 0;
    if (line && r >= 0 && columns_are_numbered(&table->columns))
        r = read_row(table, line, t, e);
    for (table->line = next;
         line && r >= 0 && (line = cells_next_line(&text, table->syntax, &next, &unclosed));
         table->line = next) {
        if (unclosed)
            r = fail_unclosed(file, table->line, e);
        if (unclosed || cells_are_empty(line, table->syntax.separator))
            continue;
        r = read_row(table, line, t, e);
    }
    trace_usage_finish(&table->usage, t);
    t->columns = columns_describe(&table->columns);
    t->no_requests = !columns_have_request(&table->columns);
    t->no_users = t->accounts.count == 1 && text_same(t->accounts.words[0], "-");
    t->doubtful_dates = resembles_spreadsheet_dates(table);
    return r < 0 ? r : 0;
}

/* ---- plain format ---- */

static int read_numbers(const char *file, unsigned number, char *line, struct trace *t,
                        struct err *e)
{
    char *words[5], *save = NULL;
    size_t n = 0;
    struct trace_job job = { .wait_us = -1, .qos = UINT32_MAX };
    uint64_t gpus;
    for (char *w = strtok_r(line, " \t", &save); w && n < 5; w = strtok_r(NULL, " \t", &save))
        words[n++] = w;
    if (n == 0)
        return 0;
    for (size_t i = 0; i < 2 && n == 4; i++)
        if (trace_check_seconds(file, number, words[i], e) < 0)
            return -ERANGE;
    if (n != 4 || !trace_parse_time(words[0], false, &job.submit_us) ||
        !trace_parse_duration(words[1], &job.run_us) ||
        text_parse_u64(words[2], 0, UINT32_MAX, "cards", &gpus, NULL) < 0)
        return err_set(e, -EINVAL,
                       "%s:%u: expected three numbers and an account: submit time and duration in "
                       "seconds, GPUs, account",
                       file, number);
    job.request = (struct request){ .kind = REQUEST_GPUS, .count = (uint32_t)gpus };
    job.account = trace_intern_name(&t->accounts, words[3]);
    job.user = trace_intern_name(&t->users, words[3]);
    trace_add_row(t, &job, number, 0);
    return 0;
}

int trace_read_plain(const char *file, char *text, struct trace *t, struct err *e)
{
    unsigned next = 1;
    int r = 0;
    for (unsigned number = 1; r >= 0; number = next) {
        bool unclosed = false;
        char *line = cells_next_line(&text, (struct cell_syntax){ ' ', true }, &next, &unclosed);
        if (!line)
            break;
        r = unclosed ? fail_unclosed(file, number, e) : read_numbers(file, number, line, t, e);
    }
    return r;
}
