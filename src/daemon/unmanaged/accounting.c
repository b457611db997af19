/*
 * Accounts for the GPU use of unmanaged processes: sampled with each snapshot, saved each minute.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "daemon/gpus/gpus.h"
#include "daemon/daemon.h"
#include "daemon/jobs/jobs.h"
#include "daemon/users/users.h"
#include "daemon/unmanaged/internal.h"

void unbilled_usage_done(struct unmanaged_state *s)
{
    for (size_t i = 0; i < s->payer_count; i++)
        free(s->payers[i].groups);
    free(s->payers);
    free(s->unbilled);
    s->payers = NULL;
    s->unbilled = NULL;
    s->payer_count = s->payer_alloc = s->tab_count = s->tab_alloc = 0;
}

/* ---- accounts ---- */

static struct user_groups *groups_of(const struct unmanaged_state *s, uid_t uid)
{
    for (size_t i = 0; i < s->payer_count; i++)
        if (s->payers[i].uid == uid)
            return &s->payers[i];
    return NULL;
}

void unmanaged_record_groups(struct unmanaged_state *s, uid_t uid, gid_t gid, gid_t *take_groups,
                             size_t count)
{
    struct user_groups *p = groups_of(s, uid);
    if (!p) {
        ARRAY_ROOM(s->payers, s->payer_alloc, s->payer_count + 1);
        p = &s->payers[s->payer_count++];
        *p = (struct user_groups){ .uid = uid };
    }
    free(p->groups);
    p->gid = gid;
    p->groups = take_groups;
    p->group_count = count;
}

/*
 * For a user in no account there is no fair-share to charge: *ret_share is false and *ret is the
 * user's name. Returns -EIO if the user directory has not answered yet.
 */
static int find_account(struct daemon *d, uid_t uid, const char **ret, bool *ret_share)
{
    struct err e = ERR_INIT;
    const struct user_groups *p = groups_of(d->unmanaged, uid);
    struct api_caller caller = { .uid = uid, .gid = (gid_t)-1 };
    auto_free gid_t *listed = NULL; /* a tmux session can be older than the user's groups */
    int r = users_listed_groups(d, uid, &listed, &caller.group_count);
    if (r == -EIO)
        return r;
    caller.groups = listed;
    if (r < 0 && p) {
        caller.gid = p->gid;
        caller.groups = p->groups;
        caller.group_count = p->group_count;
    }
    r = account_of(d, &caller, NULL, ret, &e);
    if (r == -EIO)
        return r;
    *ret_share = r == 0;
    if (r < 0)
        *ret = user_name(d, uid);
    return 0;
}

void unmanaged_prepare_account(struct daemon *d, uid_t uid)
{
    const char *account;
    bool has_share;
    (void)find_account(d, uid, &account, &has_share); /* only for its lookups */
}

/* ---- sampling ---- */

static bool is_chargeable(const struct tracked_process *v, int64_t now_us)
{
    return tracked_process_is_unmanaged(v) && v->seen_us == now_us && v->uid != (uid_t)-1;
}

static bool same_part(const struct allocation *a, const struct allocation *b)
{
    return a->gi == b->gi && a->ci == b->ci && strcmp(a->gpu_uuid, b->gpu_uuid) == 0;
}

static struct unbilled_usage *unbilled_of(struct unmanaged_state *s,
                                          const struct tracked_process *v)
{
    for (size_t i = 0; i < s->tab_count; i++)
        if (s->unbilled[i].uid == v->uid && same_part(&s->unbilled[i].part, &v->part))
            return &s->unbilled[i];
    ARRAY_ROOM(s->unbilled, s->tab_alloc, s->tab_count + 1);
    s->unbilled[s->tab_count] = (struct unbilled_usage){ .part = v->part, .uid = v->uid };
    return &s->unbilled[s->tab_count++];
}

/* The utilization of the allocation. Returns false if the GPU does not report it. */
static bool load_of(const struct daemon *d, const struct allocation *p, uint32_t *ret_percent)
{
    const struct gpu_record *m = gpus_find(d, p->gpu_uuid);
    const struct slice *s =
        m && p->kind == ALLOCATION_SLICE ? gpu_slice(&m->last, p->gi, p->ci) : NULL;
    if (s && s->load_known)
        *ret_percent = s->load_percent;
    else if (m && p->kind == ALLOCATION_GPU && (m->last.known & KNOWN_LOAD))
        *ret_percent = m->last.load_percent;
    else
        return false;
    return true;
}

static void use(const struct daemon *d, struct unbilled_usage *t, double used_us)
{
    uint32_t percent = 0;
    t->used_us += used_us;
    if (!load_of(d, &t->part, &percent))
        return;
    t->measured_us += used_us;
    t->busy_us += used_us * percent / 100;
}

/* Beside other users, the processes' own load is used if the driver reports it. */
static void sample(const struct daemon *d, struct unbilled_usage *t, bool alone, int64_t now_us)
{
    const struct process_tracker *all = &d->unmanaged->visitors;
    uint64_t mem_bytes = 0;
    uint32_t percent = 0;
    bool mem_known = true, own_load = !alone;
    for (size_t i = 0; i < all->count; i++) {
        const struct tracked_process *v = all->list[i];
        if (!is_chargeable(v, now_us) || v->uid != t->uid || !same_part(&v->part, &t->part))
            continue;
        mem_known = mem_known && v->mem_bytes != UINT64_MAX;
        mem_bytes += mem_known ? v->mem_bytes : 0;
        own_load = own_load && v->load_known;
        percent += v->load_percent;
    }
    if (mem_known && mem_bytes > t->samples.mem_peak_bytes)
        t->samples.mem_peak_bytes = mem_bytes;
    if (own_load || load_of(d, &t->part, &percent)) {
        t->samples.load_sum += percent < 100 ? percent : 100;
        t->samples.load_count++;
    }
    t->to_boot_us = now_us;
}

