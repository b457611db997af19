/* squeue: running and pending jobs. */
#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cmd/slurm/command.h"
#include "cmd/slurm/job_query.h"
#include "slurm/format/columns.h"
#include "slurm/format/json.h"
#include "slurm/format/sort.h"
#include "slurm/format/job_values.h"

#define DEFAULT_FORMAT "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R"
#define STATE_FORMAT "%.18i %.2t"
#define LONG "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R"

enum { ME = 0x100, HELP, START, JSON, ONLY_STATE };

static const struct option options[] = {
    { "noheader", no_argument, NULL, 'h' },
    { "format", required_argument, NULL, 'o' },
    { "Format", required_argument, NULL, 'O' },
    { "states", required_argument, NULL, 't' },
    { "user", required_argument, NULL, 'u' },
    { "users", required_argument, NULL, 'u' },
    { "me", no_argument, NULL, ME },
    { "account", required_argument, NULL, 'A' },
    { "accounts", required_argument, NULL, 'A' },
    { "jobs", required_argument, NULL, 'j' },
    { "name", required_argument, NULL, 'n' },
    { "array", no_argument, NULL, 'r' },
    { "long", no_argument, NULL, 'l' },
    { "all", no_argument, NULL, 'a' },
    { "start", no_argument, NULL, START },
    { "partition", required_argument, NULL, 'p' },
    { "qos", required_argument, NULL, 'q' },
    { "nodelist", required_argument, NULL, 'w' },
    { "clusters", required_argument, NULL, 'M' },
    { "sort", required_argument, NULL, 'S' },
    { "reservation", required_argument, NULL, 'R' },
    { "licenses", required_argument, NULL, 'L' },
    { "iterate", required_argument, NULL, 'i' },
    { "steps", optional_argument, NULL, 's' },
    { "verbose", no_argument, NULL, 'v' },
    { "node", required_argument, NULL, 'w' },
    { "nodes", required_argument, NULL, 'w' },
    { "partitions", required_argument, NULL, 'p' },
    { "cluster", required_argument, NULL, 'M' },
    { "array-unique", no_argument, NULL, 'v' },
    { "federation", no_argument, NULL, 'v' },
    { "hide", no_argument, NULL, 'v' },
    { "local", no_argument, NULL, 'v' },
    { "noconvert", no_argument, NULL, 'v' },
    { "only-job-state", no_argument, NULL, ONLY_STATE },
    { "priority", no_argument, NULL, 'v' },
    { "sibling", no_argument, NULL, 'v' },
    { "version", no_argument, NULL, 'V' },
    { "json", no_argument, NULL, JSON },
    { "help", no_argument, NULL, HELP },
    { 0 },
};

static const char help[] =
    "Usage: squeue [OPTIONS]\n"
    "Lists Divvy's running and pending jobs in the format of Slurm's squeue.\n"
    "  -u, --user NAMES    -A, --account NAMES   --me\n"
    "  -j, --jobs IDS      -n, --name NAMES      -t, --states STATES\n"
    "  -o, --format FORMAT -O, --Format FIELDS   -h, --noheader  -l, --long  -r, --array\n"
    "  -S, --sort LETTERS  -i, --iterate SECONDS --json\n"
    "See also divvy queue, and divvy queue --json for programs.\n";

struct call {
    const char *format, *fields, *users, *accounts, *names, *jobs, *qos, *order;
    uint64_t every_s; /* 0: once */
    uint32_t states;  /* 0: all unfinished states */
    bool me, here, headless, each, json, dated;
    int64_t now_wall_us;
};

static int take_interval(struct call *c)
{
    struct err e = ERR_INIT;
    c->dated = true;
    if (text_parse_u64(optarg, 1, 86400, "--iterate", &c->every_s, &e) < 0)
        return command_fail("%s", e.text);
    return 0;
}

/* Returns false if the option does not concern the form of the output. */
static bool take_output_option(struct call *c, int key)
{
    switch (key) {
    case 'h':
        c->headless = true;
        return true;
    case 'o':
        c->format = optarg;
        c->fields = NULL;
        return true;
    case 'O':
        c->fields = optarg;
        return true;
    case 'l':
        c->format = LONG;
        c->dated = true;
        return true;
    case 'r':
        c->each = true;
        return true;
    case JSON:
        c->json = true;
        return true;
    case ONLY_STATE:
        c->format = c->format ? c->format : STATE_FORMAT;
        return true;
    case 'S':
        c->order = optarg;
        return true;
    default:
        return false;
    }
}

static int take(struct call *c, int key, int index)
{
    struct err e = ERR_INIT;
    if (take_output_option(c, key))
        return 0;
    switch (key) {
    case START:
        c->format = "%.18i %.9P %.8j %.8u %.2t %.19S %.6D %20N %r";
        c->states = 1u << JOB_PENDING;
        return 0;
    case 't':
        return slurm_states_parse(optarg, &c->states, &e) < 0 ? command_fail("%s", e.text) : 0;
    case 'u':
        c->users = optarg;
        return 0;
    case ME:
        c->me = true;
        return 0;
    case 'A':
        c->accounts = optarg;
        return 0;
    case 'j':
        c->jobs = optarg;
        return 0;
    case 'n':
        c->names = optarg;
        return 0;
    case 'q':
        c->qos = optarg;
        return 0;
    case 'a':
    case 'v':
        return 0; /* no effect */
    case 'i':
        return take_interval(c);
    case '?':
        return command_usage();
    case 'w':
        if (command_nodelist_has_host(optarg)) {
            c->here = true;
            return 0;
        }
        __attribute__((fallthrough));
    default:
        command_warn_ignored(options, index, key);
        return 0;
    }
}

