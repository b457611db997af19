/* Writes the initial divvy.yaml for `divvy setup`. */
#include "cmd/divvy/admin/setup.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/paths.h"
#include "base/strv.h"
#include "config/divvyd_config.h"
#include "doctor/facts.h"

#define UNTOUCHED_BYTES_MAX (256 * 1024) /* enough for a generated file with many groups */

/* The sections of the file whose wording has changed between releases. */
struct template_text {
    const char *head, *gpus, *mode_hold, *sharing, *user_limits, *idle, *then, *for_trial, *rest,
        *monitors;
};

static const struct template_text current_text = {
    .head = "# Divvy's configuration. divvy.yaml(5) explains every key and its default; settings\n"
            "# that are commented out are examples. After a change, run 'divvyd --check' and then\n"
            "# ",
    .gpus =
        " (running jobs continue).\n"
        "\n"
        "# New GPUs are only monitored. To use one, run 'divvy pool gpu0 queue'. To choose how\n"
        "# it is allocated, run for example 'divvy mode gpu0 slices'.\n",
    .mode_hold =
        "# An idle GPU in mode auto changes its MIG mode as soon as a job needs that, unless\n"
        "# another job that needs the current mode will start on it within this time.\n"
        "#mode_hold: 10m\n"
        "\n",
    .sharing =
        "# The time limit of jobs that specify none. Time limits make backfill and start\n"
        "# estimates possible.\n"
        "default_time: 1d\n"
        "\n"
        "# The longest time limit that a job may request, so that nobody keeps a GPU forever.\n"
        "# Longer work must write checkpoints and continue in another job.\n"
        "max_time: 7d\n"
        "\n",
    .user_limits =
        "# While others wait, one user gets at most this fraction of the GPUs, but at least\n"
        "# one. GPUs that nobody else can use are still allocated, and no job is rejected.\n"
        "user_limits: {compute: 50%}\n"
        "\n",
    .idle = "# 'divvy queue' marks jobs that have not used their GPU for this long; most are\n"
            "# forgotten notebooks.",
    .then = "would terminate them.",
    .for_trial =
        "# The time limit of jobs that specify none, and the longest that a job may request.\n"
        "# Without these lines there is no limit: fine for a trial, not for a shared server.\n"
        "#default_time: 1d\n"
        "#max_time: 7d\n"
        "\n",
    .rest =
        "# Members of this Unix group are operators: they can manage all jobs and GPUs.\n"
        "#operators: divvy\n"
        "\n"
        "# auto: jobs cannot open each other's GPUs, if the machine can enforce that;\n"
        "# require: divvyd does not start on a machine that cannot.\n"
        "#isolation: auto\n"
        "\n"
        "# Fair-share accounts. The one with the least usage relative to its share goes first.\n",
    .monitors =
        "\n"
        "# These monitoring agents are installed here. They keep every GPU open, which blocks\n"
        "# MIG reconfiguration, so Divvy stops them for a few seconds during a change.\n",
};

/* Do not edit: an unmodified file from an earlier release is recognized by its exact text. */
static const struct template_text earlier_text = {
    .head = "# Divvy on this machine. divvy.yaml(5) explains every key and its default; lines\n"
            "# with a # in front are examples. After a change: divvyd --check, then ",
    .gpus = " (jobs keep running).\n"
            "\n"
            "# New cards are watched, not touched. To use one: 'divvy pool gpu0 queue', and\n"
            "# 'divvy mode gpu0 slices' to choose what it may become.\n",
    .mode_hold =
        "# An empty card in mode auto changes its MIG mode as soon as a job needs that, unless\n"
        "# another job starts there within this time and needs the card as it is.\n"
        "#mode_hold: 10m\n"
        "\n",
    .sharing =
        "# The time limit of jobs that name none. Limits make room for others, and show them\n"
        "# when their turn comes.\n"
        "default_time: 1d\n"
        "\n"
        "# The longest time limit that a job may ask for, so that nobody keeps a card for\n"
        "# ever. Longer work saves its state and continues in another job.\n"
        "max_time: 7d\n"
        "\n",
    .user_limits =
        "# While others wait, one user gets at most this part of the cards, but at least one.\n"
        "# Cards that nobody else can use are still given out, and no job is refused.\n"
        "user_limits: {compute: 50%}\n"
        "\n",
    .idle = "# 'divvy queue' marks jobs that have not used their card for this long; most are\n"
            "# forgotten notebooks.",
    .then = "would end the job.",
    .for_trial =
        "# The time limit of jobs that name none, and the longest that a job may ask for.\n"
        "# Without these lines there is no limit: right for a trial, wrong for a shared server.\n"
        "#default_time: 1d\n"
        "#max_time: 7d\n"
        "\n",
    .rest =
        "# Members of this Unix group are operators: they may change all jobs and cards.\n"
        "#operators: divvy\n"
        "\n"
        "# auto: jobs cannot open each other's GPUs, where the machine can enforce that;\n"
        "# require: divvyd does not start on a machine that cannot.\n"
        "#isolation: auto\n"
        "\n"
        "# Who shares the cards. The account that has used the least of its share goes first.\n",
    .monitors =
        "\n"
        "# These monitors are installed here. They keep every card open, and no open card can\n"
        "# be cut into slices, so Divvy stops them for a few seconds during a change.\n",
};

