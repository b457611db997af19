/* Who is on the cards, whose part is whose, and what follows for those whom nobody knows. */
#include "daemon/unmanaged/unmanaged.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "daemon/gpus/gpus.h"
#include "daemon/daemon.h"
#include "daemon/events/events.h"
#include "daemon/jobs/jobs.h"
#include "daemon/leases/leases.h"
#include "daemon/users/users.h"
#include "daemon/unmanaged/process_origin.h"
#include "daemon/unmanaged/state.h"
#include "host/driver/gpu_openers.h"
#include "core/gpu/sharing.h"
#include "core/sharing/attribution.h"

#define BOOK_US CLOCK_MINUTE
/* A name is waited for so long; then the number has to do. */
#define NAME_US CLOCK_SECOND
/* One that cannot be looked at has most often just ended: the next snapshot tells. */
#define HIDDEN_US (3 * CLOCK_SECOND)
/* In the middle of an exec there is no mark: it is read again while a process is this young. */
#define YOUNG_US (10 * CLOCK_SECOND)
/* Whom divvy.yaml expects has his part for himself when he uses more of its memory than this. */
#define BESIDE_JOBS_PPM 50000
/* A window or an MPS server may use this much even on a small GPU, or one of unknown size. */
#define SMALL_BYTES (UINT64_C(512) << 20)

/* ---- what is seen of a process ---- */

/* /proc counts from the boot as CLOCK_BOOTTIME does; 0: not known. */
static int64_t ticks_us(uint64_t ticks)
{
    uint64_t a_second = (uint64_t)sysconf(_SC_CLK_TCK);
    return (int64_t)(ticks / a_second * CLOCK_SECOND + ticks % a_second * CLOCK_SECOND / a_second);
}

static struct part part_of(const struct card *c, const struct gpu_process *p)
{
    const struct slice *s = p->gi == NOT_AN_INSTANCE ? NULL : card_slice(c, p->gi, p->ci);
    return s ? part_of_slice(c, s, 0) : part_of_card(c);
}

static bool job_has(const struct daemon *d, uint64_t id, const char *uuid,
                    const struct gpu_process *p)
{
    const struct job *j = id ? jobs_find(d, id) : NULL;
    return j && j->attempt && cards_in_place(&j->attempt->place, uuid, p);
}

static void look_up(struct daemon *d, struct visitor *v)
{
    AUTO(origin) struct origin o = ORIGIN_INIT;
    if (v->looked_up && v->seen_us - v->began_us > YOUNG_US)
        return;
    if (!v->start_ticks || !origin_read(v->pid, v->start_ticks, &o))
        return;
    v->looked_up = true;
    v->uid = o.uid;
    v->container = o.container || cgroup_is_container(o.cgroups);
    v->service = !is_persons(o.uid) || v->container || cgroup_is_service(o.cgroups);
    v->slurm = cgroup_is_of_pool(o.cgroups, POOL_SLURM);
    v->slurm_job = cgroup_slurm_job(o.cgroups);
    v->kubernetes = cgroup_is_of_pool(o.cgroups, POOL_KUBERNETES);
    memcpy(v->attempt, o.attempt, sizeof v->attempt);
    payer_learn(d->strangers, o.uid, o.gid, take_ptr(o.groups), o.group_count);
}

/* The job whose mark it carries; only its owner's programs, or root's in a container, are its. */
static uint64_t marked_job(const struct daemon *d, const struct visitor *v)
{
    uint64_t id = strtoull(v->attempt, NULL, 10); /* 0 without a mark */
    const struct job *j = id ? jobs_find(d, id) : NULL;
    return !j || j->uid == v->uid || v->uid == 0 ? id : 0;
}

static bool is_expected(struct daemon *d, const struct visitor *v)
{
    const struct field_words *w = &d->config.strangers.expected;
    const char *user = v->uid == (uid_t)-1 ? "" : user_name(d, v->uid);
    for (size_t i = 0; i < w->count; i++) {
        /* The kernel keeps 15 characters of a program's name. */
        bool program = v->name[0] && strncmp(w->words[i], v->name, 15) == 0;
        if (program || strcmp(w->words[i], user) == 0)
            return true;
    }
    return false;
}

