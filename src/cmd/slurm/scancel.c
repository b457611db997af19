/* scancel: cancels or signals jobs. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cmd/slurm/command.h"
#include "cmd/slurm/job_query.h"
#include "core/job/job_array.h"
#include "core/job/state_words.h"
#include "slurm/format/job_values.h"

enum { ME = 0x100, HELP };

static const struct option options[] = {
    { "signal", required_argument, NULL, 's' },
    { "batch", no_argument, NULL, 'b' },
    { "full", no_argument, NULL, 'f' },
    { "user", required_argument, NULL, 'u' },
    { "me", no_argument, NULL, ME },
    { "account", required_argument, NULL, 'A' },
    { "name", required_argument, NULL, 'n' },
    { "jobname", required_argument, NULL, 'n' },
    { "state", required_argument, NULL, 't' },
    { "verbose", no_argument, NULL, 'v' },
    { "quiet", no_argument, NULL, 'Q' },
    { "interactive", no_argument, NULL, 'i' },
    { "partition", required_argument, NULL, 'p' },
    { "qos", required_argument, NULL, 'q' },
    { "nodelist", required_argument, NULL, 'w' },
    { "reservation", required_argument, NULL, 'R' },
    { "clusters", required_argument, NULL, 'M' },
    { "wckey", required_argument, NULL, 'W' },
    { "hurry", no_argument, NULL, 'H' },
    { "cron", no_argument, NULL, 'c' },
    { "cluster", required_argument, NULL, 'M' },
    { "ctld", no_argument, NULL, 'c' },
    { "sibling", required_argument, NULL, 'M' },
    { "version", no_argument, NULL, 'V' },
    { "help", no_argument, NULL, HELP },
    { 0 },
};

static const char help[] =
    "Usage: scancel [OPTIONS] [ID...]\n"
    "Cancels Divvy jobs. An ID is 41, or 41_7 or 41_[3-9] for array tasks.\n"
    "  --me  -u NAME  -A ACCOUNT  -q QOS  -n NAME  -t STATES   select jobs\n"
    "  -s SIGNAL   only send this signal to the programs of running jobs;\n"
    "              with -b to the shell that runs the script, with -f to all\n"
    "  -v    report each job on standard error\n";

struct call {
    const char *user, *account, *name, *qos;
    uint32_t states;
    bool me, here, chosen, verbose, quiet;
    bool signals, batch, full;
    struct job_signal signal; /* valid if `signals` is set */
    json_t *ends;             /* jobs collected for POST /v1/cancel; NULL: none */
};

#define CANCEL_BATCH_MAX                                                                           \
    500u /* per transaction, so that none of them starts on GPUs that another frees */

/* Rejects an unsupported filter: ignoring it would cancel jobs that it should exclude. */
static int refuse(int key, int index)
{
    return command_fail("jobs cannot be selected by %s%s; use --name, --account or --state",
                        index >= 0 ? "--" : "-",
                        index >= 0 ? options[index].name : (char[]){ (char)key, '\0' });
}

static int take(struct call *c, int key, int index)
{
    struct err e = ERR_INIT;
    bool named = key < ME && strchr("uAntqpw", key);
    c->chosen |= named || key == ME;
    if (named && !optarg[0]) /* an unset shell variable would select every job */
        return command_fail("-%c has an empty value; nothing was cancelled", key);
    switch (key) {
    case 's':
        c->signals = true;
        return strchr(optarg, ':') || job_signal_parse(optarg, &c->signal, &e) < 0
                   ? command_fail("Unknown job signal: %.32s", optarg)
                   : 0;
    case 'b':
        c->batch = true;
        return 0;
    case 'f':
        c->full = true;
        return 0;
    case 'u':
        c->user = optarg;
        return 0;
    case ME:
        c->me = true;
        return 0;
    case 'A':
        c->account = optarg;
        return 0;
    case 'n':
        c->name = optarg;
        return 0;
    case 't':
        return slurm_states_parse(optarg, &c->states, &e) < 0 ? command_fail("%s", e.text) : 0;
    case 'v':
        c->verbose = true;
        return 0;
    case 'Q':
        c->quiet = true;
        return 0;
    case 'i':
        return command_fail("-i (interactive) is not supported; leave it out");
    case 'q':
        c->qos = optarg;
        return 0;
    case 'w':
        c->here = command_nodelist_has_host(optarg);
        return c->here ? 0 : refuse(key, index);
    case 'p':
        return text_same(optarg, SLURM_PARTITION) ? 0 : refuse(key, index);
    case 'R':
    case 'W':
        return refuse(key, index);
    case '?':
        return command_usage();
    default:
        return 0; /* options about the protocol or the cluster */
    }
}

/* SIGKILL for a whole job cancels it. */
static bool is_cancel(const struct call *c, const char *step)
{
    return !step && (!c->signals || c->signal.signal == SIGKILL);
}

