/* `divvy history`: lists finished attempts as a table, CSV or JSON. */
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/location/id_prefix.h"
#include "base/macros.h"
#include "client/command/job_filter.h"
#include "client/command/date_range.h"
#include "client/render/job_status_message.h"
#include "client/render/job_name.h"
#include "client/render/table_fit.h"
#include "client/command/own_jobs.h"
#include "client/command/option_rows.h"
#include "core/proto/usage_ratios.h"
#include "client/rpc/reason_format.h"
#include "core/job/attempt_time.h"
#include "core/replay/request_options.h"

#define HOUR_US 3.6e9

enum { USER_COLUMN = 1, ACCOUNT_COLUMN, NAME_COLUMN, REQUEST_COLUMN, HOURS_COLUMN = 8 };

struct history_call {
    struct filter filter;
    struct date_range period;
    bool csv;
    uint64_t last; /* 0: all, oldest first */
};

static const char doc[] =
    "Lists finished jobs, oldest first, with one line for each attempt.\vThe default period is the "
    "last seven days. 'divvy replay' reads the output of --csv. usage_retention in divvy.yaml(5) "
    "sets how long records are kept.";

/* ---- one attempt ---- */

static void time_csv(struct text *t, int64_t wall_us)
{
    struct tm tm;
    char buf[32] = "";
    time_t s = (time_t)(wall_us / CLOCK_SECOND);
    if (wall_us && gmtime_r(&s, &tm))
        (void)strftime(buf, sizeof buf, "%Y-%m-%dT%H:%M:%S", &tm); /* it fits */
    text_add(t, buf);
    if (buf[0])
        text_addf(t, ".%06uZ", (unsigned)(wall_us % CLOCK_SECOND));
}

/* In a trace, an empty request means one GPU, so a job without a GPU needs an explicit 0. */
static void request_csv(struct text *t, const struct request *r)
{
    if (r->kind == REQUEST_GPUS || r->kind == REQUEST_NOTHING)
        text_addf(t, "%u", r->kind == REQUEST_GPUS ? r->count : 0);
    text_add(t, ",");
    if (r->kind == REQUEST_SLICES)
        text_addf(t, "%s:%u", r->profile, r->count);
    text_add(t, ",");
    if (r->kind == REQUEST_BY_SIZE && r->mem_bytes)
        text_addf(t, "%" PRIu64, r->mem_bytes);
    text_add(t, ",");
    if (r->kind == REQUEST_BY_SIZE && r->compute_ppm)
        text_addf(t, "%.6f", r->compute_ppm / 1e6);
}

/* The requested RAM and CPUs. */
static void machine_csv(struct text *t, const struct job_view *v)
{
    if (v->mem_bytes)
        text_addf(t, "%" PRIu64, v->mem_bytes);
    text_add(t, ",");
    if (v->cpu_milli)
        text_addf(t, "%g", v->cpu_milli / 1000.0);
}

/* These columns come last, because scripts rely on the positions of the released ones. */
static void share_options_csv(struct text *t, const struct request *r)
{
    if (r->mem_max_bytes)
        text_addf(t, "%" PRIu64, r->mem_max_bytes);
    text_addf(t, ",%s,%s", r->mps ? "yes" : "no", r->no_shim ? "yes" : "no");
}

