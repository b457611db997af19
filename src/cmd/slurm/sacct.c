/* sacct: job accounting records. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cmd/slurm/command.h"
#include "cmd/slurm/job_query.h"
#include "slurm/format/columns.h"
#include "slurm/format/json.h"
#include "slurm/format/job_values.h"

#define DEFAULT_FORMAT "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode"
#define LONG                                                                                       \
    "JobID,JobIDRaw,JobName,Partition,MaxRSS,AllocCPUS,Elapsed,State,ExitCode,ReqMem,ReqTRES,"     \
    "AllocTRES"

enum { NAME = 0x100, DELIMITER, JSON };

static const struct option options[] = {
    { "allocations", no_argument, NULL, 'X' },
    { "noheader", no_argument, NULL, 'n' },
    { "parsable", no_argument, NULL, 'p' },
    { "parsable2", no_argument, NULL, 'P' },
    { "delimiter", required_argument, NULL, DELIMITER },
    { "format", required_argument, NULL, 'o' },
    { "helpformat", no_argument, NULL, 'e' },
    { "json", no_argument, NULL, JSON },
    { "jobs", required_argument, NULL, 'j' },
    { "name", required_argument, NULL, NAME },
    { "user", required_argument, NULL, 'u' },
    { "uid", required_argument, NULL, 'u' },
    { "accounts", required_argument, NULL, 'A' },
    { "allusers", no_argument, NULL, 'a' },
    { "starttime", required_argument, NULL, 'S' },
    { "endtime", required_argument, NULL, 'E' },
    { "state", required_argument, NULL, 's' },
    { "long", no_argument, NULL, 'l' },
    { "brief", no_argument, NULL, 'b' },
    { "clusters", required_argument, NULL, 'M' },
    { "allclusters", no_argument, NULL, 'L' },
    { "duplicates", no_argument, NULL, 'D' },
    { "truncate", no_argument, NULL, 'T' },
    { "array", no_argument, NULL, 'c' },
    { "units", required_argument, NULL, 'U' },
    { "noconvert", no_argument, NULL, 'c' },
    { "partition", required_argument, NULL, 'r' },
    { "qos", required_argument, NULL, 'q' },
    { "nodelist", required_argument, NULL, 'N' },
    { "verbose", no_argument, NULL, 'v' },
    { "batch-script", no_argument, NULL, 'B' },
    { "completion", no_argument, NULL, 'c' },
    { "constraints", required_argument, NULL, 'C' },
    { "federation", no_argument, NULL, 'c' },
    { "help-fields", no_argument, NULL, 'e' },
    { "fields", required_argument, NULL, 'o' },
    { "flags", required_argument, NULL, 'F' },
    { "gid", required_argument, NULL, 'g' },
    { "group", required_argument, NULL, 'g' },
    { "local", no_argument, NULL, 'c' },
    { "nnodes", required_argument, NULL, 'i' },
    { "ncpus", required_argument, NULL, 'I' },
    { "timelimit-min", required_argument, NULL, 'k' },
    { "timelimit-max", required_argument, NULL, 'K' },
    { "cluster", required_argument, NULL, 'M' },
    { "reason", required_argument, NULL, 'R' },
    { "use-local-uid", no_argument, NULL, 'c' },
    { "wckeys", required_argument, NULL, 'W' },
    { "whole-hetjob", optional_argument, NULL, 'c' },
    { "associations", required_argument, NULL, 'x' },
    { "version", no_argument, NULL, 'V' },
    { "help", no_argument, NULL, 'h' },
    { 0 },
};

static const char help[] =
    "Usage: sacct [OPTIONS]\n"
    "Lists Divvy's jobs, including finished ones, in the format of Slurm's sacct.\n"
    "  -j, --jobs IDS      --name NAMES  -u, --user NAMES  -A, --accounts NAMES  -a, --allusers\n"
    "  -S, --starttime T   -E, --endtime T      -s, --state STATES\n"
    "  -o, --format FIELDS -e, --helpformat     -n -P -p --delimiter=TEXT -X -B --json\n"
    "See also divvy history, and divvy history --json for programs.\n";

struct call {
    const char *fields, *jobs, *names, *users, *accounts, *delimiter, *from, *to, *qos;
    uint32_t states;
    bool here, headless, alone, everybody, parsable, ends, json, scripts;
    int64_t now_wall_us, from_wall_us, to_wall_us;
};

static bool *flag_of(struct call *c, int key)
{
    switch (key) {
    case 'X':
        return &c->alone;
    case 'n':
        return &c->headless;
    case 'a':
        return &c->everybody;
    case 'B':
        return &c->scripts;
    case JSON:
        return &c->json;
    default:
        return NULL;
    }
}

static const char **words_of(struct call *c, int key)
{
    switch (key) {
    case DELIMITER:
        return &c->delimiter;
    case 'o':
        return &c->fields;
    case NAME:
        return &c->names;
    case 'u':
        return &c->users;
    case 'A':
        return &c->accounts;
    case 'q':
        return &c->qos;
    case 'S':
        return &c->from;
    case 'E':
        return &c->to;
    default:
        return NULL;
    }
}

static int take(struct call *c, int key, int index)
{
    struct err e = ERR_INIT;
    bool *flag = flag_of(c, key);
    const char **words = words_of(c, key);
    if (flag)
        *flag = true;
    else if (words)
        *words = optarg;
    else if (key == 'p' || key == 'P')
        c->parsable = true, c->ends = key == 'p';
    else if (key == 'l')
        c->fields = LONG;
    else if (key == 'b')
        c->fields = "JobID,State,ExitCode";
    else if (key == 's')
        return slurm_states_parse(optarg, &c->states, &e) < 0 ? command_fail("%s", e.text) : 0;
    else if (key == '?')
        return command_usage();
    else if (key == 'N' && command_nodelist_has_host(optarg))
        c->here = true;
    else if (strchr("CDFgiIkKrRNWx", key)) /* these choose rows; the others have no effect */
        command_warn_ignored(options, index, key);
    return 0;
}

