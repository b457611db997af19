#include "cmd/divvy/reports/replay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/parse/text_file.h"
#include "config/gpu_model_file.h"
#include "config/layout_file.h"
#include "core/plan/simulate.h"
#include "core/plan/layout.h"
#include "core/messages/reason.h"

enum {
    KEY_GPUS = 0x1301,
    KEY_HALF_LIFE,
    KEY_STRICT,
    KEY_NO_SHARES,
    KEY_INSIDE,
    KEY_PREEMPT,
    KEY_DEFAULT_TIME,
    KEY_LAYOUT,
    KEY_WORK_LOST,
    KEY_GUESS,
    KEY_CSV,
    KEY_ACCOUNTS,
    KEY_STARTS
};

#define NODE_GPUS_MAX 1024u

struct replay_call {
    const char *trace;
    uint64_t gpus; /* 0: not given */
    struct inventory inv;
    struct counted_gpus counted_gpus;
    struct replay_variant variants[REPLAY_POLICIES_MAX];
    size_t count;
    double guess; /* 0: limits as they are */
    bool csv;
    struct replay_view_options tells;
};

static const char doc[] =
    "Runs past jobs through the queue again, under one or more policies, and compares the "
    "waits.\vTRACE is a history (divvy history --csv, or --json), another CSV, the output of "
    "sacct -P, or lines with submit time and duration in seconds, cards, and account. The cards "
    "are --node or --gpus. --policy names a divvy.yaml, of which shares, limits, classes and times "
    "count; /dev/null stands for the defaults. Options after a --policy change it, each once; "
    "without one they change the defaults.\n"
    "\n"
    "  WAIT        mean time until a job starts\n"
    "  P95         95 of 100 jobs wait at most this long\n"
    "  DONE        mean time until a job has ended\n"
    "  SLOW        this time divided by the run time (at least 10m), on average\n"
    "  WORST       the same, of the account with the largest value\n"
    "  JAIN        fairness between accounts: 1 is equal for all\n"
    "  COMP, MEM   how much of the compute units and memory jobs had\n"
    "  CUTS        how often a job had to cut slices first\n"
    "  PREEMPT     how often a job was stopped for another one\n"
    "  ON TIME     with --starts: how many jobs began when they were told\n"
    "\n"
    "  divvy history --csv --from 2026-10-01 >october.csv\n"
    "  divvy replay october.csv --node a100-80gb:8 -p now.yaml -p new.yaml\n"
    "  divvy replay october.csv --node a100-80gb:8 -p now.yaml --half-life 7d\n"
    "  divvy replay october.csv --node a100-80gb:8 -p now.yaml \\\n"
    "               -p now.yaml --layout cut.yaml";

static const struct argp_option options[] = {
    { NULL, 0, NULL, 0, "On which cards:", 1 },
    { "node", 'n', "BOARD[:N]", 0, "N cards of this board; may be given again", 1 },
    { "gpus", KEY_GPUS, "N", 0, "N whole cards of no particular kind", 1 },
    { NULL, 0, NULL, 0, "By which policy:", 2 },
    { "policy", 'p', "FILE", 0, "the scheduling part of a divvy.yaml; up to 16", 2 },
    { "half-life", KEY_HALF_LIFE, "TIME", 0, "of used shares", 2 },
    { "default-time", KEY_DEFAULT_TIME, "TIME", 0, "limit of jobs that name none", 2 },
    { "inside", KEY_INSIDE, "users|fifo|las", 0, "the order inside accounts not in the file", 2 },
    { "no-shares", KEY_NO_SHARES, NULL, 0, "first come, first served over all accounts", 2 },
    { "strict", KEY_STRICT, NULL, 0, "nobody passes the first that does not fit", 2 },
    { "s", KEY_STRICT, NULL, OPTION_HIDDEN, NULL, 2 }, /* abbreviations released before --starts */
    { "st", KEY_STRICT, NULL, OPTION_HIDDEN, NULL, 2 },
    { "preempt", KEY_PREEMPT, "service,shares", 0,
      "stop jobs that had more service (las), or whose account has the larger share", 2 },
    { "work-lost", KEY_WORK_LOST, NULL, 0, "preempted jobs start over: they have no checkpoints",
      2 },
    { "layout", KEY_LAYOUT, "FILE", 0, "these slices are cut first, and kept", 2 },
    { NULL, 0, NULL, 0, "Other:", 3 },
    { "guess-limits", KEY_GUESS, "U", 0, "limits of run time x 1 to U, evenly", 3 },
    { "accounts", KEY_ACCOUNTS, NULL, 0, "each account's figures as well", 3 },
    { "starts", KEY_STARTS, NULL, 0, "how many starts came when they were told; takes longer", 3 },
    { "csv", KEY_CSV, NULL, 0, "comma-separated", 3 },
    { 0 },
};