static bool is_divvyd(const struct visitor *v)
{
    bool named = strcmp(v->name, "divvyd") == 0 || text_starts(v->name, "divvyd-");
    return named && (v->uid == 0 || v->uid == geteuid());
}

static uint64_t memory_of(const struct card *c, const struct gpu_process *p)
{
    const struct slice *s = p->gi == NOT_AN_INSTANCE ? NULL : card_slice(c, p->gi, p->ci);
    if (s)
        return s->mem_known ? s->mem_total_bytes : 0;
    return c->known & KNOW_MEMORY ? c->mem_total_bytes : 0;
}

static bool is_leased(const struct daemon *d, const struct gpu_process *p, const struct visitor *v)
{
    size_t at = 0;
    for (const struct lease *l; (l = leases_next_under(d, v->part.card_uuid, p, &at));)
        if (lease_admits(&l->order, v->uid, v->container))
            return true;
    return false;
}

static void judge(struct daemon *d, const struct card_memory *m, struct gpu_process *p,
                  uint64_t owner, struct visitor *v)
{
    uint64_t all = memory_of(&m->last, p);
    look_up(d, v);
    uint64_t job = owner ? owner : marked_job(d, v);
    v->much_memory =
        p->mem_bytes != UINT64_MAX && (double)p->mem_bytes > (double)all * BESIDE_JOBS_PPM / PPM;
    struct process_sight s = {
        .of_job = job_has(d, job, m->row.uuid, p),
        .leased = is_leased(d, p, v),
        .scheduled = (m->row.pool == POOL_SLURM && v->slurm) ||
                     (m->row.pool == POOL_KUBERNETES && v->kubernetes),
        .service = opener_service_of(v->name) || is_divvyd(v),
        .graphics = p->graphics,
        .mps_server = process_is_mps_server(p),
        .small = !v->much_memory || p->mem_bytes <= SMALL_BYTES,
        .expected = is_expected(d, v),
        .uid = v->uid,
    };
    v->whose = process_whose(&s);
    v->job_id = v->whose == WHOSE_JOB ? 0 : job;
    p->standing = process_standing(v->whose, v->much_memory);
    p->job_id = v->job_id;
}

/*
 * An unresolved process that appears on a job's allocation is most likely that job's. An MPS
 * server of the job's user may be doing its work.
 */
static bool may_be_of_job(const struct daemon *d, const struct part *part,
                          const struct gpu_process *p)
{
    bool anybodys = !process_is_resolved(p) && !visitors_has(&d->strangers->visitors, part, p);
    for (size_t i = 0; (anybodys || process_is_mps_server(p)) && i < jobs_active_count(d); i++) {
        const struct job *j = jobs_active(d, i);
        int64_t exited_us = j->attempt->exit_seen_boot_us;
        if (exited_us && exited_us < cards_taken(d).boot_us)
            continue; /* the process has outlived this job */
        if ((anybodys || j->uid == p->uid) &&
            cards_in_place(&j->attempt->place, part->card_uuid, p))
            return true;
    }
    return false;
}

static void look_at_card(struct daemon *d, struct card_memory *m, int64_t now_us)
{
    for (size_t i = 0; i < m->last.process_count; i++) {
        struct gpu_process *p = &m->last.processes[i];
        p->standing = STANDING_KNOWN;
        if (m->owners[i] && job_has(d, m->owners[i], m->row.uuid, p))
            continue;
        struct part part = part_of(&m->last, p);
        if (may_be_of_job(d, &part, p)) {
            p->standing = STANDING_UNKNOWN;
            continue;
        }
        int64_t began = ticks_us(p->start_ticks);
        struct visitor *v = visitors_meet(&d->strangers->visitors, &part, p, began, now_us);
        judge(d, m, p, m->owners[i], v);
    }
}