/* The scheduling policy that a template has. */
enum template_policy {
    TEMPLATE_USER_LIMITS,
    TEMPLATE_LONG_JOBS_PER_USER,
    TEMPLATE_SPARE_GPU,
    TEMPLATE_AUTO_SPARE,
    TEMPLATE_OVERTIME,
    TEMPLATE_ADAPTIVE_MIG,
    TEMPLATE_NO_OOM_RERUN,
    TEMPLATE_SMALLEST_GPU
};

struct config_template {
    const struct template_text *text;
    const char *apply_command;
    enum template_policy policy;
    const char *gpus, *terminate; /* the template's names for this key and this value */
};

/* Newest first. A file keeps its template when groups are added, so no other setting changes. */
static const struct config_template templates[] = {
    { &current_text, "'divvy reload'", TEMPLATE_SMALLEST_GPU, "gpus", "terminate" },
    { &current_text, "'divvy reload'", TEMPLATE_NO_OOM_RERUN, "gpus", "terminate" },
    { &current_text, "'divvy reload'", TEMPLATE_ADAPTIVE_MIG, "gpus", "terminate" },
    { &current_text, "'divvy reload'", TEMPLATE_OVERTIME, "gpus", "terminate" },
    { &current_text, "'divvy reload'", TEMPLATE_AUTO_SPARE, "gpus", "terminate" },
    { &current_text, "'divvy reload'", TEMPLATE_SPARE_GPU, "gpus", "terminate" },
    { &current_text, "'divvy reload'", TEMPLATE_LONG_JOBS_PER_USER, "cards", "end" },
    { &earlier_text, "divvy\n# reload", TEMPLATE_LONG_JOBS_PER_USER, "cards", "end" },
    { &earlier_text, "systemctl\n# restart divvyd", TEMPLATE_USER_LIMITS, "cards", "end" },
};

/* The following sections are shared by several templates; changing one needs a new template. */
static const char long_jobs_comment[] =
    "# One user's jobs with a time limit over 4h may hold half of the GPUs (of a single\n"
    "# GPU: those over 1d), even on an idle server, so that a sweep cannot lock others out\n"
    "# for a week. A larger job still runs, as that user's only long job. With a single user,\n"
    "# remove this line.\n";

static const char long_jobs[] = "long_jobs: {over: 4h, per_user: 50%}\n\n";

static const char spot_qos[] =
    "# Exempts jobs with '--qos spot' from that; they are requeued when others need the GPU.\n"
    "#qos: {normal: {priority: 1, preempts: [spot]}, spot: {preempt: requeue}}\n"
    "\n";

/* Earlier templates suggest mode slices, which a GPU without MIG refuses. */
static const char gpus_comment[] =
    " (running jobs continue).\n"
    "\n"
    "# New GPUs are only monitored. To use one, run 'divvy pool gpu0 queue'. divvy-mode(1)\n"
    "# describes the ways to allocate it.\n";

static const char adaptive_mig[] =
    "# While people work outside the queue, --gpu-mem does not enable MIG. A GPU that a monitor\n"
    "# keeps in MIG mode still serves --gpus 1, and an idle GPU leaves MIG mode again.\n"
    "adaptive_mig: on\n\n";

static const char smallest_gpu_first[] =
    "# Of the idle GPUs that fit, a job gets the one with the least memory, so that large GPUs\n"
    "# stay free for large jobs. A job that needs more must say so, with --gpu-mem.\n"
    "smallest_gpu_first: on\n\n";

