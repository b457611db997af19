#include "daemon/users/users.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/strv.h"
#include "daemon/daemon.h"
#include "daemon/users/nss_workers.h"
#include "daemon/users/nss_cache.h"
#include "core/sched/sched.h"

#define SAVE_US CLOCK_DAY /* an answer that says the same is written down again after so long */
#define USER_KEY "user "
#define GROUP_KEY "group "

struct people {
    struct daemon *daemon;
    struct directory directory;
    struct askers askers;
    char **groups;    /* those that divvy.yaml names */
    char *trouble;    /* as the log has it; NULL: none */
    struct map words; /* interned */
};

/* ---- what others ask ---- */

const char *intern(struct daemon *d, const char *word)
{
    char *known = map_get_name(&d->people->words, word ? word : "");
    if (!known) {
        known = text_dup(word ? word : "");
        map_put_name(&d->people->words, known, known);
    }
    return known;
}

static const char *name_of(struct daemon *d, const struct fact *f)
{
    char number[16];
    if (f->state == LOOKUP_FOUND)
        return intern(d, f->name);
    (void)snprintf(number, sizeof number, "%u", f->number); /* fits */
    return intern(d, number);
}

const char *user_name(struct daemon *d, uid_t uid)
{
    const struct fact *f = directory_user(&d->people->directory, uid, clock_now());
    askers_run(&d->people->askers);
    return name_of(d, f);
}

const char *user_name_kept(struct daemon *d, uid_t uid)
{
    const struct fact *f = map_get(&d->people->directory.users, uid);
    return f && f->state == LOOKUP_FOUND ? name_of(d, f) : user_name(d, uid);
}

int people_check_known(struct daemon *d, uid_t uid, struct err *e)
{
    if (directory_user(&d->people->directory, uid, clock_now())->state != LOOKUP_OPEN)
        return 0;
    return err_set(e, -EIO,
                   "the user directory of this machine does not answer, and Divvy does not know "
                   "user %u yet; try again when 'id %u' works",
                   uid, uid);
}

enum membership people_in_group(struct daemon *d, const struct api_caller *who, const char *group)
{
    const struct fact *f = directory_group(&d->people->directory, group, clock_now());
    if (f->state != LOOKUP_FOUND)
        return f->state == LOOKUP_OPEN ? MEMBER_UNKNOWN : MEMBER_NO;
    if (who->gid == f->number)
        return MEMBER_YES;
    for (size_t i = 0; i < who->group_count; i++)
        if (who->groups[i] == f->number)
            return MEMBER_YES;
    return MEMBER_NO;
}

bool people_groups_settled(struct daemon *d)
{
    struct people *p = d->people;
    struct now now = clock_now();
    bool settled = true;
    for (char **g = p->groups; g && *g; g++)
        if (!fact_is_settled(&p->directory, directory_group(&p->directory, *g, now), now))
            settled = false; /* the others are asked about meanwhile */
    askers_run(&p->askers);
    return settled;
}

bool people_let_in(void *ctx, const struct api_caller *who)
{
    struct daemon *d = ctx;
    struct people *p = d->people;
    struct now now = clock_now();
    bool known = fact_is_settled(&p->directory, directory_user(&p->directory, who->uid, now), now);
    return people_groups_settled(d) && known;
}

/* ---- what the directory says ---- */

static void save(struct daemon *d, struct fact *f)
{
    struct err e = ERR_INIT;
    char uid[16];
    if (!turn_note(d))
        return;
    (void)snprintf(uid, sizeof uid, "%u", f->number); /* fits */
    bool user = f->kind == LOOKUP_USER;
    auto_free char *key = text_fmt("%s%s", user ? USER_KEY : GROUP_KEY, user ? uid : f->name);
    auto_free char *value = fact_to_text(f);
    if (store_set_meta(d->store, key, value, &e) < 0)
        log_line(LOG_ERROR, "%s", e.text);
    else
        f->saved_wall_us = f->learnt_wall_us;
}

void people_tell_operators(struct daemon *d)
{
    if (!d->config.operators || !d->api)
        return;
    const struct fact *f = directory_group(&d->people->directory, d->config.operators, clock_now());
    api_set_operators(d->api, f->state == LOOKUP_FOUND, f->number);
}

