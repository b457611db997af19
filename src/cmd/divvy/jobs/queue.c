/* `divvy queue`: lists jobs, or their totals by account or user. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/command/job_filter.h"
#include "client/command/user_account_typos.h"
#include "client/command/own_jobs.h"
#include "client/render/queue_view.h"
#include "client/render/queue_summary.h"
#include "client/rpc/job_pages.h"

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
    "waiting, held, requeued or moving (pending in JSON), preparing, starting, running, paused, "
    "ending; completed, failed, cancelled, timeout, oom, preempted, lost.";

static int select_states(const struct option_row *row, const char *, struct err *)
{
    *(uint32_t *)row->target = (uint32_t)row->variant;
    return 0;
}

static void parse_options(struct session *s, int argc, char **argv, struct queue_call *c)
{
    const char *by = NULL, *sort = NULL;
    const struct option_row rows[] = {
        { .help = "Job selection (default: all that have not ended):" },
        FILTER_OPTIONS(&c->filter, 'm'),
        { FILTER_STATES(&c->filter) },
        { "all", 'a', NULL, "also jobs that have ended", OPTION_CALL(select_states, &c->group),
          .variant = (1 << JOB_STATES) - 1 },
        { "ended", 0, NULL, "only jobs that have ended", OPTION_CALL(select_states, &c->group),
          .variant = JOB_STATES_ENDED },
        { "by", 0, "account|user", "totals, one line for each account or user", OPTION_CHOICE(&by),
          .group = 2 },
        { "sort", 0, "id|start",
          "with start, list waiting jobs in the order in which they are expected to start (the "
          "default on a terminal)",
          OPTION_CHOICE(&sort) },
        { 0 },
    };
    struct option_syntax syntax = { rows, .doc = doc };
    option_rows_parse(s, &syntax, argc, argv);
    filter_check(&c->filter);
    c->by = !by ? BY_JOB : text_same(by, "user") ? BY_USER : BY_ACCOUNT;
    bool lists_ended = (c->filter.states | c->group) & JOB_STATES_ENDED;
    bool for_person = s->screen.tty && !s->json;
    c->by_start = sort ? text_same(sort, "start") : for_person && !lists_ended;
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
    uint32_t states;         /* as the user named them; see filter_matches_state */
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
    struct job_view own = {};
    bool ask = o->session->screen.tty && !o->session->cluster &&
               o->commands_fetched < COMMANDS_MAX && v->uid == getuid();
    if (ask && client_job(c, v->id, &own, NULL) == 0) {
        v->argv = own.argv;
        o->commands_fetched++;
    }
    queue_table_add(&o->table, v, clock_now().wall_us);
    v->argv = NULL; /* borrowed from `own` */
    job_view_done(&own);
}

static int by_id(const void *a, const void *b)
{
    const struct job_view *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* A list by start has the running jobs together, in the order of their ends. */
static void sort_running_by_id(struct job_list *page)
{
    size_t first = 0;
    while (first < page->count && page->jobs[first].state == JOB_PENDING)
        first++;
    size_t end = first;
    while (end < page->count && page->jobs[end].state != JOB_PENDING)
        end++;
    if (end > first)
        qsort(page->jobs + first, end - first, sizeof *page->jobs, by_id);
}

static void keep_matches(struct job_list *page, uint32_t states)
{
    size_t kept = 0;
    for (size_t i = 0; i < page->count; i++)
        if (filter_matches_state(states, &page->jobs[i]))
            page->jobs[kept++] = page->jobs[i];
        else
            job_view_done(&page->jobs[i]);
    page->count = kept;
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

/* A long list yields the CPU to short commands, a step per page. At nice 19 it would starve. */
#define NICE_STEP 2
#define NICE_STEPS_MAX 5

static int read_pages(struct output *o, struct client *c, struct job_filter *f)
{
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    for (int more = 1, steps = 0; more > 0 && status == STATUS_OK;) {
        struct job_list page = {};
        more = client_newest_jobs(c, f, &page, &e);
        keep_matches(&page, o->states);
        if (f->by_start && o->session->screen.tty && !o->session->json)
            sort_running_by_id(&page);
        if (more > 0 && steps++ < NICE_STEPS_MAX)
            (void)!nice(NICE_STEP);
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
    o.states = f->states;
    f->states = filter_states_to_list(f->states);
    queue_table_init(&o.table, &s->screen);
    o.table.is_personal = own_jobs_have_own_queue(s);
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
    parse_options(s, argc, argv, &call);
    uint32_t named = call.filter.states;
    filter_to_job_filter(&call.filter, &filter);
    (void)name_filter_accept_uid(&filter); /* an empty list needs no explanation */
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