static const char default_time_comment[] =
    "# A job without --time can run until max_time. After default_time, it can be stopped for\n"
    "# a booking, a scheduled service, maintenance or an earlier reservation. Start estimates\n"
    "# assume max_time. Without soft_defaults (below), default_time is the job's time limit.\n";

static const char earlier_default_time_comment[] =
    "# The run time that backfill and start estimates assume for jobs without --time.\n"
    "# Without soft_defaults (below), it is also their time limit.\n";

static const char idle_warning[] =
    "# No other setting ends idle jobs. 'terminate' also ends a job in a long CPU stage, such\n"
    "# as an evaluation, so raise 'after' above the longest such stage first.\n";

static const char user_quota[] =
    "# To limit each user to two GPUs, even on an idle server, add the line\n"
    "# 'user_limits: {compute: 2, memory: 2}'.\n"
    "# These keys also count slices and GPU shares; the key 'gpus' counts only whole GPUs.\n\n";

static const char index_binding[] =
    "# index: CUDA_VISIBLE_DEVICES holds indexes, as vLLM and DeepSpeed expect, wherever they\n"
    "# cannot select another job's GPU, and UUIDs elsewhere; uuid: always UUIDs.\n"
    "bind: index\n\n";

static const char binding[] =
    "# auto: CUDA_VISIBLE_DEVICES is 0,1,... where a job cannot open other GPUs, as vLLM and\n"
    "# DeepSpeed expect, and holds UUIDs elsewhere; uuid: always UUIDs.\n"
    "bind: auto\n"
    "\n";

/* The policy from TEMPLATE_SPARE_GPU on. A trial has each setting as a comment. */
static const struct policy_setting {
    const char *comment, *line, *after;
    enum template_policy first, last; /* the templates that have it; 0: no bound */
} policy_settings[] = {
    { "# Jobs with a time limit over a day, of all users together, leave one GPU (half of a\n"
      "# single GPU), so that sweeps cannot lock others out for a week. A larger job still\n"
      "# runs, as the only long job. With a single user, or few GPUs and mostly long jobs,\n"
      "# remove this line.\n",
      "long_jobs: {over: 1d, spare_gpus: 1}", spot_qos, TEMPLATE_SPARE_GPU, TEMPLATE_SPARE_GPU },
    { "# Jobs with a time limit over a day, of all users together, leave one GPU to shorter\n"
      "# jobs: with two to four GPUs only while most jobs are short, and with one GPU never.\n"
      "# 'spare_gpus: 1' always leaves it. A larger job still runs, as the only long job.\n",
      "long_jobs: {over: 1d, spare_gpus: auto}", spot_qos, TEMPLATE_AUTO_SPARE,
      TEMPLATE_AUTO_SPARE },
    { "# Jobs with a time limit over a day, of all users together, leave one GPU to shorter\n"
      "# jobs, while most jobs are short and the server has several GPUs.\n"
      "# 'spare_gpus: 1' always leaves it. A larger job still runs, as the only long job.\n",
      "long_jobs: {over: 1d, spare_gpus: auto}", spot_qos, TEMPLATE_OVERTIME, TEMPLATE_OVERTIME },
    { "# Jobs with a time limit over a day, of all users together, leave one GPU to shorter\n"
      "# jobs, while most jobs are short and the server has several GPUs. A larger job still\n"
      "# runs, as the only long job. On four or more GPUs that others also use, one user's\n"
      "# sweep leaves a GPU too, unless its tasks have a --time of at most four hours.\n",
      "long_jobs: {over: 1d, spare_gpus: auto}", spot_qos, TEMPLATE_ADAPTIVE_MIG },
    { "# --gpu-mem is a minimum: while the server has room, a batch job gets a larger slice or\n"
      "# a whole GPU, and ends sooner. 'fallback' gives the smallest slice that fits.\n",
      "gpu_mem: grow", "" },
    { "# Among one user's jobs, the one with the shortest time limit starts first.\n",
      "shortest_first: on", "" },
    { "# In limits and fair-share, a job counts as its largest fraction of the GPUs, CPUs or\n"
      "# RAM. Long jobs leave enough CPUs and RAM for the other GPUs.\n",
      "dominant_charge: on", "", TEMPLATE_AUTO_SPARE },
    { "# A job without --cpus can use idle CPUs; busy ones are divided in proportion to the\n"
      "# jobs' GPUs. 'cpu: share' limits each job to that part even on an idle server.\n",
      "task_limits: {cpu: weight}", "" },
    { "# A job without --time may run until max_time, and counts as short for default_time. One\n"
      "# without --mem can use free RAM, and a GPU share grows instead of being killed.\n",
      "soft_defaults: on", "", TEMPLATE_OVERTIME },
    { "# While nobody else needs the resource, a job without --time is extended up to max_time,\n"
      "# one without --mem can use free RAM, and a GPU share grows instead of being killed.\n",
      "soft_defaults: on", "", TEMPLATE_AUTO_SPARE, TEMPLATE_AUTO_SPARE },
    { "# A batch job that runs out of memory on a shared GPU in its first 15 minutes runs once\n"
      "# more, on a whole GPU.\n",
      "oom_rerun: on", "", TEMPLATE_ADAPTIVE_MIG, TEMPLATE_ADAPTIVE_MIG },
    { "# A job's own 'docker run' and 'podman run' get the job's GPUs and end with it.\n",
      "confine_containers: on", "", TEMPLATE_AUTO_SPARE },
};

