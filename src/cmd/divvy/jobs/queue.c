/* `divvy queue`: lists jobs, or their totals by account or user. */
#include <string.h>
#include <unistd.h>

#include "client/command/job_filter.h"
#include "client/render/queue_view.h"
#include "client/render/queue_summary.h"
#include "client/command/subcommand.h"

#define KEY_ENDED 0x1201
#define KEY_BY 0x1202
#define KEY_SORT 0x1203

#define COMMANDS_MAX 40u

enum queue_by { BY_JOB = 0, BY_ACCOUNT, BY_USER };

struct queue_call {
    struct filter filter;
    uint32_t group; /* states selected by --all or --ended; 0: not given */
    enum queue_by by;
    bool by_start;
};

static const char doc[] =
    "Lists running jobs with their GPUs, and waiting jobs with their reasons.\vThe states are "
    "waiting (pending in JSON), preparing, starting, running, ending; completed, failed, "
    "cancelled, timeout, oom, preempted, lost.";

static const struct argp_option options[] = {
    { NULL, 0, NULL, 0, "Job selection (default: all that have not ended):", 1 },
    FILTER_OPTIONS('m'),
    FILTER_STATES,
    { "s", 0, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 1 }, /* a released abbreviation */
    { "all", 'a', NULL, 0, "also jobs that have ended", 1 },
    { "ended", KEY_ENDED, NULL, 0, "only jobs that have ended", 1 },
    { "by", KEY_BY, "account|user", 0, "totals, one line for each account or user", 2 },
    { "sort", KEY_SORT, "id|start", 0,
      "with start, list waiting jobs in the order in which they are expected to start", 2 },
    { 0 },
};

static enum queue_by parse_by(const char *arg)
{
    if (strcmp(arg, "account") == 0)
        return BY_ACCOUNT;
    if (strcmp(arg, "user") != 0)
        subcommand_reject_args("--by is account or user, not '%.32s'", arg);
    return BY_USER;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct queue_call *c = state->input;
    if (filter_parse(key, arg, &c->filter))
        return 0;
    switch (key) {
    case 'a':
        c->group = (1u << JOB_STATES) - 1;
        return 0;
    case KEY_BY:
        c->by = parse_by(arg);
        return 0;
    case KEY_SORT:
        c->by_start = strcmp(arg, "start") == 0;
        if (!c->by_start && strcmp(arg, "id") != 0)
            subcommand_reject_args("--sort is id or start, not '%.32s'", arg);
        return 0;
    case KEY_ENDED:
        c->group = JOB_STATES_ENDED;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Prints to stderr, so that scripts can parse the list. */
static void report_truncated(const struct filter *f)
{
    const char *user = f->mine ? " --mine" : f->user[0] ? " --user " : "";
    subcommand_note(
        "only the newest %u jobs that ended are listed; for older ones: divvy history%s%s",
        JOB_LIST_MAX, user, f->mine ? "" : f->user);
}

/* State accumulated over the pages of the list, which may have 100,000 jobs. */
struct output {
    const struct session *session;
    enum queue_by by;
    struct queue_table table;
    struct queue_summary sums;
    size_t count;            /* jobs so far */
    size_t commands_fetched; /* at most COMMANDS_MAX */
    bool older;
    bool active; /* only unfinished jobs are listed */
};

/* Streams a page in the format of subcommand_print_json. */
static int print_json_page(const struct output *o, const struct job_list *page)
{
    AUTO(text) struct text t = TEXT_INIT;
    for (size_t i = 0; i < page->count; i++) {
        auto_free char *job = json_dumps(page->jobs[i].json, JSON_INDENT(2));
        text_add(&t, o->count + i ? ",\n    " : "{\n  \"jobs\": [\n    ");
        for (const char *line = job ? job : "null"; *line;) {
            size_t len = strcspn(line, "\n");
            text_addn(&t, line, len);
            text_add(&t, line[len] ? "\n    " : "");
            line += len + (line[len] != '\0');
        }
    }
    return subcommand_print(&t);
}

static int print_json_end(const struct output *o)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, o->count ? "\n  ]" : "{\n  \"jobs\": []");
    text_add(&t, o->older ? ",\n  \"older\": true\n}\n" : "\n}\n");
    return subcommand_print(&t);
}