/* ---- words ----------------------------------------------------------------- */

static void add_variant(struct replay_call *c, const char *path)
{
    struct err e = ERR_INIT;
    if (c->count == REPLAY_POLICIES_MAX)
        subcommand_reject_args("up to %u policies are compared at a time", REPLAY_POLICIES_MAX);
    if (replay_variant_init(&c->variants[c->count], path, &e) < 0)
        subcommand_reject_args("%s", e.text);
    c->count++;
}

/* The policy that options change now, and its name with what they change. */
static struct replay_policy *changed(struct replay_call *c, int key, const char *option,
                                     const char *arg)
{
    if (!c->count)
        add_variant(c, NULL);
    struct replay_variant *v = &c->variants[c->count - 1];
    uint32_t bit = UINT32_C(1) << (key - KEY_GPUS);
    if (v->changed & bit)
        subcommand_reject_args(
            "--%s is given twice for one policy; to compare two, write --policy FILE "
            "between them (/dev/null: the defaults)",
            option);
    v->changed |= bit;
    char *name = text_fmt("%s --%s%s%s", v->name, option, arg ? " " : "", arg ? arg : "");
    free(v->name);
    v->name = name;
    return &v->policy;
}

static int64_t take_time(const char *arg, const char *what)
{
    struct err e = ERR_INIT;
    int64_t us = 0;
    if (text_parse_duration(arg, what, &us, &e) < 0)
        subcommand_reject_args("%s", e.text);
    return us;
}

static enum sched_account_policy take_inside(const char *arg)
{
    static const char *const words[] = { [ACCOUNT_POLICY_USERS] = "users",
                                         [ACCOUNT_POLICY_FIFO] = "fifo",
                                         [ACCOUNT_POLICY_LAS] = "las" };
    for (size_t i = 0; i < 3; i++)
        if (strcmp(arg, words[i]) == 0)
            return (enum sched_account_policy)i;
    subcommand_reject_args("--inside '%.32s' is none of users, fifo and las", arg);
}