#define SHARING_LINE "sharing: {gpus: without_mig}"

const char setup_sharing_text[] =
    "\n"
    "# Jobs with --gpu-mem share each GPU that has no MIG and is in mode auto. They are not\n"
    "# isolated: they slow each other down, and one job's fault can end the others.\n" SHARING_LINE
    "\n";

#define NO_ACCOUNTS                                                                                \
    "# Without accounts every user is a separate account.\n"                                       \
    "#accounts:\n"                                                                                 \
    "#  nlp:    {groups: [nlp-lab], share: 2}\n"                                                   \
    "#  vision: {users: [alice, bob], limits: {%s}}\n"                                             \
    "#  guests: {%s}\n"

/* A JSON string is also a valid YAML string. */
static void add_quoted(struct text *t, const char *word)
{
    auto_json json_t *j = json_string(word);
    auto_free char *quoted = j ? json_dumps(j, JSON_ENCODE_ANY) : NULL;
    text_add(t, quoted ? quoted : "\"\"");
}

static bool has_setting(const struct config_template *tpl, const struct policy_setting *setting)
{
    if (tpl->policy < setting->first)
        return false;
    return !setting->last || tpl->policy <= setting->last;
}

static void add_time_limits(struct text *t, bool shared, const struct config_template *tpl)
{
    const char *mark = shared ? "" : "#";
    if (tpl->policy < TEMPLATE_OVERTIME) {
        text_add(t, shared ? tpl->text->sharing : tpl->text->for_trial);
        return;
    }
    text_add(t, tpl->policy >= TEMPLATE_ADAPTIVE_MIG ? default_time_comment
                                                     : earlier_default_time_comment);
    text_addf(t,
              "%sdefault_time: 1d\n\n"
              "# The longest that a job may run, so that nobody keeps a GPU forever.\n"
              "# Longer work must write checkpoints and continue in another job.\n"
              "%smax_time: 7d\n\n",
              mark, mark);
}

static void add_policy(struct text *t, bool shared, const struct config_template *tpl)
{
    const struct template_text *text = tpl->text;
    const char *mark = shared ? "" : "#";
    bool newest = tpl->policy >= TEMPLATE_SPARE_GPU;
    add_time_limits(t, shared, tpl);
    if (shared)
        text_addf(t, "%s%s 'then: %s' %s\n%sidle: {after: 30m, then: warn}\n\n",
                  newest ? "" : text->user_limits, text->idle, tpl->terminate, text->then,
                  tpl->policy >= TEMPLATE_ADAPTIVE_MIG ? idle_warning : "");
    if (tpl->policy == TEMPLATE_LONG_JOBS_PER_USER)
        text_addf(t, "%s%s%s%s", long_jobs_comment, mark, long_jobs, spot_qos);
    for (size_t i = 0; newest && i < ARRAY_LEN(policy_settings); i++)
        if (has_setting(tpl, &policy_settings[i]))
            text_addf(t, "%s%s%s\n\n%s", policy_settings[i].comment, mark, policy_settings[i].line,
                      policy_settings[i].after);
    if (tpl->policy != TEMPLATE_USER_LIMITS)
        text_add(t, tpl->policy >= TEMPLATE_AUTO_SPARE ? index_binding : binding);
}