/* A user's processes on one allocation count once. Several users split its time equally. */
void unmanaged_charge(struct daemon *d, int64_t now_us)
{
    struct unmanaged_state *s = d->unmanaged;
    for (size_t i = 0; i < s->visitors.count; i++) {
        const struct tracked_process *v = s->visitors.list[i];
        if (!is_chargeable(v, now_us) || v->unpaid_us >= now_us)
            continue;
        struct unbilled_usage *t = unbilled_of(s, v);
        if (!t->since_us || v->unpaid_us < t->since_us)
            t->since_us = v->unpaid_us;
    }
    for (size_t i = 0; i < s->tab_count; i++) {
        const struct unbilled_usage *t = &s->unbilled[i];
        size_t users = 0;
        for (size_t k = 0; k < s->tab_count; k++)
            users += s->unbilled[k].since_us && same_part(&s->unbilled[k].part, &t->part);
        if (!t->since_us)
            continue;
        use(d, &s->unbilled[i], (double)(now_us - t->since_us) / (double)users);
        sample(d, &s->unbilled[i], users == 1, now_us);
    }
    for (size_t i = 0; i < s->tab_count; i++) {
        struct unbilled_usage *t = &s->unbilled[i];
        if (t->since_us && !t->from_boot_us)
            t->from_boot_us = t->since_us;
        t->since_us = 0;
    }
}

/* ---- into the ledger ---- */

static struct unmanaged_usage_record usage_record(struct daemon *d, const struct unbilled_usage *t,
                                                  const char *account, struct now now)
{
    return (struct unmanaged_usage_record){ .user = user_name(d, t->uid),
                                            .account = account,
                                            .part = t->part,
                                            .from_wall_us =
                                                now.wall_us - (now.boot_us - t->from_boot_us),
                                            .to_wall_us = now.wall_us,
                                            .used_us = t->used_us,
                                            .measured_us = t->measured_us,
                                            .busy_us = t->busy_us };
}

static int record_session(struct daemon *d, const struct unbilled_usage *t,
                          const struct unmanaged_usage_record *o, struct now now, struct err *e)
{
    struct unmanaged_interval i = {
        .uid = t->uid,
        .user = o->user,
        .account = o->account,
        .part = t->part,
        .from = { .boot_us = t->from_boot_us, .wall_us = o->from_wall_us },
        .to = { .boot_us = t->to_boot_us, .wall_us = now.wall_us - (now.boot_us - t->to_boot_us) },
        .samples = t->samples,
    };
    return store_add_unmanaged_interval(d->store, &i, e);
}

/* Returns false if the account is not known yet. */
static bool bill(struct daemon *d, const struct unbilled_usage *t, struct now now)
{
    struct err e = ERR_INIT;
    const char *account = NULL;
    bool has_share = false;
    if (find_account(d, t->uid, &account, &has_share) < 0)
        return false;
    struct unmanaged_usage_record o = usage_record(d, t, account, now);
    struct placement_item item = { .part = t->part };
    struct placement place = { .items = &item, .count = 1 };
    double gpu_us = (double)placement_cost_ppm(d, &place) / PPM * t->used_us;
    int r = has_share ? account_charge(d, account, t->uid, gpu_us, now, &e) : 0;
    if (r == 0)
        r = ledger_add_unmanaged(d, &o, NULL, &e);
    if (r == 0)
        r = record_session(d, t, &o, now, &e);
    if (r < 0)
        log_line(LOG_ERROR, "cannot save the unmanaged usage of %s: %s", o.user, e.text);
    return true;
}

static void save(struct daemon *d)
{
    struct err e = ERR_INIT;
    auto_json json_t *j = process_tracker_to_json(&d->unmanaged->visitors);
    auto_free char *text = json_dumps(j, JSON_COMPACT);
    if (text && store_set_meta(d->store, "strangers", text, &e) < 0)
        log_line(LOG_ERROR, "cannot save the unmanaged processes: %s", e.text);
}

void unmanaged_save_usage(struct daemon *d)
{
    struct unmanaged_state *s = d->unmanaged;
    struct now now = clock_now();
    size_t kept = 0;
    if (!commit_begin_write(d))
        return; /* retried with the next snapshot */
    for (size_t i = 0; i < s->tab_count; i++)
        if (!bill(d, &s->unbilled[i], now))
            s->unbilled[kept++] = s->unbilled[i];
    s->tab_count = kept;
    save(d);
    s->charged_us = now.boot_us;
    s->changed = false;
}

int unmanaged_usage(struct daemon *d, struct ledger *l, struct err *e)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < d->unmanaged->tab_count; i++) {
        const struct unbilled_usage *t = &d->unmanaged->unbilled[i];
        const char *account = NULL;
        bool has_share;
        if (find_account(d, t->uid, &account, &has_share) < 0)
            account = user_name(d, t->uid);
        struct unmanaged_usage_record o = usage_record(d, t, account, clock_now());
        r = ledger_add_unmanaged(d, &o, l, e);
    }
    ledger_sort(l);
    return r;
}
