#include "core/metrics/gpu_metrics.h"

#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "core/gpu/sharing.h"

static void card_labels(const struct card *c, struct text *ret)
{
    text_clear(ret);
    metrics_label_u64(ret, "gpu", c->ordinal);
    metrics_label(ret, "UUID", c->uuid);
}

/* ---- cards ---- */

static void add_cards(struct metrics *m, const struct inventory *inv)
{
    metrics_family(m, "divvy_card_info", METRICS_GAUGE,
                   "Each card, who hands it out (pool), and whether whole or in slices (mode).");
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *c = &inv->cards[i];
        AUTO(text) struct text labels = TEXT_INIT;
        card_labels(&c->card, &labels);
        metrics_label(&labels, "model", board_short_name(&c->card.board));
        metrics_label(&labels, "pool", card_pool_word(c->pool));
        metrics_label(&labels, "mode", card_mode_word(c->mode));
        metrics_row(m, labels.buf, 1);
    }
}

static void add_closed(struct metrics *m, const struct inventory *inv)
{
    static const char *const words[] = { [CLOSED_HEALTH] = "health",
                                         [CLOSED_QUARANTINE] = "quarantine",
                                         [CLOSED_RESERVED] = "reserved",
                                         [CLOSED_MODE] = "reset" };
    metrics_family(m, "divvy_card_closed", METRICS_GAUGE,
                   "1 for each reason why no job starts on a card of the queue now.");
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *c = &inv->cards[i];
        enum card_closed why = CLOSED_POOL;
        if (c->pool != POOL_QUEUE)
            continue;
        while ((why = inventory_card_closed_next(c, why)) != CARD_OPEN) {
            AUTO(text) struct text labels = TEXT_INIT;
            card_labels(&c->card, &labels);
            metrics_label(&labels, "reason", words[why]);
            metrics_row(m, labels.buf, 1);
        }
    }
}

static void add_undecided(struct metrics *m, const struct inventory *inv)
{
    metrics_family(m, "divvy_card_undecided", METRICS_GAUGE,
                   "1 for a sick GPU that stays in service because too many failed at once.");
    for (size_t i = 0; i < inv->card_count; i++) {
        if (!inv->cards[i].undecided)
            continue;
        AUTO(text) struct text labels = TEXT_INIT;
        card_labels(&inv->cards[i].card, &labels);
        metrics_row(m, labels.buf, 1);
    }
}

static void add_slurm_sync(struct metrics *m, const struct divvy_facts *f)
{
    bool needed = false;
    for (size_t i = 0; i < f->inventory->card_count; i++)
        needed |= f->inventory->cards[i].pool == POOL_SLURM;
    metrics_family(m, "divvy_slurm_sync_timestamp_seconds", METRICS_GAUGE,
                   "When divvy slurm sync last succeeded, since 1970; 0 if not since boot.");
    if (needed)
        metrics_row_u64(m, "", (uint64_t)(f->slurm_sync_wall_us / CLOCK_SECOND));
}

static void add_shared(struct metrics *m, const struct inventory *inv)
{
    metrics_family(m, "divvy_card_shared_bytes", METRICS_GAUGE,
                   "Memory of a shared card: promised to those who share it, and free for others.");
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *c = &inv->cards[i];
        uint64_t promised = inventory_promised(c, INT64_MIN), room = sharing_room(&c->card);
        const uint64_t bytes[] = { promised, room > promised ? room - promised : 0 };
        for (int k = 0; k < 2 && (c->mode == MODE_SHARED || c->share_count); k++) {
            AUTO(text) struct text labels = TEXT_INIT;
            card_labels(&c->card, &labels);
            metrics_label(&labels, "state", k ? "free" : "promised");
            metrics_row(m, labels.buf, (double)bytes[k]);
        }
    }
}

static void add_shared_used(struct metrics *m, const struct inventory *inv)
{
    metrics_family(m, "divvy_card_shared_used_bytes", METRICS_GAUGE,
                   "Memory of a shared card that the jobs on it use; missing if the driver does "
                   "not tell it for one of them.");
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *c = &inv->cards[i];
        uint64_t sum = 0;
        bool known = c->mode == MODE_SHARED || c->share_count;
        for (size_t k = 0; k < c->share_count; k++) {
            if (c->shares[k].holder.kind != HOLDER_JOB)
                continue;
            known = known && c->shares[k].used_bytes != SHARE_USED_UNKNOWN;
            sum += c->shares[k].used_bytes;
        }
        AUTO(text) struct text labels = TEXT_INIT;
        card_labels(&c->card, &labels);
        if (known)
            metrics_row(m, labels.buf, (double)sum);
    }
}

/* ---- each part that dcgm-exporter has a row for ---- */

/* The part of a card that dcgm-exporter has a row for: the card, or a GPU instance. */
struct instance {
    const struct inventory_card *card;
    size_t first, count; /* of its slices; count 0: the card */
};

typedef void instance_fn(struct metrics *m, const struct divvy_facts *f, const struct instance *i);