/* A directory's group, such as "gpu users@example.org", is no valid account name: "gpu-users". */
static char *account_name(const char *group, char *const *taken)
{
    if (qos_is_name(group) && !strv_has(taken, group))
        return text_dup(group);
    auto_free char *stem = text_fmt("%.*s", (int)CONFIG_NAME_MAX - 5, group); /* room for "-2000" */
    stem[strcspn(stem, "@")] = '\0';
    for (char *c = stem; *c; c++)
        if (!isalnum((unsigned char)*c) && !strchr("._", *c))
            *c = '-';
    const char *base = isalnum((unsigned char)stem[0]) ? stem : "group";
    char *name = text_dup(base);
    for (unsigned n = 2; strv_has(taken, name); n++) {
        free(name);
        name = text_fmt("%s-%u", base, n);
    }
    return name;
}

static bool has_account(const struct divvyd_config *c, const char *group)
{
    for (size_t i = 0; i < c->account_count; i++)
        for (size_t k = 0; k < c->accounts[i].groups.count; k++)
            if (text_same(c->accounts[i].groups.words[k], group))
                return true;
    return false;
}

static char *config_text(char *const *groups, bool shared, const struct config_template *tpl)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, tpl->text->head);
    text_add(&t, tpl->apply_command);
    text_addf(&t, "%s%s:\n  default: {pool: off, mode: auto}\n\n",
              tpl->policy >= TEMPLATE_AUTO_SPARE ? gpus_comment : tpl->text->gpus, tpl->gpus);
    text_add(&t, tpl->text->mode_hold);
    if (tpl->policy >= TEMPLATE_ADAPTIVE_MIG)
        text_add(&t, adaptive_mig);
    if (tpl->policy >= TEMPLATE_SMALLEST_GPU)
        text_add(&t, smallest_gpu_first);
    add_policy(&t, shared, tpl);
    if (tpl->policy >= TEMPLATE_ADAPTIVE_MIG)
        text_add(&t, user_quota);
    text_add(&t, tpl->text->rest);
    if (!groups || !groups[0]) {
        auto_free char *whole_gpus = text_fmt("%s: 4", tpl->gpus);
        /* Anybody can select an account with the user "*", and so avoid the quota of another. */
        if (tpl->policy >= TEMPLATE_ADAPTIVE_MIG)
            text_addf(&t, NO_ACCOUNTS, "compute: 4, memory: 4", "groups: [guests]");
        else
            text_addf(&t, NO_ACCOUNTS, whole_gpus, "users: [\"*\"]");
        return text_take(&t);
    }
    text_add(&t, "accounts:\n");
    char **names = NULL;
    for (size_t i = 0; *groups; groups++, i++) {
        strv_add_take(&names, account_name(*groups, names));
        text_add(&t, "  ");
        add_quoted(&t, names[i]);
        text_add(&t, ": {groups: [");
        add_quoted(&t, *groups);
        text_add(&t, "], share: 1}\n");
    }
    strv_free(names);
    return text_take(&t);
}

char *setup_config_text(char *const *groups, bool shared)
{
    return config_text(groups, shared, &templates[0]);
}

int setup_check_groups(char *const *groups, struct err *e)
{
    for (; groups && *groups; groups++)
        if (!getgrnam(*groups))
            return err_set(e, -ENOENT,
                           "there is no Unix group '%.64s' on this machine; create it with "
                           "groupadd %.64s, and add users with usermod -aG %.64s NAME",
                           *groups, *groups, *groups);
    return 0;
}

static void add_monitors(struct text *t, const struct config_template *tpl, const char *root)
{
    auto_free char *line = setup_monitors(root);
    if (line)
        text_addf(t, "%s%s\n", tpl->text->monitors, line);
}

static int write_config(const struct setup *s, char *const *groups,
                        const struct config_template *tpl, const char *file, struct err *e)
{
    auto_free char *text = config_text(groups, s->whole, tpl);
    struct divvyd_config c;
    AUTO(text) struct text all = TEXT_INIT;
    text_add(&all, text);
    text_add(&all, s->share ? setup_sharing_text : "");
    add_monitors(&all, tpl, s->root);
    /* Never write a file that the daemon would reject. */
    int r = divvyd_config_parse(file, all.buf, all.len, &c, e);
    if (r < 0)
        return r;
    divvyd_config_done(&c);
    if (s->dry)
        return 0;
    return file_rewrite(file, all.buf, all.len, 0644, e);
}

static void report_monitors(struct setup *s, const struct divvyd_config *c)
{
    auto_free char *line = setup_monitors(s->root);
    if (line && !c->mode_services.count)
        setup_report(s, SETUP_SKIP, "mode_services",
                     "monitoring agents keep every GPU open, which blocks MIG reconfiguration; "
                     "this line in divvy.yaml stops them for a few seconds during a change: %s",
                     line);
}