/* Sets the time range. It starts at midnight by default, and is unlimited with -j. */
static int resolve_time_range(struct call *c)
{
    struct err e = ERR_INIT;
    int r = 0;
    c->to_wall_us = INT64_MAX;
    if (c->from || !c->jobs)
        r = slurm_timestamp_parse(c->from ? c->from : "today", c->now_wall_us, &c->from_wall_us,
                                  &e);
    if (r == 0 && c->to && strcmp(c->to, "now") != 0)
        r = slurm_timestamp_parse(c->to, c->now_wall_us, &c->to_wall_us, &e);
    return r < 0 ? command_fail("%s", e.text) : 0;
}

/* A job is in the time range if it was submitted before its end and was not over at its start. */
static bool is_wanted(const struct job_view *v, const void *arg)
{
    const struct call *c = arg;
    bool own = c->everybody || c->users || c->jobs || v->uid == getuid() || getuid() == 0;
    return own && (!c->here || v->start_wall_us) && v->submit_wall_us < c->to_wall_us &&
           (!v->end_wall_us || v->end_wall_us >= c->from_wall_us) &&
           (!c->states || c->states & slurm_state_bit(v, slurm_sacct_state(v))) &&
           jobs_list_has(c->names, v->name) && jobs_list_has(c->accounts, v->account) &&
           jobs_match_qos(c->qos, v) && jobs_match_user(c->users, v);
}

static int list_fields(void)
{
    AUTO(text) struct text t = TEXT_INIT;
    unsigned n = 0;
    for (const struct slurm_field *f = slurm_sacct_fields; f->add; f = slurm_field_next(f))
        text_addf(&t, "%-19s%s", f->name, ++n % 4 ? " " : "\n");
    text_add(&t, n % 4 ? "\n" : "");
    return command_print(&t);
}

/* Moves the jobs up to ID `last` from the list to the rows of `t`. */
static void move_to_rows(const struct slurm_format *form, struct job_query *l, uint64_t last,
                         const struct call *c, struct text *t)
{
    size_t moved = 0;
    for (; moved < l->count && l->list[moved].id <= last; moved++) {
        struct slurm_job row = jobs_row(&l->list[moved], c->now_wall_us);
        slurm_format_row(form, &row, t);
        row.batch = true;
        if (!c->alone && row.v->start_wall_us)
            slurm_format_row(form, &row, t);
        job_view_done(&l->list[moved]);
    }
    l->count -= moved;
    if (moved)
        memmove(l->list, l->list + moved, l->count * sizeof *l->list);
}

/*
 * Fetches unfinished jobs first, so that one which ends meanwhile is in the second list. That list
 * has no limit, so all but its last page become `rows` at once, unless the output is JSON.
 */