/* The list omits commands. Fetch them one by one for the first screenful of the user's own jobs. */
static void add_row(struct output *o, struct client *c, struct job_view *v)
{
    struct job_view own = { .id = 0 };
    bool ask = o->session->screen.tty && o->commands_fetched < COMMANDS_MAX && v->uid == getuid();
    if (ask && client_job(c, v->id, &own, NULL) == 0) {
        v->argv = own.argv;
        o->commands_fetched++;
    }
    queue_table_add(&o->table, v, clock_now().wall_us);
    v->argv = NULL; /* borrowed from `own` */
    job_view_done(&own);
}

static int add_page(struct output *o, struct client *c, const struct job_list *page)
{
    int status = STATUS_OK;
    if (o->session->json && !o->by)
        status = print_json_page(o, page);
    for (size_t i = 0; i < page->count; i++) {
        if (o->by)
            queue_summary_add(&o->sums, &page->jobs[i]);
        else if (!o->session->json)
            add_row(o, c, &page->jobs[i]);
    }
    o->count += page->count;
    o->older |= page->older;
    return status;
}

#define LONG_LIST_NICE 2 /* added for each page, up to nice 19 */

static int read_pages(struct output *o, struct client *c, struct job_filter *f)
{
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    for (int more = 1; more > 0 && status == STATUS_OK;) {
        struct job_list page = { .jobs = NULL };
        more = client_jobs(c, f, &page, &e);
        if (more > 0) /* a long list yields the CPU to short commands */
            (void)!nice(LONG_LIST_NICE);
        status = more < 0 ? subcommand_fail(o->session, &e) : add_page(o, c, &page);
        job_list_done(&page);
    }
    return status;
}

static int print_end(struct output *o)
{
    const struct screen *screen = &o->session->screen;
    AUTO(text) struct text t = TEXT_INIT;
    if (o->session->json && o->by) {
        auto_json json_t *j = queue_summary_json(&o->sums);
        return subcommand_print_json(j);
    }
    if (o->session->json)
        return print_json_end(o);
    if (!o->count && screen->tty)
        text_add(&t,
                 o->active
                     ? "No running or waiting jobs. For jobs that have ended: divvy queue --ended\n"
                     : "No jobs.\n");
    else if (!o->by)
        queue_table_draw(&o->table, screen, &t);
    else if (o->count)
        queue_summary_draw(&o->sums, clock_now().wall_us, screen, &t);
    return subcommand_print(&t);
}

static int print(const struct session *s, struct client *c, struct job_filter *f, enum queue_by by,
                 bool *ret_older)
{
    struct output o = {
        .session = s, .by = by, .sums = { .by_user = by == BY_USER }, .active = !f->states
    };
    queue_table_init(&o.table, &s->screen);
    int status = read_pages(&o, c, f);
    if (status == STATUS_OK && !o.count)
        status = subcommand_check_names(s, c, f->user, f->account);
    if (status == STATUS_OK)
        status = print_end(&o);
    queue_table_done(&o.table);
    queue_summary_done(&o.sums);
    *ret_older = o.older;
    return status;
}

int subcommand_queue(struct session *s, int argc, char **argv)
{
    struct queue_call call = { .by = BY_JOB };
    struct job_filter filter;
    bool older = false;
    int status = STATUS_OK;
    struct subcommand_syntax words = { .options = options, .parser = parse, .doc = doc };
    subcommand_parse(s, &words, argc, argv, &call);
    uint32_t named = call.filter.states;
    filter_to_job_filter(&call.filter, &filter);
    filter.states = named && call.group ? named & call.group : named | call.group;
    if (named && !filter.states)
        return subcommand_usage_error(s, "--ended excludes every state given with --state");
    if (call.by_start && filter.states & JOB_STATES_ENDED)
        return subcommand_usage_error(s, "--sort start lists only jobs that have not ended");
    filter.by_start = call.by_start && !call.by;
    filter.fold = !s->json || call.by;
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    status = print(s, c, &filter, call.by, &older);
    if (older && status == STATUS_OK)
        report_truncated(&call.filter);
    return status;
}