static void changed(struct daemon *d, const struct fact *f)
{
    if (f->kind == LOOKUP_GROUP && text_same(f->name, d->config.operators))
        people_tell_operators(d);
    if (f->kind == LOOKUP_USER && f->state == LOOKUP_FOUND && d->sched)
        sched_name_user(d->sched, f->number, f->name);
}

static void tell_absence(struct people *p, const struct lookup *l)
{
    AUTO(text) struct text who = TEXT_INIT;
    if (p->directory.away == (p->trouble != NULL))
        return;
    free(p->trouble);
    p->trouble = NULL;
    if (!p->directory.away) {
        log_line(LOG_NOTE, "the user directory answers again");
        return;
    }
    if (l->kind == LOOKUP_USER)
        text_addf(&who, "user %u", l->number);
    else
        text_addf(&who, "group %s", l->name);
    p->trouble =
        text_fmt("the user directory does not answer for %s (%s); its last answers are used",
                 who.buf, strerror(l->error));
    log_line(LOG_WARN, "%s", p->trouble);
}

const char *people_trouble(const struct daemon *d)
{
    return d->people->trouble;
}

static bool on_next(void *ctx, bool urgent, struct lookup *ret)
{
    return directory_next(&((struct people *)ctx)->directory, urgent, ret);
}

static void on_answered(void *ctx, const struct lookup *l)
{
    struct people *p = ctx;
    struct daemon *d = p->daemon;
    struct now now = clock_now();
    bool news = false;
    struct fact *f = directory_answered(&p->directory, l, now, &news);
    if (!f)
        return;
    tell_absence(p, l);
    if (news)
        changed(d, f);
    /* A number without a name that nobody ever had is not worth a line in the store. */
    bool known = f->state == LOOKUP_FOUND || f->kind == LOOKUP_GROUP || f->saved_wall_us;
    if (known && (news || f->learnt_wall_us - f->saved_wall_us > SAVE_US))
        save(d, f);
    api_look_at_callers(d->api);
}

static bool on_tick(void *ctx)
{
    struct people *p = ctx;
    if (p->directory.wanted)
        api_look_at_callers(p->daemon->api); /* some may have waited long enough */
    return p->directory.wanted > 0;
}

static const struct askers_events events = { .next = on_next,
                                             .answered = on_answered,
                                             .tick = on_tick };

/* ---- opening ---- */

static int restore(const char *key, const char *value, void *arg)
{
    struct directory *dir = arg;
    if (text_starts(key, USER_KEY))
        directory_restore(dir, LOOKUP_USER, key + strlen(USER_KEY), value);
    else if (text_starts(key, GROUP_KEY))
        directory_restore(dir, LOOKUP_GROUP, key + strlen(GROUP_KEY), value);
    return 0;
}

static void note_groups(struct people *p, const struct divvyd_config *c)
{
    if (c->operators)
        strv_add(&p->groups, c->operators);
    for (size_t i = 0; i < c->account_count; i++)
        for (size_t k = 0; k < c->accounts[i].groups.count; k++)
            strv_add(&p->groups, c->accounts[i].groups.words[k]);
    for (size_t i = 0; i < c->qos_count; i++)
        for (char **g = c->qos[i].groups; g && *g; g++)
            strv_add(&p->groups, *g);
}

int people_open(struct daemon *d, struct err *e)
{
    struct people *p = d->people = mem_new(sizeof *p);
    p->daemon = d;
    note_groups(p, &d->config);
    int r = store_each_meta(d->store, restore, &p->directory, e);
    if (r == 0)
        r = askers_open(&p->askers, d->event, d->paths.self, FACT_LIMIT_US, &events, p, e);
    if (r == 0) { /* only to have them asked about */
        (void)user_name(d, geteuid());
        (void)people_groups_settled(d);
    }
    return r;
}

void people_close(struct daemon *d)
{
    struct people *p = d->people;
    if (!p)
        return;
    askers_close(&p->askers);
    directory_done(&p->directory);
    strv_free(p->groups);
    free(p->trouble);
    char *word;
    for (size_t i = 0; (word = map_next(&p->words, &i));)
        free(word);
    map_done(&p->words);
    free(p);
    d->people = NULL;
}

void people_unsaved(struct daemon *d)
{
    directory_unsaved(&d->people->directory);
}