static void each_instance(struct metrics *m, const struct divvy_facts *f, instance_fn *fn)
{
    for (size_t i = 0; i < f->inventory->card_count; i++) {
        const struct inventory_card *c = &f->inventory->cards[i];
        struct instance one = { .card = c };
        fn(m, f, &one);
        for (size_t k = 0; k < c->card.slice_count; k += one.count) {
            one.first = k;
            one.count = 1;
            while (k + one.count < c->card.slice_count &&
                   c->card.slices[k + one.count].gi == c->card.slices[k].gi)
                one.count++;
            if (c->card.slices[k].gi != NOT_AN_INSTANCE) /* it is still to be cut */
                fn(m, f, &one);
        }
    }
}

/* After the card itself those who share it. */
static const struct inventory_part *part_at(const struct instance *i, size_t n)
{
    return i->count ? &i->card->slices[i->first + n]
           : n      ? &i->card->shares[n - 1].part
                    : &i->card->part;
}

static size_t parts_in(const struct instance *i)
{
    return i->count ? i->count : 1 + i->card->share_count;
}

static void instance_labels(const struct instance *i, struct text *ret)
{
    card_labels(&i->card->card, ret);
    if (i->count)
        metrics_label_u64(ret, "GPU_I_ID", i->card->card.slices[i->first].gi);
}

/* ---- health ---- */

static void add_health(struct metrics *m, const struct divvy_facts *f, const struct instance *i)
{
    (void)f; /* it is in the inventory */
    const struct health *worst = &part_at(i, 0)->health;
    for (size_t k = 1; k < i->count; k++)
        if (part_at(i, k)->health.state > worst->state)
            worst = &part_at(i, k)->health;
    if (worst->state == HEALTH_OK)
        return;
    AUTO(text) struct text labels = TEXT_INIT;
    instance_labels(i, &labels);
    metrics_label(&labels, "state", health_state_word(worst->state));
    if (worst->cause != FAULT_NONE)
        metrics_label(&labels, "cause", fault_word(worst->cause));
    if (worst->cause == FAULT_XID)
        metrics_label_u64(&labels, "xid", worst->number);
    metrics_row(m, labels.buf, 1);
}

/* ---- who has what ---- */

/* Once each, in their order: "alice,bob". */
static void add_word(struct text *list, const char *word)
{
    size_t len = strlen(word);
    const char *at = list->buf;
    while ((at = strstr(at, word)) && len) {
        bool begins = at == list->buf || at[-1] == ',';
        if (begins && (at[len] == ',' || at[len] == '\0'))
            return;
        at += len;
    }
    if (!len)
        return;
    text_add(list, list->len ? "," : "");
    text_add(list, word);
}

static void add_number(struct text *list, uint64_t n)
{
    auto_free char *word = text_fmt("%" PRIu64, n);
    add_word(list, word);
}

struct names {
    struct text holder, user, account, job, lease, slurm_job;
    struct text pod[3]; /* as pod_labels has them */
};

static const char *const pod_labels[] = { "namespace", "pod", "container" };

static void names_done(struct names *n)
{
    text_done(&n->holder);
    text_done(&n->user);
    text_done(&n->account);
    text_done(&n->job);
    text_done(&n->lease);
    text_done(&n->slurm_job);
    for (size_t i = 0; i < 3; i++)
        text_done(&n->pod[i]);
}

static void add_pod(struct names *n, const char *pod)
{
    if (!pod || !strchr(pod, '/')) /* such as "time-slicing" */
        return;
    for (size_t i = 0; i < 3; i++) {
        auto_free char *word = text_fmt("%.*s", (int)strcspn(pod, "/"), pod);
        add_word(&n->pod[i], word);
        pod += strlen(word);
        pod += *pod == '/';
    }
}

static void add_names(struct names *n, const struct divvy_facts *f, const struct holder *h)
{
    if (h->kind == HOLDER_NOBODY)
        return;
    struct metrics_holder more = f->holder(f->holder_arg, h);
    add_word(&n->holder, holder_kind_word(h->kind));
    add_word(&n->user, more.user ? more.user : h->user);
    add_word(&n->account, more.account ? more.account : "");
    add_pod(n, more.pod);
    for (size_t i = 0; i < json_array_size(more.containers); i++)
        add_pod(n, json_string_value(json_array_get(more.containers, i)));
    add_word(&n->slurm_job, more.slurm_job ? more.slurm_job : "");
    if (h->kind == HOLDER_JOB)
        add_number(&n->job, h->job_id);
    if (h->kind == HOLDER_LEASE)
        add_number(&n->lease, h->lease_id);
}

uint32_t cards_slurm_job(const struct inventory_card *c, size_t n, uint32_t gi,
                         metrics_slurm_job_fn fn, void *arg)
{
    const struct gpu_process *p = &c->card.processes[n];
    return fn && c->pool != POOL_QUEUE && p->gi == gi ? fn(arg, p->pid) : 0;
}