/* An unknown user is reported but not fatal: the list is simply empty. */
static void report_unknown_users(const char *users)
{
    for (const char *p = users ? users : ""; *p;) {
        size_t len = strcspn(p, ",");
        auto_free char *name = text_fmt("%.*s", (int)len, p);
        if (len && name[strspn(name, "0123456789")] && !getpwnam(name))
            (void)command_fail("Invalid user: %.64s", name);
        p += len + (p[len] == ',');
    }
}

/* As in Slurm, finished jobs stay visible for a few minutes. */
static int64_t listed_from_wall_us(const struct call *c)
{
    return c->now_wall_us - SLURM_MIN_JOB_AGE_S * CLOCK_SECOND;
}

static bool is_wanted(const struct job_view *v, const void *arg)
{
    const struct call *c = arg;
    bool ended = job_state_ended(v->state);
    if (ended && v->end_wall_us < listed_from_wall_us(c))
        return false;
    if (c->states ? !(c->states & slurm_state_bit(v, v->state)) : ended)
        return false;
    return (!c->me || v->uid == getuid()) && (!c->here || v->start_wall_us) &&
           jobs_list_has(c->accounts, v->account) && jobs_list_has(c->names, v->name) &&
           jobs_match_qos(c->qos, v) && jobs_match_user(c->users, v);
}

static int find(struct client *client, const struct call *c, struct job_query *ret)
{
    struct err e = ERR_INIT;
    struct job_filter f = { .has_uid = c->me, .uid = getuid(), .fold = !c->each };
    if (c->jobs) {
        int r = jobs_add_by_id(client, c->jobs, !c->each, ret, &e);
        /* As in Slurm, an unknown ID is an error only if it is the only one. */
        if (r == -ENOENT && !strchr(c->jobs, ',')) {
            (void)fputs("slurm_load_jobs error: Invalid job id specified\n", stderr);
            return EXIT_FAILURE;
        }
        return r < 0 && r != -ENOENT ? command_fail("%s", e.text) : 0;
    }
    jobs_filter_by_user(c->users, &f);
    int r = jobs_add_by_filter(client, &f, ret, &e);
    f.states = c->states & JOB_STATES_ENDED;
    for (bool more = r == 0 && f.states; more; more = r > 0)
        r = jobs_add_page(client, &f, listed_from_wall_us(c), ret, &e);
    return r < 0 ? command_fail("%s", e.text) : 0;
}

/* Without --sort, pending jobs come first. */
static void add_rows(const struct slurm_format *form, const struct job_query *l,
                     const struct call *c, struct text *t)
{
    for (int waiting = 1; waiting >= 0; waiting--)
        for (size_t i = 0; i < l->count; i++) {
            struct slurm_job row = jobs_row(&l->list[i], c->now_wall_us);
            if (c->order ? waiting : (row.v->state == JOB_PENDING) == waiting)
                slurm_format_row(form, &row, t);
        }
}

static int show(struct client *client, struct call *c, const struct slurm_format *form)
{
    AUTO(text) struct text t = TEXT_INIT;
    AUTO(jobs) struct job_query jobs = {};
    bool files = slurm_format_has(form, "StdOut") || slurm_format_has(form, "StdErr");
    jobs.details = c->json || slurm_format_wants_details(form);
    c->each |= files; /* each array task has its own files */
    c->now_wall_us = clock_now().wall_us;
    if (find(client, c, &jobs))
        return EXIT_FAILURE;
    jobs_keep(&jobs, is_wanted, c);
    if (!c->each)
        jobs_merge_pending_tasks(&jobs);
    if (c->order)
        slurm_sort_jobs(jobs.list, jobs.count, c->order, c->now_wall_us);
    if (c->json)
        return jobs_print_json(&jobs, c->now_wall_us, slurm_json_envelope(SLURM_JSON_JOBS),
                               slurm_json_job);
    if (c->dated && !c->headless)
        slurm_add_date(&t, c->now_wall_us);
    if (!c->headless)
        slurm_format_header(form, &t);
    add_rows(form, &jobs, c, &t);
    return command_print(&t);
}

/* With --iterate, repeats until killed or until standard output is closed. */
static int repeat(struct client *client, struct call *c, const struct slurm_format *form)
{
    int status = show(client, c, form);
    while (c->every_s && !status && puts("") != EOF) {
        (void)sleep((unsigned)c->every_s); /* a signal may end it early */
        status = show(client, c, form);
    }
    return status;
}

int command_squeue(int argc, char **argv)
{
    struct call call = { .format = getenv("SQUEUE_FORMAT"), .order = getenv("SQUEUE_SORT") };
    AUTO(slurm_format) struct slurm_format form = {};
    AUTO(text) struct text unknown = TEXT_INIT;
    int index = -1;
    for (int key; (key = getopt_long(argc, argv, "ho:O:t:u:A:j:n:rlap:q:w:M:S:R:L:i:s::vVP",
                                     options, &index)) != -1;
         index = -1) {
        if (key == 'V')
            return command_version();
        if (key == HELP)
            return fputs(help, stdout) < 0;
        if (take(&call, key, index))
            return EXIT_FAILURE;
    }
    if (optind < argc)
        return command_fail("Unrecognized option: %.64s", argv[optind]);
    if (call.fields)
        slurm_format_parse_names(call.fields, ':', slurm_squeue_fields, &form, &unknown);
    else
        slurm_format_parse_letters(call.format ? call.format : DEFAULT_FORMAT, slurm_squeue_fields,
                                   &form, &unknown);
    if (unknown.len)
        (void)command_fail("Invalid job format specification: %s",
                           unknown.buf); /* the valid fields are still printed */
    report_unknown_users(call.users);
    AUTO_PTR(client_close) struct client *client = command_connect();
    return client ? repeat(client, &call, &form) : EXIT_FAILURE;
}