/* `step` is the "0" of 41.0, or NULL for the job. It takes precedence over -b and -f. */
static int send_signal(struct client *client, const struct call *c, uint64_t id,
                       const char *indices, const char *step, struct err *e)
{
    auto_free char *note = NULL;
    uint64_t number = 0;
    struct job_signal s = { .signal = c->signals ? c->signal.signal : SIGTERM,
                            .to = c->full    ? SIGNAL_TARGET_ALL
                                  : c->batch ? SIGNAL_TARGET_SHELL
                                             : SIGNAL_TARGET_PROGRAMS,
                            .step = JOB_SIGNAL_NO_STEP };
    if (step && strcmp(step, "batch") == 0)
        s.to = SIGNAL_TARGET_SHELL;
    else if (step && text_parse_u64(step, 0, INT32_MAX, "step", &number, e) < 0)
        return e->code;
    else if (step)
        s.step = (int64_t)number;
    return client_signal(client, id, &s, indices, &note, e);
}

/* A job that has ended or is unknown is not an error. */
static int report_result(const struct call *c, uint64_t id, int code, const char *why)
{
    if (code == 0 || code == -ENOENT || code == -EALREADY)
        return EXIT_SUCCESS;
    return c->quiet ? EXIT_FAILURE
                    : command_fail("Kill job error on job id %" PRIu64 ": %s", id, why);
}

/* Then a job that starts after it was found must keep running. */
static bool selects_only_pending(const struct call *c)
{
    const uint32_t pending = 1u << JOB_PENDING | 1u << JOB_PREPARING | 1u << JOB_STARTING;
    return c->states == pending;
}

/* Cancels the collected jobs. */
static int flush_cancels(struct client *client, struct call *c)
{
    struct err e = ERR_INIT;
    auto_json json_t *body = json_object();
    auto_json json_t *answer = NULL;
    int status = EXIT_SUCCESS;
    if (!c->ends)
        return EXIT_SUCCESS;
    json_put(body, "jobs", take_ptr(c->ends));
    if (c->chosen)
        json_put_bool(body, "by_filter", true);
    if (selects_only_pending(c))
        json_put_bool(body, "waiting_only", true);
    if (getenv("DIVVY_JOB_ID")) /* scancel may be in one of these jobs, and must see the result */
        (void)signal(SIGTERM, SIG_IGN); /* cannot fail */
    if (client_post(client, "/v1/cancel", body, &answer, &e) < 0)
        return command_fail("%s", e.text);
    const json_t *failed = json_object_get(answer, "failed");
    for (size_t i = 0; i < json_array_size(failed); i++) {
        const json_t *one = json_array_get(failed, i);
        const char *why = json_string_value(json_object_get(one, "message"));
        int code = (int)json_integer_value(json_object_get(one, "code"));
        if (code == -EBUSY && selects_only_pending(c))
            continue;
        status |= report_result(c, (uint64_t)json_integer_value(json_object_get(one, "id")), code,
                                why ? why : "");
    }
    return status;
}

static int queue_cancel(struct client *client, struct call *c, uint64_t id, const char *indices)
{
    json_t *one = json_object();
    json_put_u64(one, "id", id);
    if (indices)
        json_put_text(one, "indices", indices);
    if (!c->ends)
        c->ends = json_array();
    json_add(c->ends, one);
    return json_array_size(c->ends) < CANCEL_BATCH_MAX ? EXIT_SUCCESS : flush_cancels(client, c);
}

static int cancel(struct client *client, struct call *c, uint64_t id, const char *indices,
                  const char *step)
{
    struct err e = ERR_INIT;
    if (c->verbose && !is_cancel(c, step))
        command_note("Signal %d to job %" PRIu64 "%s%s", c->signals ? c->signal.signal : SIGTERM,
                     id, step ? "." : "", step ? step : "");
    else if (c->verbose && indices)
        command_note("Terminating job %" PRIu64 "_%s", id, indices);
    else if (c->verbose)
        command_note("Terminating job %" PRIu64, id);
    return is_cancel(c, step)
               ? queue_cancel(client, c, id, indices)
               : report_result(c, id, send_signal(client, c, id, indices, step, &e), e.text);
}

static int cancel_named(struct client *client, struct call *c, char **words)
{
    int status = EXIT_SUCCESS;
    for (; *words; words++) {
        for (char *p = *words, *end; *p; p = end) {
            struct err e = ERR_INIT;
            auto_free char *indices = NULL;
            uint64_t id = 0;
            end = jobs_id_end(p);
            if (jobs_parse_id(p, (size_t)(end - p), &id, &indices, &e) < 0)
                return command_fail("%s", e.text);
            auto_free char *word = text_fmt("%.*s", (int)(end - p), p);
            const char *dot = strchr(word, '.');
            status |= cancel(client, c, id, indices, dot ? dot + 1 : NULL);
            end += *end == ',';
        }
    }
    return status;
}

/* RUNNING selects a job between two runs too, as in `divvy cancel`. */
static bool has_state(const struct call *c, const struct job_view *v)
{
    uint32_t bits = slurm_state_bit(v, v->state);
    if (job_is_between_runs(&v->facts))
        bits |= slurm_state_bit(v, JOB_RUNNING);
    return !c->states || c->states & bits;
}