static void take_preempt(struct replay_call *c, const char *arg)
{
    struct replay_policy *p = changed(c, KEY_PREEMPT, "preempt", arg);
    auto_free char *words = text_dup(arg);
    char *save = NULL;
    for (char *w = strtok_r(words, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        if (strcmp(w, "service") == 0)
            p->sched.preempt_las = true;
        else if (strcmp(w, "shares") == 0)
            p->sched.preempt_shares = true;
        else
            subcommand_reject_args("--preempt '%.32s' is neither service nor shares", w);
    }
}

static void take_number(const char *arg, uint64_t max, const char *what, uint64_t *ret)
{
    struct err e = ERR_INIT;
    if (text_parse_u64(arg, 1, max, what, ret, &e) < 0)
        subcommand_reject_args("%s", e.text);
}

static void take_guess(struct replay_call *c, const char *arg)
{
    char *end;
    c->guess = strtod(arg, &end);
    if (*end || !(c->guess >= 1 && c->guess <= 1000))
        subcommand_reject_args("--guess-limits '%.32s' is not a number from 1 to 1000", arg);
}

/* ---- cards ----------------------------------------------------------------- */

static void add_gpu(struct inventory *inv, const struct gpu_model *b)
{
    size_t alloc = inv->gpu_count; /* grown by one: there are few */
    ARRAY_ROOM(inv->gpus, alloc, inv->gpu_count + 1);
    struct inventory_gpu *c = &inv->gpus[inv->gpu_count];
    memset(c, 0, sizeof *c);
    c->pool = POOL_QUEUE;
    c->mode = MODE_AUTO;
    c->owners_known = true;
    c->idle_since_boot_us = 1;
    c->gpu.gpu_model = *b;
    c->gpu.mig_capable = b->activation != MIG_NONE;
    c->gpu.mem_total_bytes = b->mem_bytes;
    c->gpu.ordinal = c->gpu.index = c->gpu.minor = (uint32_t)inv->gpu_count;
    (void)snprintf(c->gpu.uuid, sizeof c->gpu.uuid, "GPU-%08x", c->gpu.ordinal); /* fits */
    (void)snprintf(c->gpu.bus_id, sizeof c->gpu.bus_id, "%08x:01:00.0", c->gpu.ordinal);
    inv->gpu_count++;
}

static void take_node(struct replay_call *c, const char *arg)
{
    auto_free struct gpu_model *b = mem_new(sizeof *b);
    auto_free char *key = text_dup(arg);
    char *number = strrchr(key, ':');
    uint64_t n = 1;
    struct err e = ERR_INIT;
    if (number) {
        *number++ = '\0';
        take_number(number, NODE_GPUS_MAX, "--node: the number of cards", &n);
    }
    if (gpu_model_find(key, b, &e) < 0)
        subcommand_reject_args("%s", e.text);
    if (c->inv.gpu_count + n > NODE_GPUS_MAX)
        subcommand_reject_args("up to %u cards; more are only counted: --gpus N", NODE_GPUS_MAX);
    for (uint64_t i = 0; i < n; i++)
        add_gpu(&c->inv, b);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct replay_call *c = state->input;
    switch (key) {
    case 'n':
        take_node(c, arg);
        return 0;
    case KEY_GPUS:
        take_number(arg, COUNTED_GPUS_MAX, "--gpus", &c->gpus);
        return 0;
    case 'p':
        add_variant(c, arg);
        return 0;
    case KEY_HALF_LIFE:
        changed(c, key, "half-life", arg)->sched.half_life_us = take_time(arg, "--half-life");
        return 0;
    case KEY_DEFAULT_TIME:
        changed(c, key, "default-time", arg)->default_time_us = take_time(arg, "--default-time");
        return 0;
    case KEY_INSIDE:
        changed(c, key, "inside", arg)->inside = take_inside(arg);
        return 0;
    case KEY_NO_SHARES: {
        struct replay_policy *p = changed(c, key, "no-shares", NULL);
        p->pooled = true;
        p->sched.order.share = 0;
        return 0;
    }
    case KEY_STRICT:
        changed(c, key, "strict", NULL)->sched.strict = true;
        return 0;
    case KEY_PREEMPT:
        take_preempt(c, arg);
        return 0;
    case KEY_WORK_LOST:
        changed(c, key, "work-lost", NULL)->work_lost = true;
        return 0;
    case KEY_LAYOUT:
        (void)changed(c, key, "layout", arg); /* its name */
        c->variants[c->count - 1].layout = arg;
        return 0;
    case KEY_GUESS:
        take_guess(c, arg);
        return 0;
    case KEY_ACCOUNTS:
        c->tells.accounts = true;
        return 0;
    case KEY_STARTS:
        c->tells.starts = true;
        return 0;
    case KEY_CSV:
        c->csv = true;
        return 0;
    case ARGP_KEY_ARG:
        if (c->trace)
            subcommand_reject_args("one trace at a time, not '%s' as well", arg);
        c->trace = arg;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* ---- the layout ------------------------------------------------------------ */

static int cut(struct inventory_gpu *c, struct inventory *inv, const struct layout_rule *w,
               struct err *e)
{
    AUTO(layout_change) struct layout_change ch = LAYOUT_CHANGE_INIT;
    layout_plan(c, w, &ch);
    format_reason_to_buffer(ch.why, sizeof ch.why, &ch.refusal, clock_now());
    if (ch.verdict > LAYOUT_TO_DO)
        return err_set(e, -EINVAL, "gpu%u: %s", c->gpu.ordinal, ch.why);
    (void)simulate_steps(inv, &ch.steps); /* before the first job: no cut of the queue's */
    for (size_t i = 0; i < c->gpu.slice_count; i++)
        c->slices[i].adopted = true; /* kept as it is */
    if (w->has_mode)
        c->mode = w->mode;
    return 0;
}

static int lay_out(const char *file, struct inventory *inv, struct err *e)
{
    AUTO(layout) struct layout l = LAYOUT_INIT;
    int r = layout_read(file, &l, e);
    if (r < 0)
        return r;
    auto_free const struct layout_rule **rules = mem_new((inv->gpu_count + 1) * sizeof *rules);
    r = layout_assign(&l, inv, rules, e);
    for (size_t i = 0; r >= 0 && i < inv->gpu_count; i++)
        if (rules[i])
            r = cut(&inv->gpus[i], inv, rules[i], e);
    return r;
}

/* ---- the verb -------------------------------------------------------------- */

static int read_trace(const struct replay_call *c, struct trace *t, struct err *e)
{
    auto_free char *text = NULL;
    size_t len;
    const char *path = strcmp(c->trace, "-") == 0 ? "/dev/stdin" : c->trace;
    int r = text_file_read(AT_FDCWD, path, TRACE_BYTES_MAX, &text, &len, e);
    if (r >= 0)
        r = trace_parse(c->trace, text, len, t, e);
    if (r >= 0 && c->guess > 0)
        trace_guess_limits(t, c->guess, 1);
    return r;
}

static int print(const struct session *s, const struct replay_call *c, const struct trace *t)
{
    AUTO(text) struct text out = TEXT_INIT;
    if (s->json) {
        auto_json json_t *j = replay_json(t, c->variants, c->count);
        return subcommand_print_json(j);
    }
    if (c->csv) {
        replay_csv(c->variants, c->count, c->tells, &out);
        return subcommand_print(&out);
    }
    text_addf(&out, "%zu jobs", t->count);
    if (t->left_out)
        text_addf(&out, " (%zu left out: never ran, or on no card)", t->left_out);
    const struct replay_stats *first = &c->variants[0].figures;
    if (first->never > first->over_limit)
        text_addf(&out, ", %zu of them for cards that are not there",
                  first->never - first->over_limit);
    if (first->over_limit)
        text_addf(&out, ", %zu of them can never start under the limits of %s", first->over_limit,
                  c->variants[0].name);
    text_add(&out, "\n");
    replay_draw(c->variants, c->count, &s->screen, c->tells, &out);
    return subcommand_print(&out);
}

/* The cards as this one finds them. Ended by inventory_done. */
static int gpus_for(const struct replay_call *c, const struct replay_variant *v,
                    struct inventory *ret, struct err *e)
{
    simulate_copy_inventory(&c->inv, ret);
    int r = v->layout ? lay_out(v->layout, ret, e) : 0;
    if (r < 0)
        inventory_done(ret);
    return r;
}

static int run(const struct replay_call *c, const struct trace *t, struct replay_variant *v,
               struct err *e)
{
    AUTO(replay_result) struct replay_result res = REPLAY_RESULT_INIT;
    struct inventory inv;
    int r = gpus_for(c, v, &inv, e);
    if (r < 0)
        return r;
    v->policy.tells = c->tells.starts;
    replay_run(t, &inv, &v->policy, &res);
    replay_stats_compute(t, &res, &v->figures);
    if (res.preemptions && !v->policy.work_lost) {
        struct replay_policy lost = v->policy;
        lost.work_lost = true;
        replay_result_done(&res);
        replay_run(t, &inv, &lost, &res);
        replay_stats_compute(t, &res, &v->lost);
    }
    inventory_done(&inv);
    if (!v->figures.jobs && v->figures.over_limit)
        return err_set(e, -ENOSPC, "none of the %zu jobs of %s can run under the limits of %s",
                       t->count, c->trace, v->name);
    return v->figures.jobs
               ? 0
               : err_set(e, -ENOSPC, "none of the %zu jobs of %s can run on these cards", t->count,
                         c->trace);
}

static int replay(const struct session *s, struct replay_call *c)
{
    AUTO(trace) struct trace t = TRACE_INIT;
    struct err e = ERR_INIT;
    if (read_trace(c, &t, &e) < 0)
        return subcommand_fail(s, &e);
    for (size_t i = 0; i < c->count; i++)
        if (run(c, &t, &c->variants[i], &e) < 0)
            return subcommand_fail(s, &e);
    replay_report_caveats(&t, c->variants, c->count);
    return print(s, c, &t);
}

static int check(const struct session *s, const struct replay_call *c)
{
    if (!c->trace)
        return subcommand_usage_error(s, "which trace? 'divvy history --csv >FILE' makes one");
    if (!c->gpus && !c->inv.gpu_count)
        return subcommand_usage_error(
            s, "on which cards? --node a100-80gb:8, or --gpus N for whole cards of "
               "no particular kind");
    if (c->gpus && c->inv.gpu_count)
        return subcommand_usage_error(s, "either --node or --gpus, not both");
    for (size_t i = 0; c->gpus && i < c->count; i++)
        if (c->variants[i].layout)
            return subcommand_usage_error(
                s, "--gpus only counts cards, so they have no layout; name a board with --node");
    return STATUS_OK;
}

int subcommand_replay(struct session *s, int argc, char **argv)
{
    auto_free struct replay_call *c = mem_new(sizeof *c);
    struct subcommand_syntax words = {
        .options = options, .parser = parse, .args = "TRACE", .doc = doc
    };
    subcommand_parse(s, &words, argc, argv, c);
    int status = check(s, c);
    if (status == STATUS_OK && !c->count)
        add_variant(c, NULL);
    if (c->gpus) {
        c->counted_gpus =
            (struct counted_gpus){ .gpus = (uint32_t)c->gpus, .free = (uint32_t)c->gpus };
        c->inv.counted_gpus = &c->counted_gpus;
    }
    if (status == STATUS_OK)
        status = replay(s, c);
    c->inv.counted_gpus = NULL; /* it stands in the call itself */
    for (size_t i = 0; i < c->count; i++)
        replay_variant_done(&c->variants[i]);
    inventory_done(&c->inv);
    return status;
}
