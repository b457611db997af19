/* divvy.yaml as `divvy setup` begins it. */
#include "cmd/divvy/admin/setup.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/paths.h"
#include "base/strv.h"
#include "config/divvyd_config.h"

#define UNTOUCHED_BYTES_MAX (256 * 1024) /* what setup writes, with many groups */

static const char head[] =
    "# Divvy on this machine. divvy.yaml(5) explains every key and its default; lines\n"
    "# with a # in front are examples. After a change: divvyd --check, then ";

static const char gpus[] =
    " (jobs keep running).\n"
    "\n"
    "# New cards are watched, not touched. To use one: 'divvy pool gpu0 queue', and\n"
    "# 'divvy mode gpu0 slices' to choose what it may become.\n"
    "cards:\n"
    "  default: {pool: off, mode: auto}\n"
    "\n"
    "# An empty card in mode auto changes its MIG mode as soon as a job needs that, unless\n"
    "# another job starts there within this time and needs the card as it is.\n"
    "#mode_hold: 10m\n"
    "\n";

static const char sharing[] =
    "# The time limit of jobs that name none. Limits make room for others, and show them\n"
    "# when their turn comes.\n"
    "default_time: 1d\n"
    "\n"
    "# The longest time limit that a job may ask for, so that nobody keeps a card for\n"
    "# ever. Longer work saves its state and continues in another job.\n"
    "max_time: 7d\n"
    "\n"
    "# While others wait, one user gets at most this part of the cards, but at least one.\n"
    "# Cards that nobody else can use are still given out, and no job is refused.\n"
    "user_limits: {compute: 50%}\n"
    "\n"
    "# 'divvy queue' marks jobs that have not used their card for this long; most are\n"
    "# forgotten notebooks. 'then: end' would end the job.\n"
    "idle: {after: 30m, then: warn}\n"
    "\n";

static const char long_jobs_comment[] =
    "# One user's jobs with a time limit over 4h may hold half of the GPUs (of a single\n"
    "# GPU: those over 1d), even on an idle server, so that a sweep cannot lock others out\n"
    "# for a week. A larger job still runs, as that user's only long job. With a single user,\n"
    "# remove this line.\n";

static const char long_jobs[] =
    "long_jobs: {over: 4h, per_user: 50%}\n"
    "\n"
    "# Exempts jobs with '--qos spot' from that; they are requeued when others need the GPU.\n"
    "#qos: {normal: {priority: 1, preempts: [spot]}, spot: {preempt: requeue}}\n"
    "\n";

static const char for_trial[] =
    "# The time limit of jobs that name none, and the longest that a job may ask for.\n"
    "# Without these lines there is no limit: right for a trial, wrong for a shared server.\n"
    "#default_time: 1d\n"
    "#max_time: 7d\n"
    "\n";

static const char binding[] =
    "# auto: CUDA_VISIBLE_DEVICES is 0,1,... where a job cannot open other GPUs, as vLLM and\n"
    "# DeepSpeed expect, and holds UUIDs elsewhere; uuid: always UUIDs.\n"
    "bind: auto\n"
    "\n";

static const char rest[] =
    "# Members of this Unix group are operators: they may change all jobs and cards.\n"
    "#operators: divvy\n"
    "\n"
    "# auto: jobs cannot open each other's GPUs, where the machine can enforce that;\n"
    "# require: divvyd does not start on a machine that cannot.\n"
    "#isolation: auto\n"
    "\n"
    "# Who shares the cards. The account that has used the least of its share goes first.\n";

static const char no_accounts[] = "# Without accounts every user is a separate account.\n"
                                  "#accounts:\n"
                                  "#  nlp:    {groups: [nlp-lab], share: 2}\n"
                                  "#  vision: {users: [alice, bob], limits: {cards: 4}}\n"
                                  "#  guests: {users: [\"*\"]}\n";

/* JSON's rules for a quoted word are YAML's, too. */
static void add_quoted(struct text *t, const char *word)
{
    auto_json json_t *j = json_string(word);
    auto_free char *quoted = j ? json_dumps(j, JSON_ENCODE_ANY) : NULL;
    text_add(t, quoted ? quoted : "\"\"");
}

/* `legacy`: as earlier releases wrote it. Adding a group to such a file changes no other setting. */
static char *config_text(char *const *groups, bool shared, bool legacy)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, head);
    text_add(&t, legacy ? "systemctl\n# restart divvyd" : "divvy\n# reload");
    text_add(&t, gpus);
    text_add(&t, shared ? sharing : for_trial);
    if (!legacy)
        text_addf(&t, "%s%s%s%s", long_jobs_comment, shared ? "" : "#", long_jobs, binding);
    text_add(&t, rest);
    if (!groups || !groups[0]) {
        text_add(&t, no_accounts);
        return text_take(&t);
    }
    text_add(&t, "accounts:\n");
    for (; *groups; groups++) {
        text_add(&t, "  ");
        add_quoted(&t, *groups);
        text_add(&t, ": {groups: [");
        add_quoted(&t, *groups);
        text_add(&t, "], share: 1}\n");
    }
    return text_take(&t);
}