/* For those who listen; `change`: "seen", "warned", "ended" or "gone". */
static void publish(struct daemon *d, const struct visitor *v, const char *change)
{
    AUTO(text) struct text where = TEXT_INIT;
    if (!events_has_listeners(d))
        return;
    bool known = v->uid != (uid_t)-1, whole = v->part.kind == PART_CARD;
    json_t *j = json_object();
    json_t *parts = json_array();
    part_add_text(&where, &v->part);
    json_add(parts, json_string(where.buf));
    json_put_u64(j, "gpu", v->part.ordinal);
    json_put_text(j, "uuid", v->part.card_uuid);
    json_put(j, "parts", parts);
    json_put(j, "gi", whole ? json_null() : json_integer(v->part.gi));
    json_put(j, "ci", whole ? json_null() : json_integer(v->part.ci));
    json_put_i64(j, "pid", v->pid);
    json_put(j, "uid", known ? json_integer(v->uid) : json_null());
    json_put_text(j, "user", known ? user_name(d, v->uid) : NULL);
    json_put_text(j, "program", v->name);
    json_put(j, "job", v->job_id ? json_integer((json_int_t)v->job_id) : json_null());
    json_put_text(j, "change", change);
    events_tell(d, EVENT_STRANGER, j);
}

void strangers_snapshot(struct daemon *d)
{
    struct strangers *s = d->strangers;
    int64_t now_us = cards_taken(d).boot_us;
    visitors_begin(&s->visitors);
    for (size_t i = 0; i < cards_count(d); i++) {
        struct card_memory *m = cards_at(d, i);
        if (m->present && m->owners && m->last.health == CARD_OK)
            look_at_card(d, m, now_us);
        else
            visitors_stay(&s->visitors, m->row.uuid);
    }
    strangers_charge(d, now_us);
    if (visitors_end(&s->visitors, now_us)) {
        s->changed = true;
        for (size_t i = 0; i < s->visitors.count; i++)
            if (s->visitors.list[i]->left_us == now_us && s->visitors.list[i]->told_us)
                publish(d, s->visitors.list[i], "gone");
    }
    if (s->changed || (s->tab_count && now_us - s->booked_us >= BOOK_US))
        strangers_book(d);
    s->looked = true;
    cards_stale(d);
}

/* ---- in the inventory ---- */

static struct inventory_part *find_part(struct inventory_card *c, const struct part *p)
{
    if (p->kind == PART_CARD)
        return &c->part;
    for (size_t i = 0; i < c->card.slice_count; i++)
        if (c->card.slices[i].gi == p->gi && c->card.slices[i].ci == p->ci)
            return &c->slices[i];
    return NULL;
}

static struct holder holder_of(const struct visitor *v)
{
    struct holder h = { .kind = HOLDER_STRANGER, .pid = v->pid, .since_boot_us = v->began_us };
    memcpy(h.name, v->name, sizeof v->name);
    (void)snprintf(h.user, sizeof h.user, "%d",
                   (int)v->uid); /* a name is looked up for people only */
    return h;
}

/* What he uses of a card that is shared counts as promised while he stays; all, where unknown. */
static void share(struct inventory_card *c, const struct visitor *v)
{
    struct holder h = holder_of(v);
    uint64_t bytes = sharing_room(&c->card);
    for (size_t i = 0; i < c->share_count; i++)
        if (c->shares[i].holder.kind == HOLDER_LEASE)
            return; /* it is one of theirs */
    for (size_t i = 0; i < c->card.process_count; i++)
        if (c->card.processes[i].pid == v->pid && c->card.processes[i].mem_bytes != UINT64_MAX)
            bytes = c->card.processes[i].mem_bytes;
    inventory_add_share(c, bytes, &h);
}

static void hold(struct inventory_card *c, struct inventory_part *part, const struct visitor *v)
{
    if (process_standing(v->whose, v->much_memory) == STANDING_BESIDE) {
        part->in_use = true; /* jobs run beside it, but what it has open cannot be destroyed */
        return;
    }
    if (part->holder.kind != HOLDER_NOBODY)
        return;
    if (part == &c->part && c->mode == MODE_SHARED)
        share(c, v);
    else
        part->holder = holder_of(v);
}