static void add_slurm_jobs(struct names *n, const struct divvy_facts *f, const struct instance *i)
{
    uint32_t gi = i->count ? i->card->card.slices[i->first].gi : NOT_AN_INSTANCE;
    for (size_t k = 0; k < i->card->card.process_count; k++) {
        uint32_t job = cards_slurm_job(i->card, k, gi, f->slurm_job, f->holder_arg);
        if (job)
            add_number(&n->slurm_job, job);
    }
}

/* An empty label is none to Prometheus, and does not take room on the page. */
static void add_label(struct text *labels, const char *name, const struct text *value)
{
    if (value->len)
        metrics_label(labels, name, value->buf);
}

static void add_holder(struct metrics *m, const struct divvy_facts *f, const struct instance *i)
{
    AUTO(text) struct text labels = TEXT_INIT;
    AUTO(names)
    struct names n = { TEXT_INIT,
                       TEXT_INIT,
                       TEXT_INIT,
                       TEXT_INIT,
                       TEXT_INIT,
                       TEXT_INIT,
                       { TEXT_INIT, TEXT_INIT, TEXT_INIT } };
    for (size_t k = 0; k < (i->count ? i->count : 1); k++)
        add_names(&n, f, &part_at(i, k)->holder);
    instance_labels(i, &labels);
    for (size_t k = 1; !i->count && k < parts_in(i); k++) /* those who share the card */
        add_names(&n, f, &part_at(i, k)->holder);
    if (i->count) {
        const struct card *c = &i->card->card;
        const struct profile *p = board_profile_by_id(&c->board, c->slices[i->first].profile_id);
        metrics_label(&labels, "profile", p ? p->name : "unknown");
    }
    add_slurm_jobs(&n, f, i);
    add_label(&labels, "holder", &n.holder);
    add_label(&labels, "user", &n.user);
    add_label(&labels, "account", &n.account);
    add_label(&labels, "job_id", &n.job);
    add_label(&labels, "lease_id", &n.lease);
    add_label(&labels, "hpc_job", &n.slurm_job);
    for (size_t k = 0; k < 3; k++)
        add_label(&labels, pod_labels[k], &n.pod[k]);
    metrics_row(m, labels.buf, 1);
}

static void add_idle(struct metrics *m, const struct divvy_facts *f, const struct instance *i)
{
    int64_t since = 0;
    bool busy = false;
    for (size_t k = 0; k < parts_in(i); k++) {
        const struct holder *h = &part_at(i, k)->holder;
        if (h->kind != HOLDER_JOB)
            continue;
        int64_t idle = f->holder(f->holder_arg, h).idle_since_boot_us;
        busy |= !idle;
        since = idle > since ? idle : since;
    }
    if (busy || !since || since > f->now.boot_us)
        return;
    AUTO(text) struct text labels = TEXT_INIT;
    instance_labels(i, &labels);
    metrics_row(m, labels.buf, (double)(f->now.boot_us - since) / 1e6);
}

/* ---- programs that nobody started with Divvy ---- */

static bool is_on(const struct metrics_stranger *s, const struct instance *i)
{
    const struct card *c = &i->card->card;
    if (strcmp(s->part->card_uuid, c->uuid) != 0)
        return false;
    return i->count ? s->part->kind == PART_SLICE && s->part->gi == c->slices[i->first].gi
                    : s->part->kind == PART_CARD;
}

static void add_strangers(struct metrics *m, const struct divvy_facts *f, const struct instance *i)
{
    int64_t longest_us = -1;
    AUTO(text) struct text labels = TEXT_INIT, users = TEXT_INIT;
    for (size_t k = 0; k < f->stranger_count; k++) {
        const struct metrics_stranger *s = &f->strangers[k];
        int64_t us = f->now.boot_us - s->since_boot_us;
        if (!is_on(s, i))
            continue;
        add_word(&users, s->user);
        if (us > longest_us)
            longest_us = us;
        if (longest_us < 0)
            longest_us = 0; /* it came after this page was begun */
    }
    if (longest_us < 0)
        return;
    instance_labels(i, &labels);
    add_label(&labels, "user", &users);
    metrics_row(m, labels.buf, (double)longest_us / 1e6);
}

/* ---- all of it ---- */

void cards_metrics(struct metrics *m, const struct divvy_facts *f)
{
    if (!f->inventory)
        return;
    add_cards(m, f->inventory);
    add_closed(m, f->inventory);
    add_undecided(m, f->inventory);
    add_slurm_sync(m, f);
    add_shared(m, f->inventory);
    add_shared_used(m, f->inventory);
    metrics_family(m, "divvy_health_problem", METRICS_GAUGE,
                   "1 for each card and slice that is not well: how it is, and why.");
    each_instance(m, f, add_health);
    metrics_family(m, "divvy_stranger_seconds", METRICS_GAUGE,
                   "For how long a program that is not a Divvy job has been on it.");
    each_instance(m, f, add_strangers);
    metrics_family(m, "divvy_holder_info", METRICS_GAUGE,
                   "Who has each card and slice. To be joined on UUID and GPU_I_ID.");
    each_instance(m, f, add_holder);
    metrics_family(m, "divvy_idle_seconds", METRICS_GAUGE,
                   "For how long the job that has it has done nothing with it.");
    each_instance(m, f, add_idle);
}
