/* What people are told of ill cards, and what they say of them. */
#include <errno.h>
#include <string.h>

#include "daemon/api/api.h"
#include "base/log.h"
#include "daemon/health/state.h"
#include "daemon/users/users.h"
#include "core/proto/health_request.h"
#include "core/job/config_warning.h"
#include "core/messages/health.h"

#define EVENTS_TOLD 50u /* of each card */

static json_t *moment(int64_t wall_us)
{
    return wall_us ? json_integer(wall_us) : json_null();
}

/* ---- what is told ---- */

static void put_health(json_t *j, const struct health *h)
{
    AUTO(text) struct text t = TEXT_INIT;
    words_add_health(&t, h);
    json_put_text(j, "state", health_state_word(h->state));
    json_put_text(j, "cause", h->state == HEALTH_OK ? NULL : fault_word(h->cause));
    json_put(j, "since_wall_us", moment(h->since_wall_us));
    json_put_text(j, "reason", t.len ? t.buf : NULL);
    json_put_text(j, "cleared_by",
                  h->state == HEALTH_OK ? NULL : words_cleared_by(health_cleared_by(h)));
}

/* `s` NULL: the card's. */
static char *address_of(const struct card *c, const struct slice *s)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct part part = s ? part_of_slice(c, s, 0) : part_of_card(c);
    part_add_text(&t, &part);
    return text_dup(t.buf);
}

struct telling {
    const struct daemon *d;
    const struct card *card;
    json_t *list;
};

static int add_event(const struct fault_row *row, void *arg)
{
    const struct telling *told = arg;
    const struct fault *f = &row->fault;
    AUTO(text) struct text what = TEXT_INIT;
    const struct slice *s = patient_slice_gone(told->d, row) ? NULL : patient_slice(told->d, f);
    auto_free char *where = address_of(told->card, s);
    json_t *j = json_object();
    words_add_fault(&what, f->kind, f->number);
    json_put_i64(j, "wall_us", f->wall_us);
    json_put_text(j, "where", where);
    json_put(j, "gi", f->gi == NOT_AN_INSTANCE ? json_null() : json_integer(f->gi));
    json_put_text(j, "kind", fault_word(f->kind));
    json_put_u64(j, "number", f->number);
    json_put_text(j, "text", what.buf);
    json_put(j, "pid", f->pid ? json_integer(f->pid) : json_null());
    json_put(j, "job", row->job_id ? json_integer((json_int_t)row->job_id) : json_null());
    json_put_text(j, "user", row->user[0] ? row->user : NULL);
    json_put_bool(j, "counts", row->lasts && !row->over_wall_us);
    json_put(j, "over_wall_us", moment(row->over_wall_us));
    json_put_text(j, "over", row->over[0] ? row->over : NULL);
    json_add(told->list, j);
    return 0;
}

static json_t *slices_to_json(const struct patient *p, const struct card *c)
{
    json_t *list = json_array();
    for (size_t i = 0; i < p->part_count; i++) {
        auto_free char *where = address_of(c, card_slice(c, p->parts[i].gi, p->parts[i].ci));
        json_t *j = json_object();
        json_put_text(j, "where", where);
        put_health(j, &p->parts[i].health);
        json_add(list, j);
    }
    return list;
}

static json_t *card_health_to_json(struct daemon *d, const struct card_memory *m)
{
    struct err e = ERR_INIT;
    const struct patient *p = patient_of(d, m->row.uuid);
    json_t *j = json_object();
    struct telling told = { .d = d, .card = &m->last, .list = json_array() };
    json_put_u64(j, "gpu", m->row.ordinal);
    json_put_text(j, "uuid", m->row.uuid);
    put_health(j, &p->health);
    json_put_bool(j, "takes_jobs", health_takes_jobs(p->health.state) || patient_stays_in(d, p));
    json_put_bool(j, "asks", p->asks);
    json_put_text(j, "trouble", p->trouble[0] ? p->trouble : NULL);
    json_put(j, "slices", slices_to_json(p, &m->last));
    if (store_each_fault_of(d->store, m->row.uuid, EVENTS_TOLD, add_event, &told, &e) < 0)
        log_line(LOG_ERROR, "the store's faults: %s", e.text);
    json_put(j, "events", told.list);
    return j;
}

json_t *health_op_show(void *ctx)
{
    struct daemon *d = ctx;
    json_t *j = json_object();
    json_t *cards = json_array();
    for (size_t i = 0; i < cards_count(d); i++)
        if (cards_at(d, i)->seen)
            json_add(cards, card_health_to_json(d, cards_at(d, i)));
    json_put_bool(j, "quarantine", d->config.health.quarantine);
    json_put_bool(j, "resets", d->config.health.resets);
    json_put(j, "cards", cards);
    return j;
}

void health_doubts(const struct daemon *d, struct remarks *ret)
{
    for (size_t i = 0; d->health && i < d->health->count; i++) {
        const struct patient *p = d->health->list[i];
        const struct card_memory *m = cards_find(d, p->uuid);
        if (m && p->asks)
            remarks_add(ret, "card_undecided",
                        "gpu%u is sick and still takes jobs, because many cards fell ill at once; "
                        "'divvy health' asks what to do",
                        m->row.ordinal);
    }
}

/* ---- what is said ---- */

static struct card_memory *card_of(const struct daemon *d, uint32_t ordinal)
{
    for (size_t i = 0; i < cards_count(d); i++)
        if (cards_at(d, i)->row.ordinal == ordinal)
            return cards_at(d, i);
    return NULL;
}

void health_put_back(struct daemon *d, uint32_t ordinal, const char *who)
{
    const struct card_memory *m = card_of(d, ordinal);
    if (m && !health_takes_jobs(patient_of(d, m->row.uuid)->health.state))
        health_clear(d, m->row.uuid, who);
}

static void take_out(struct daemon *d, const struct card_memory *m, const char *who)
{
    struct fault f = { .kind = FAULT_BY_HAND,
                       .gi = NOT_AN_INSTANCE,
                       .ci = NOT_AN_INSTANCE,
                       .wall_us = clock_now().wall_us };
    struct patient *p = patient_of(d, m->row.uuid);
    text_fit(f.card_uuid, sizeof f.card_uuid, m->row.uuid);
    log_line(LOG_NOTE, "gpu%u was taken out by %s", m->row.ordinal, who);
    p->out_wall_us = f.wall_us;
    p->asks = false;
    health_fault(d, &f);
}

static int change(struct daemon *d, const char *who, const struct health_order *o, struct err *e)
{
    if (!turn_write(d))
        return turn_refused(d, e);
    for (size_t i = 0; i < o->count; i++)
        if (!card_of(d, o->gpus[i]))
            return err_set(e, -ENOENT, "there is no gpu%u here; divvy gpus shows what there is",
                           o->gpus[i]);
    for (size_t i = 0; i < o->count; i++) {
        const struct card_memory *m = card_of(d, o->gpus[i]);
        if (o->action == HEALTH_TAKE_OUT)
            take_out(d, m, who);
        else
            health_clear(d, m->row.uuid, who);
    }
    cards_changed(d);
    return 0;
}

void health_op_change(void *ctx, struct api_request *req, const struct api_caller *who,
                      const struct health_order *o)
{
    struct daemon *d = ctx;
    struct err e = ERR_INIT;
    if (change(d, user_name(d, who->uid), o, &e) < 0)
        turn_owe_error(d, req, &e);
    else
        turn_owe(d, &(struct owed){ .request = req, .kind = OWED_JSON, .json = health_op_show(d) });
}