/* The cell is empty if nothing was measured. */
static void used_csv(struct text *t, json_t *j, const char *key)
{
    json_t *value = json_object_get(j, key);
    text_add(t, ",");
    if (json_is_integer(value))
        text_addf(t, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
}

static void options_csv(struct text *t, const struct request *r)
{
    AUTO(text) struct text words = TEXT_INIT;
    request_options_add_text(&words, r);
    csv_add(t, words.buf);
}

static void row_csv(struct text *t, const struct job_view *v, json_t *j)
{
    text_addf(t, "%" PRIu64 ",", v->id);
    csv_add(t, v->user);
    text_add(t, ",");
    csv_add(t, v->account);
    text_add(t, ",");
    csv_add(t, json_string_value(json_object_get(j, "qos")));
    text_add(t, ",");
    csv_add(t, v->name);
    text_add(t, ",");
    request_csv(t, &v->request);
    text_add(t, ",");
    time_csv(t, v->submit_wall_us);
    text_add(t, ",");
    time_csv(t, v->start_wall_us);
    text_add(t, ",");
    time_csv(t, v->end_wall_us);
    /* A replay would take the limit of a job without --time for a request. */
    int64_t limit_us = v->soft_time && v->nominal_us ? 0 : v->limit_us;
    text_addf(t, ",%.0f,%s,%s,", (double)limit_us / (double)CLOCK_SECOND, job_run_state(v),
              v->attached ? "yes" : "no");
    machine_csv(t, v);
    text_add(t, ",");
    share_options_csv(t, &v->request);
    used_csv(t, j, "gpu_mem_peak_bytes");
    used_csv(t, j, "gpu_load_percent");
    text_add(t, ",");
    options_csv(t, &v->request);
    text_add(t, ",");
    time_csv(t, job_eligible_wall_us(&v->facts));
    text_addf(t, ",%u,%.0f\n", v->nice,
              (double)job_view_attempt_off_us(v, v->end_wall_us) / (double)CLOCK_SECOND);
}

static void row_table(struct table *t, const struct job_view *v, json_t *j, int64_t now_us,
                      const struct screen *s)
{
    AUTO(text) struct text asks = TEXT_INIT;
    AUTO(text) struct text ran = TEXT_INIT;
    AUTO(text) struct text ended = TEXT_INIT;
    AUTO(text) struct text state = TEXT_INIT;
    json_t *usage = json_object_get(j, "usage");
    struct usage_totals totals = usage_totals_from_json(usage);
    double idle = usage_idle_ratio(&totals);
    request_add_text(&asks, &v->request);
    job_view_add_node_count(&asks, v);
    text_add(&state, job_run_word(v));
    text_add_duration(&ran, job_view_attempt_run_us(v, v->end_wall_us));
    screen_add_timestamp(&ended, v->end_wall_us, now_us);
    if (v->attempt > 1)
        text_addf(&state, ", attempt %u", v->attempt);
    table_cellf(t, "%s%s", id_prefix(""), job_label_of(v->id, v->array_id, v->array_index).text);
    table_cell(t, v->user);
    table_cell(t, v->account);
    auto_free char *name = job_name_in_table(v, s);
    table_cell(t, name);
    table_cell(t, asks.buf);
    table_cell(t, state.buf);
    table_cell(t, ended.buf);
    table_cell(t, ran.buf);
    table_cellf(t, "%.2f", json_number_value(json_object_get(usage, "held_card_hours")));
    if (isnan(idle))
        table_cell(t, "n/a");
    else
        table_cellf(t, "%.0f%%", 100 * idle);
}

/* ---- the list ---- */

static void add_columns(struct table *t)
{
    const struct {
        const char *title;
        unsigned flags;
    } columns[] = { { "ID", 0 },
                    { "USER", TABLE_TRUNCATE },
                    { "ACCOUNT", TABLE_TRUNCATE },
                    { "NAME", TABLE_TRUNCATE_LAST | TABLE_ELIDE_COMMON },
                    { "REQUEST", TABLE_TRUNCATE_LAST },
                    { "STATE", 0 },
                    { "ENDED", 0 },
                    { "RAN", TABLE_RIGHT },
                    { "GPU-H", TABLE_RIGHT },
                    { "IDLE", TABLE_RIGHT } };
    for (size_t i = 0; i < ARRAY_LEN(columns); i++)
        table_column(t, columns[i].title, columns[i].flags);
}

/* Output is written page by page: a year on a busy server has millions of rows. */
struct output {
    const struct session *session;
    bool csv;
    bool selects; /* by name or state */
    bool week;    /* the default period applies */
    struct client *client;
    bool is_last_page;
    bool has_others;  /* some job belongs to another user */
    bool has_results; /* the table has a column for them */
    struct table table;
    size_t rows;
};

static const char csv_head[] = "id,user,account,qos,name,gpus,slice,gpu_mem,gpu_compute,submitted,"
                               "started,ended,limit,state,attached,memory,cpus,gpu_mem_max,mps,no_"
                               "shim,gpu_mem_used,gpu_load,gpu_options,eligible,nice,off_gpu\n";

static void write_json(const struct output *o, json_t *list, struct text *ret)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        auto_free char *job = json_dumps(json_array_get(list, i), JSON_COMPACT);
        text_addf(ret, "%s%s", o->rows + i ? ",\n" : "{\"jobs\": [\n", job ? job : "null");
    }
}