void strangers_hold(struct daemon *d)
{
    for (size_t i = 0; d->strangers && i < d->strangers->visitors.count; i++) {
        const struct visitor *v = d->strangers->visitors.list[i];
        struct inventory_card *c =
            v->left_us ? NULL : inventory_uuid(cards_inventory(d), v->part.card_uuid);
        struct inventory_part *part = c ? find_part(c, &v->part) : NULL;
        if (part)
            hold(c, part, v);
    }
}

/* ---- what follows ---- */

static void tell(struct daemon *d, const struct visitor *v, const char *state, const char *why)
{
    AUTO(text) struct text where = TEXT_INIT;
    const char *user = v->uid == (uid_t)-1 ? NULL : user_name(d, v->uid);
    part_add_text(&where, &v->part);
    log_line(LOG_NOTE, "%s: pid %d %s%s%s%s %s", where.buf, (int)v->pid, v->name, user ? " (" : "",
             user ? user : "", user ? ")" : "", why);
    struct stranger_news news = { .state = state,
                                  .address = where.buf,
                                  .user = user,
                                  .program = v->name,
                                  .uid = v->uid,
                                  .pid = v->pid,
                                  .why = why };
    notify_stranger(d->notify, &news);
    publish(d, v, state);
}

static void tell_first(struct daemon *d, const struct visitor *v)
{
    auto_free char *why =
        v->job_id
            ? text_fmt("was started by job #%" PRIu64 ", which does not have this part", v->job_id)
            : text_dup("is not a Divvy job");
    tell(d, v, "seen", why);
}

static bool may_end(struct daemon *d, const struct visitor *v)
{
    if (d->config.strangers.action != STRANGERS_END || !v->looked_up || v->service)
        return false;
    if (v->seen_us != d->strangers->visitors.looked_us)
        return false; /* its GPU does not respond, so it may have left */
    const struct inventory_card *c = inventory_uuid(cards_now(d), v->part.card_uuid);
    /* In maintenance it is an administrator's. */
    return c && c->pool == POOL_QUEUE && !c->reserved[0];
}

static struct stranger_sight see(struct daemon *d, const struct visitor *v, int64_t now_us)
{
    bool known = v->looked_up && people_check_known(d, v->uid, NULL) == 0;
    return (struct stranger_sight){
        .named = known || now_us - v->met_us > (v->looked_up ? NAME_US : HIDDEN_US),
        .told = v->told_us,
        .may_end = v->told_us && may_end(d, v),
        .after_us = d->config.strangers.end_after_us,
        .warned_us = v->warned_us ? now_us - v->warned_us : -1,
        .ended_us = v->ended_us ? now_us - v->ended_us : -1,
        .kill_wait_us = d->config.kill_wait_us,
        .killed = v->killed_us,
    };
}

static void warn(struct daemon *d, const struct visitor *v)
{
    AUTO(text) struct text why = TEXT_INIT;
    unsigned terminals = stranger_warn(v, d->config.strangers.end_after_us);
    text_add(&why, "will be ended in ");
    text_add_duration(&why, d->config.strangers.end_after_us);
    text_addf(&why, "; its owner was told on %u terminal%s", terminals, terminals == 1 ? "" : "s");
    tell(d, v, "warned", why.buf);
}

/* Does what is due about him. False: nothing is. */
static bool follow(struct daemon *d, struct visitor *v, int64_t now_us)
{
    struct stranger_sight s = see(d, v, now_us);
    switch (stranger_next(&s)) {
    case STRANGER_STAYS:
        return false;
    case STRANGER_TELL:
        v->told_us = now_us;
        tell_first(d, v);
        break;
    case STRANGER_WARN:
        v->warned_us = now_us;
        warn(d, v);
        break;
    case STRANGER_TERM:
        v->ended_us = now_us;
        if (!stranger_end(v, SIGTERM))
            break;
        stranger_report_end(v);
        tell(d, v, "ended", "was sent SIGTERM: its time without a job is over");
        break;
    case STRANGER_KILL:
        v->killed_us = now_us;
        if (stranger_end(v, SIGKILL))
            log_line(LOG_NOTE, "pid %d %s was sent SIGKILL", (int)v->pid, v->name);
        break;
    }
    d->strangers->changed = true;
    return true;
}