static bool is_chosen(const struct job_view *v, const void *arg)
{
    const struct call *c = arg;
    return has_state(c, v) && (!c->me || v->uid == getuid()) && (!c->here || v->start_wall_us) &&
           jobs_match_user(c->user, v) && jobs_list_has(c->account, v->account) &&
           jobs_list_has(c->name, v->name) && jobs_match_qos(c->qos, v);
}

/* Fetches the jobs with the given IDs, or all jobs if there are none. */
static int find(struct client *client, const struct call *c, char **words, struct job_query *ret,
                struct err *e)
{
    struct job_filter f = { .has_uid = c->me || (!c->user && getuid() != 0),
                            .uid = getuid(),
                            .fold = true };
    jobs_filter_by_user(c->user, &f); /* an operator may select another user's jobs */
    int r = *words ? 0 : jobs_add_by_filter(client, &f, ret, e);
    for (; *words && (r == 0 || r == -ENOENT); words++)
        r = jobs_add_by_id(client, *words, true, ret, e);
    return r == -ENOENT ? 0 : r;
}

/* The ID of an array names none of its tasks. A list such as "41,42_7" names its members. */
static bool is_named(char **words, const struct job_view *v)
{
    for (; *words; words++)
        for (const char *p = *words, *end; *p; p = end + (*end == ',')) {
            auto_free char *indices = NULL;
            AUTO(job_array) struct job_array tasks = {};
            uint64_t id = 0;
            end = jobs_id_end(p);
            if (jobs_parse_id(p, (size_t)(end - p), &id, &indices, NULL) < 0)
                return false;
            if (!indices && id == v->id && id != v->array_id)
                return true;
            bool names_tasks =
                indices && id == v->array_id && job_array_parse(indices, &tasks, NULL) == 0;
            if (names_tasks && job_array_position(&tasks, v->array_index) >= 0)
                return true;
        }
    return false;
}

static int cancel_view(struct client *client, struct call *c, const struct job_view *v)
{
    if (!v->array_id || v->indices)
        return cancel(client, c, v->array_id ? v->array_id : v->id, v->indices, NULL);
    auto_free char *index = text_fmt("%u", v->array_index);
    return cancel(client, c, v->array_id, index, NULL);
}

/* PENDING reaches a job between two runs only if an ID names it, and divvyd must know that. */
static int cancel_between_runs(struct client *client, struct call *c, const struct job_query *jobs,
                               char **words)
{
    int status = flush_cancels(client, c);
    size_t left = 0;
    c->chosen = false;
    for (size_t i = 0; i < jobs->count; i++) {
        const struct job_view *v = &jobs->list[i];
        if (job_is_between_runs(&v->facts) && is_named(words, v))
            status |= cancel_view(client, c, v);
        else
            left += job_is_between_runs(&v->facts);
    }
    if (left && !c->quiet)
        command_note("-t PENDING leaves out jobs that have run and will run again (%zu); name "
                     "them, or use -t RUNNING",
                     left);
    return status;
}

/* Cancels pending jobs first, so that they do not start on the GPUs of the others. */
static int cancel_chosen(struct client *client, struct call *c, char **words)
{
    AUTO(jobs) struct job_query jobs = {};
    struct err e = ERR_INIT;
    int status = EXIT_SUCCESS;
    if (find(client, c, words, &jobs, &e) < 0)
        return command_fail("%s", e.text);
    jobs_keep(&jobs, is_chosen, c);
    for (int waiting = 1; waiting >= 0; waiting--)
        for (size_t i = 0; i < jobs.count; i++) {
            const struct job_view *v = &jobs.list[i];
            bool takes_signal =
                v->state == JOB_RUNNING || (v->paused && c->signal.signal == SIGCONT);
            bool meant = is_cancel(c, NULL) ? !job_state_ended(v->state) : takes_signal;
            bool spared = job_is_replica(&v->facts) && !*words; /* as in `divvy cancel` */
            spared |= selects_only_pending(c) && job_is_between_runs(&v->facts);
            if ((v->state == JOB_PENDING) != waiting || !meant || spared)
                continue;
            status |= cancel_view(client, c, v);
        }
    if (is_cancel(c, NULL) && selects_only_pending(c))
        status |= cancel_between_runs(client, c, &jobs, words);
    return status;
}

int command_scancel(int argc, char **argv)
{
    struct call call = {};
    int index = -1;
    for (int key;
         (key = getopt_long(argc, argv, "s:bfu:A:n:t:vQip:q:w:R:M:W:HcV", options, &index)) != -1;
         index = -1) {
        if (key == 'V')
            return command_version();
        if (key == HELP)
            return fputs(help, stdout) < 0;
        if (take(&call, key, index))
            return EXIT_FAILURE;
    }
    if (optind == argc && !call.chosen)
        return command_fail("No job identification provided");
    AUTO_PTR(client_close) struct client *client = command_connect();
    if (!client)
        return EXIT_FAILURE;
    int status = call.chosen ? cancel_chosen(client, &call, argv + optind)
                             : cancel_named(client, &call, argv + optind);
    return status | flush_cancels(client, &call);
}