static int find(struct client *client, const struct call *c, const struct slurm_format *form,
                struct job_query *ret, struct text *rows)
{
    struct err e = ERR_INIT;
    struct job_filter f = { .has_uid = !c->everybody && !c->users && getuid() != 0,
                            .uid = getuid() };
    jobs_filter_by_user(c->users, &f);
    int r = c->jobs ? jobs_add_by_id(client, c->jobs, false, ret, &e)
                    : jobs_add_by_filter(client, &f, ret, &e);
    f.states = JOB_STATES_ENDED;
    for (bool more = !c->jobs && r == 0; more;) {
        r = jobs_add_page(client, &f, c->from_wall_us, ret, &e);
        more = r > 0;
        jobs_keep(ret, is_wanted, c);
        if (more && !c->json)
            move_to_rows(form, ret, f.after, c, rows);
    }
    return r < 0 && r != -ENOENT ? command_fail("%s", e.text) : 0;
}

static json_t *with_steps(const struct slurm_job *row)
{
    return slurm_json_sacct_job(row, true);
}

static json_t *without_steps(const struct slurm_job *row)
{
    return slurm_json_sacct_job(row, false);
}

/* Prints the jobs' batch scripts, if the caller may see them. */
static int print_scripts(struct client *client, const struct job_query *l)
{
    AUTO(text) struct text t = TEXT_INIT;
    for (size_t i = 0; i < l->count; i++) {
        struct job_view v = {};
        AUTO(text) struct text id = TEXT_INIT;
        job_view_add_id(&id, &l->list[i]);
        if (client_job(client, l->list[i].id, &v, NULL) == 0)
            text_addf(&t,
                      "Batch Script for %s\n"
                      "----------------------------------------"
                      "----------------------------------------\n%s\n",
                      id.buf, v.script ? v.script : "NONE\n");
        job_view_done(&v);
    }
    return command_print(&t);
}

static int run(struct call *c)
{
    AUTO(slurm_format) struct slurm_format form = {};
    AUTO(text) struct text unknown = TEXT_INIT;
    AUTO(text) struct text t = TEXT_INIT;
    AUTO(jobs) struct job_query jobs = {};
    const char *fields = c->fields ? c->fields : getenv("SACCT_FORMAT");
    slurm_format_parse_names(fields ? fields : DEFAULT_FORMAT, '%', slurm_sacct_fields, &form,
                             &unknown);
    if (unknown.len)
        return command_fail("Invalid field requested: \"%s\"", unknown.buf);
    form.accounting = true;
    if (c->parsable)
        form.delimiter = c->delimiter ? c->delimiter : "|";
    form.delimiter_ends = c->ends;
    if (c->scripts && !c->jobs)
        return command_fail("--batch-script needs a job, as in: sacct -B -j 41");
    if (resolve_time_range(c))
        return EXIT_FAILURE;
    jobs.details = c->json || slurm_format_wants_details(&form);
    AUTO_PTR(client_close) struct client *client = command_connect();
    if (!c->headless)
        slurm_format_header(&form, &t);
    if (!client || find(client, c, &form, &jobs, &t))
        return EXIT_FAILURE;
    jobs_keep(&jobs, is_wanted, c);
    if (c->json)
        return jobs_print_json(&jobs, c->now_wall_us, slurm_json_envelope(SLURM_JSON_ACCOUNTS),
                               c->alone ? without_steps : with_steps);
    if (c->scripts)
        return print_scripts(client, &jobs);
    move_to_rows(&form, &jobs, UINT64_MAX, c, &t);
    return command_print(&t);
}

int command_sacct(int argc, char **argv)
{
    struct call call = { .now_wall_us = clock_now().wall_us };
    AUTO(text) struct text jobs = TEXT_INIT;
    int index = -1;
    for (int key;
         (key = getopt_long(argc, argv,
                            "XnpPo:ej:u:A:aS:E:s:lbM:LDTcr:R:N:vVhBC:F:g:i:I:k:K:q:W:x:", options,
                            &index)) != -1;
         index = -1) {
        if (key == 'V')
            return command_version();
        if (key == 'h')
            return fputs(help, stdout) < 0;
        if (key == 'e')
            return list_fields();
        if (take(&call, key, index))
            return EXIT_FAILURE;
        if (key == 'j')
            text_addf(&jobs, "%s%s", jobs.len ? "," : "", optarg);
    }
    if (optind < argc)
        return command_fail("Unrecognized option: %.64s", argv[optind]);
    call.jobs = jobs.len ? jobs.buf : NULL;
    return run(&call);
}