static const char *recorded_line(const json_t *job)
{
    const json_t *result = json_object_get(job, "result");
    const char *error = json_get_text(result, "log_error");
    return error ? error : json_get_text(result, "last_line");
}

/* True if the oldest job of the list that has a result has expired. */
static bool has_expired_result(struct client *c, const json_t *list)
{
    AUTO(job_view) struct job_view v = {};
    uint64_t oldest = UINT64_MAX;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *job = json_array_get(list, i);
        if (recorded_line(job))
            oldest = MIN_OF(oldest, (uint64_t)json_get_integer(job, "id"));
    }
    return oldest != UINT64_MAX && client_job(c, oldest, &v, NULL) == -ENOENT;
}

/* A terminal shows the reader's arguments, which alone tell the jobs of a shell loop apart. */
static void add_row(struct output *o, struct job_view v, json_t *j, int64_t now_us)
{
    const struct session *s = o->session;
    bool is_own = v.uid == getuid();
    bool shows_commands = s->screen.tty && !s->cluster;
    if (!shows_commands || !is_own)
        v.argv = NULL;
    o->has_others |= !is_own;
    row_table(&o->table, &v, j, now_us, &s->screen);
    if (o->has_results)
        table_cell(&o->table, recorded_line(j));
}

/* A column is known to be constant only if the list has one page. */
static void fit_terminal(struct output *o)
{
    struct table *t = &o->table;
    size_t width = o->session->screen.width;
    bool is_only_page = o->is_last_page && !o->rows;
    size_t width_if_whole = is_only_page ? width : 0;
    if (own_jobs_are_all(o->session))
        t->flags[USER_COLUMN] = t->flags[ACCOUNT_COLUMN] = t->flags[HOURS_COLUMN] = TABLE_HIDDEN;
    table_fit_hide_constant(t, ACCOUNT_COLUMN, width_if_whole);
    if (!o->has_others)
        table_fit_hide(t, USER_COLUMN, width_if_whole);
    table_fit_hide_constant(t, REQUEST_COLUMN, width_if_whole);
    table_fit_omit_common(t, NAME_COLUMN, width);
    table_fit_hide_constant(t, HOURS_COLUMN, width_if_whole);
}

static int write_rows(struct output *o, json_t *list, struct text *ret, struct err *e)
{
    int64_t now_us = clock_now().wall_us;
    bool begins_table = o->session->screen.tty && !o->csv && !o->rows;
    if (begins_table && has_expired_result(o->client, list)) {
        o->has_results = true;
        table_column(&o->table, "LAST OUTPUT", TABLE_BELOW | TABLE_WRAP);
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct job_view v;
        json_t *j = json_array_get(list, i);
        int r = job_view_from_json(j, &v, e);
        if (r < 0)
            return r;
        if (o->csv) {
            row_csv(ret, &v, j);
        } else {
            client_format_job_reason(&v);
            add_row(o, v, j, now_us);
        }
        job_view_done(&v);
    }
    if (!o->csv && json_array_size(list)) {
        fit_terminal(o);
        table_draw(&o->table, &o->session->screen, ret);
        table_next_page(&o->table);
    }
    return 0;
}

static int print_page(struct output *o, json_t *list)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct err e = ERR_INIT;
    int r = 0;
    if (o->session->json)
        write_json(o, list, &t);
    else
        r = write_rows(o, list, &t, &e);
    o->rows += json_array_size(list);
    return r < 0 ? subcommand_fail(o->session, &e) : subcommand_print(&t);
}

static int print_end(const struct output *o)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (o->session->json)
        text_add(&t, o->rows ? "\n]}\n" : "{\"jobs\": []}\n");
    else if (!o->csv && !o->rows && o->session->screen.tty && o->selects)
        text_add(&t, "No job matches.\n");
    else if (!o->csv && !o->rows && o->session->screen.tty)
        text_add(&t,
                 o->week ? "No job ended in the last 7 days.\n" : "No job ended in that time.\n");
    int status = subcommand_print(&t);
    if (o->week && !o->csv && !o->session->json)
        subcommand_note("only jobs of the last 7 days are listed; for more: --month or --from");
    return status;
}