char *setup_config_text(char *const *groups, bool shared)
{
    return config_text(groups, shared, false);
}

int setup_check_groups(char *const *groups, struct err *e)
{
    for (; groups && *groups; groups++)
        if (!getgrnam(*groups))
            return err_set(e, -ENOENT,
                           "there is no Unix group '%.64s' on this machine; make it with groupadd "
                           "%.64s, and put people into it with usermod -aG %.64s NAME",
                           *groups, *groups, *groups);
    return 0;
}

static void add_monitors(struct text *t, const char *root)
{
    auto_free char *line = setup_monitors(root);
    if (line)
        text_addf(
            t,
            "\n"
            "# These monitors are installed here. They keep every card open, and no open card can\n"
            "# be cut into slices, so Divvy stops them for a few seconds during a change.\n"
            "%s\n",
            line);
}

static int write_config(const struct setup *s, char *const *groups, bool legacy, const char *file,
                        struct err *e)
{
    auto_free char *text = config_text(groups, s->whole, legacy);
    struct divvyd_config c;
    AUTO(text) struct text all = TEXT_INIT;
    text_add(&all, text);
    add_monitors(&all, s->root);
    /* What the daemon would refuse is not written. */
    int r = divvyd_config_parse(file, all.buf, all.len, &c, e);
    if (r < 0)
        return r;
    divvyd_config_done(&c);
    if (s->dry)
        return 0;
    return file_rewrite(file, all.buf, all.len, 0644, e);
}

static void tell_monitors(struct setup *s, const struct divvyd_config *c)
{
    auto_free char *line = setup_monitors(s->root);
    if (line && !c->mode_services.count)
        setup_report(
            s, SETUP_SKIP, "mode_services",
            "monitors keep every card open, so no card can be cut into slices; this line in "
            "divvy.yaml stops them for a few seconds during a change: %s",
            line);
}

/* Whose accounts the file lacks; it is its owner's to change. */
static void tell_missing(struct setup *s, const char *file, const struct divvyd_config *c)
{
    AUTO(text) struct text missing = TEXT_INIT;
    for (size_t i = 0; s->groups && s->groups[i]; i++)
        if (!divvyd_config_account(c, s->groups[i]))
            text_addf(&missing, "%s%s", missing.len ? ", " : "", s->groups[i]);
    if (missing.len)
        setup_report(s, SETUP_EXISTS, file,
                     "it is yours and was left alone; it has no account for %s: add one under "
                     "accounts:",
                     missing.buf);
    else
        setup_report(s, SETUP_EXISTS, file, "%s", "");
}

/* Is the file still as an earlier setup wrote it for these groups? */
static bool is_untouched(const struct setup *s, const char *file, char *const *groups, bool legacy)
{
    AUTO(text) struct text first = TEXT_INIT;
    auto_free char *plain = config_text(groups, s->whole, legacy);
    auto_free char *now = NULL;
    size_t len = 0;
    text_add(&first, plain);
    add_monitors(&first, s->root);
    return file_read(AT_FDCWD, file, UNTOUCHED_BYTES_MAX, &now, &len, NULL) == 0 &&
           (text_same(now, plain) || text_same(now, first.buf));
}

/*
 * Setup is run again, with groups this time: they come into a file that nobody has changed.
 * 1: done; 0: nothing to add, or the file is its administrator's.
 */
static int add_groups(struct setup *s, const struct divvyd_config *c, const char *file,
                      struct err *e)
{
    char **groups = NULL;
    int r = 0;
    for (size_t i = 0; i < c->account_count; i++)
        strv_add(&groups, c->accounts[i].name);
    bool legacy = is_untouched(s, file, groups, true);
    bool untouched = s->groups && (legacy || is_untouched(s, file, groups, false));
    AUTO(text) struct text added = TEXT_INIT;
    for (size_t i = 0; untouched && s->groups[i]; i++)
        if (!divvyd_config_account(c, s->groups[i])) {
            strv_add(&groups, s->groups[i]);
            text_addf(&added, "%s%s", added.len ? ", " : "", s->groups[i]);
        }
    if (added.len)
        r = write_config(s, groups, legacy, file, e);
    if (added.len && r == 0) {
        setup_report(s, SETUP_DONE, file, "%s added under accounts:", added.buf);
        r = 1;
    }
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
        r = add_groups(s, &c, file, e);
        if (r == 0) {
            tell_missing(s, file, &c);
            tell_monitors(s, &c);
        }
        divvyd_config_done(&c);
        return r < 0 ? r : 0;
    }
    if (r == -ENOENT)
        r = write_config(s, s->groups, false, file, e);
    if (r == 0)
        setup_report(s, SETUP_DONE, file, "%zu account%s, every card in pool off",
                     strv_count(s->groups), strv_count(s->groups) == 1 ? "" : "s");
    return r;
}