static void report_sharing(struct setup *s, bool written)
{
    setup_report(s, written ? SETUP_DONE : SETUP_SKIP, "sharing", "%s",
                 written ? "jobs share the GPUs without MIG, and are not isolated from each other"
                         : "divvy.yaml has been edited, so it was left alone; add " SHARING_LINE);
}

/* Reports the groups that have no account in the file. Adding them is left to the administrator. */
static void report_missing_accounts(struct setup *s, const char *file,
                                    const struct divvyd_config *c)
{
    AUTO(text) struct text missing = TEXT_INIT;
    for (size_t i = 0; s->groups && s->groups[i]; i++)
        if (!has_account(c, s->groups[i]) && !divvyd_config_account(c, s->groups[i]))
            text_addf(&missing, "%s%s", missing.len ? ", " : "", s->groups[i]);
    if (missing.len)
        setup_report(s, SETUP_EXISTS, file,
                     "it has been edited, so it was left alone; it has no account for %s: add one "
                     "under accounts:",
                     missing.buf);
    else
        setup_report(s, SETUP_EXISTS, file, "%s", "");
}

/* True if the file is exactly what setup writes for these groups with this template. */
static bool is_untouched(const struct setup *s, const char *file, char *const *groups, bool share,
                         const struct config_template *tpl)
{
    AUTO(text) struct text first = TEXT_INIT;
    auto_free char *base = config_text(groups, s->whole, tpl);
    auto_free char *plain = text_fmt("%s%s", base, share ? setup_sharing_text : "");
    auto_free char *now = NULL;
    size_t len = 0;
    text_add(&first, plain);
    add_monitors(&first, tpl, s->root);
    return file_read(AT_FDCWD, file, UNTOUCHED_BYTES_MAX, &now, &len, NULL) == 0 &&
           (text_same(now, plain) || text_same(now, first.buf));
}

/*
 * Adds the groups and the sharing of a repeated setup to a file that nobody has edited. Returns 1
 * if it added any, or 0 if there is nothing to add or the file has been edited.
 */
static int extend_config(struct setup *s, const struct divvyd_config *c, const char *file,
                         struct err *e)
{
    char **groups = NULL;
    int r = 0;
    for (size_t i = 0; i < c->account_count; i++)
        if (c->accounts[i].groups.count)
            strv_add(&groups, c->accounts[i].groups.words[0]);
    const struct config_template *tpl = NULL;
    for (size_t i = 0; !tpl && i < ARRAY_LEN(templates); i++)
        if (is_untouched(s, file, groups, c->sharing.gpus, &templates[i]))
            tpl = &templates[i];
    AUTO(text) struct text added = TEXT_INIT;
    for (size_t i = 0; tpl && s->groups && s->groups[i]; i++)
        if (!has_account(c, s->groups[i])) {
            strv_add(&groups, s->groups[i]);
            text_addf(&added, "%s%s", added.len ? ", " : "", s->groups[i]);
        }
    bool share = s->share && !c->sharing.gpus;
    if (added.len || (share && tpl))
        r = write_config(s, groups, tpl, file, e);
    if (added.len && r == 0) {
        setup_report(s, SETUP_DONE, file, "%s added under accounts:", added.buf);
        r = 1;
    }
    if (share && r >= 0)
        report_sharing(s, tpl);
    strv_free(groups);
    return r;
}

int setup_config(struct setup *s, struct err *e)
{
    auto_free char *dir = file_under(s->root, PATH_ETC_DIR);
    auto_free char *file = file_under(s->root, PATH_CONFIG_FILE);
    struct divvyd_config c;
    int r = divvyd_config_read(file, &c, e);
    if (r == 0) {
        s->share = s->share || c.sharing.gpus;
        r = extend_config(s, &c, file, e);
        if (r == 0) {
            report_missing_accounts(s, file, &c);
            report_monitors(s, &c);
        }
        divvyd_config_done(&c);
        return r < 0 ? r : 0;
    }
    if (r == -ENOENT)
        r = write_config(s, s->groups, &templates[0], file, e);
    if (r == 0)
        setup_report(s, SETUP_DONE, file, "%zu account%s, every GPU in pool off",
                     strv_count(s->groups), strv_count(s->groups) == 1 ? "" : "s");
    if (r == 0 && s->share)
        report_sharing(s, true);
    return r;
}