static bool matches(const struct filter *f, json_t *attempt)
{
    AUTO(job_view) struct job_view v = {};
    if (job_view_from_json(attempt, &v, NULL) < 0)
        return true; /* The list reports the error. */
    enum job_state state = v.state == JOB_PENDING && v.preempted.times ? JOB_PREEMPTED : v.state;
    return filter_matches_name(f, &v) && (!f->states || f->states & 1u << state);
}

/* Like client_history, but also applies --name and --state. `rows` have been printed. */
static int read_page(struct client *c, const struct history_call *call, size_t rows,
                     struct history_filter *f, json_t **ret, struct err *e)
{
    auto_json json_t *page = NULL;
    bool selects = call->filter.name || call->filter.states;
    size_t room = call->last ? call->last - rows : SIZE_MAX;
    f->limit = call->last && !selects ? (uint32_t)room : 0;
    int more = client_history(c, f, &page, e);
    *ret = json_array();
    for (size_t i = 0; i < json_array_size(page) && json_array_size(*ret) < room; i++)
        if (!selects || matches(&call->filter, json_array_get(page, i)))
            json_add(*ret, json_incref(json_array_get(page, i)));
    return json_array_size(*ret) == room ? 0 : more;
}

static int print(struct session *s, struct client *c, const struct history_call *call,
                 struct history_filter *f, bool week)
{
    bool csv = call->csv;
    struct output o = { .session = s, .csv = csv, .week = week, .client = c, .table = TABLE_INIT };
    AUTO(text) struct text t = TEXT_INIT;
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    o.selects = call->filter.name || call->filter.states;
    add_columns(&o.table);
    if (csv)
        text_add(&t, csv_head);
    for (int more = 1; more > 0 && status == STATUS_OK;) {
        auto_json json_t *list = NULL;
        more = read_page(c, call, o.rows, f, &list, &e);
        if (more > 0 && !json_array_size(list))
            continue;
        o.is_last_page = !more;
        if (more < 0)
            status = subcommand_fail(s, &e);
        else if (!o.rows && !json_array_size(list))
            status = subcommand_check_names(s, c, f->user, f->account);
        if (status == STATUS_OK && !o.rows)
            status = subcommand_print(&t);
        if (status == STATUS_OK)
            status = print_page(&o, list);
    }
    table_done(&o.table);
    return status == STATUS_OK ? print_end(&o) : status;
}

int subcommand_history(struct session *s, int argc, char **argv)
{
    struct history_call call = {};
    struct history_filter filter;
    int status = STATUS_OK;
    const struct option_row rows[] = {
        FILTER_OPTIONS(&call.filter, 'M'),
        { "name", 0, "NAME", FILTER_NAME_HELP, OPTION_CALL(filter_parse_name, &call.filter) },
        { "state", 0, "STATE,...", "only jobs in these states", /* -t is --to */
          OPTION_CALL(filter_parse_states, &call.filter) },
        DATE_RANGE_OPTIONS(&call.period),
        { "last", 'n', "N", "only the last N, newest first, however old they are",
          OPTION_NUMBER(&call.last, 1, UINT32_MAX) },
        { "csv", 'c', NULL, "print CSV with a header line", OPTION_FLAG(&call.csv) },
        { 0 },
    };
    struct option_syntax syntax = { rows, .doc = doc };
    option_rows_parse(s, &syntax, argc, argv);
    filter_check(&call.filter);
    if (call.csv && s->json)
        return subcommand_usage_error(s, "choose either --csv or --json");
    /* Date ranges start and end at midnight. The default is the seven days up to now. */
    bool days = call.period.by_month || call.period.by_day;
    if (!date_range_apply_defaults(&call.period, 19700101, 99991231))
        return subcommand_usage_error(s, "--to is before --from");
    filter_to_history_filter(&call.filter, &filter);
    bool week = !days && !call.last;
    filter.newest_first = call.last;
    filter.from_wall_us = days   ? MAX_OF(day_begin(call.period.from_day), 0)
                          : week ? clock_now().wall_us - 7 * CLOCK_DAY
                                 : 0;
    filter.to_wall_us = days ? day_begin(call.period.to_day) : INT64_MAX;
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    return print(s, c, &call, &filter, week);
}