void strangers_turn(struct daemon *d)
{
    struct strangers *s = d->strangers;
    int64_t now_us = clock_now().boot_us;
    if (!s->looked && !s->unnamed)
        return;
    s->looked = s->unnamed = false;
    for (size_t i = 0; i < s->visitors.count; i++) {
        struct visitor *v = s->visitors.list[i];
        while (visitor_is_stranger(v) && follow(d, v, now_us))
            ;
        s->unnamed = s->unnamed || (visitor_is_stranger(v) && !v->told_us);
    }
    if (s->changed)
        strangers_book(d);
}

void strangers_keep(struct daemon *d)
{
    struct err e = ERR_INIT;
    if (!d->strangers || !d->strangers->tab_count)
        return;
    strangers_book(d);
    if (store_is_open(d->store) && store_commit(d->store, &e) < 0)
        log_line(LOG_ERROR, "cannot save what was used without Divvy: %s", e.text);
}

/* ---- for others ---- */

size_t strangers_count(const struct daemon *d)
{
    size_t n = 0;
    for (size_t i = 0; i < d->strangers->visitors.count; i++)
        n += visitor_is_stranger(d->strangers->visitors.list[i]);
    return n;
}

struct stranger_view strangers_at(struct daemon *d, size_t i)
{
    struct visitor *const *at = d->strangers->visitors.list;
    while (!visitor_is_stranger(*at) || i--)
        at++;
    const struct visitor *v = *at;
    return (struct stranger_view){ .pid = v->pid,
                                   .uid = v->uid,
                                   .user = v->uid == (uid_t)-1 ? "" : user_name(d, v->uid),
                                   .program = v->name,
                                   .part = &v->part,
                                   .since_boot_us = v->since_us,
                                   .job_id = v->job_id };
}

uint32_t strangers_slurm_job(const struct daemon *d, pid_t pid)
{
    const struct visitors *all = &d->strangers->visitors;
    for (size_t i = 0; i < all->count; i++)
        if (all->list[i]->pid == pid && !all->list[i]->left_us)
            return all->list[i]->slurm_job;
    return 0;
}

void strangers_remarks(const struct daemon *d, struct remarks *ret)
{
    for (size_t i = 0; i < cards_count(d); i++) {
        const struct card_memory *m = cards_at(d, i);
        bool unresolved = false, mps = false;
        if (m->row.pool != POOL_QUEUE || !m->owners)
            continue;
        for (size_t k = 0; k < m->last.process_count; k++) {
            const struct gpu_process *p = &m->last.processes[k];
            unresolved = unresolved || (!process_is_resolved(p) && !p->graphics);
            mps = mps || (process_is_mps_server(p) && !m->owners[k]);
        }
        if (mps)
            remarks_add(
                ret, "mps_server",
                "an MPS server runs on gpu%u outside any job. It serves one user at a time, "
                "so other users' jobs may hang; to stop it: echo quit | "
                "nvidia-cuda-mps-control",
                m->row.ordinal);
        if (unresolved && m->row.mode == MODE_SHARED && !m->memory_held)
            remarks_add(ret, "unresolved_pids",
                        "the driver lists PIDs on gpu%u that are not visible here, so --gpu-mem is "
                        "not enforced for them; in a container, use the host's PID namespace",
                        m->row.ordinal);
    }
}

/* ---- the store ---- */

int strangers_load(struct daemon *d, struct err *e)
{
    auto_free char *text = NULL;
    auto_json json_t *j = NULL;
    d->strangers = mem_new(sizeof *d->strangers);
    int r = store_meta(d->store, "strangers", &text, e);
    if (r == 0 && text && json_parse(text, strlen(text), "the store's strangers", &j, NULL) == 0)
        visitors_from_json(j, &d->strangers->visitors);
    return r;
}

void strangers_done(struct daemon *d)
{
    if (!d->strangers)
        return;
    visitors_done(&d->strangers->visitors);
    tabs_done(d->strangers);
    free(d->strangers);
    d->strangers = NULL;
}
