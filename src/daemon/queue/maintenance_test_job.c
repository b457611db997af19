/*
 * A job on a card that did not come back from maintenance: it takes nobody else, and an operator
 * wants to see whether it works. The job was submitted held, and starts there and nowhere else.
 */
#include "daemon/queue/queue.h"

#include <errno.h>
#include <inttypes.h>

#include "daemon/gpus/gpus.h"
#include "daemon/reconfig/blockers.h"
#include "daemon/daemon.h"
#include "daemon/jobs/jobs.h"
#include "daemon/maintenance/maintenance.h"
#include "core/plan/place.h"
#include "core/messages/reason.h"

static int find_place(struct daemon *d, const struct job *j, const struct inventory_card *card,
                      struct sched_decision *ret, struct err *e)
{
    const struct inventory *inv = cards_now(d);
    struct inventory alone = *inv;
    struct inventory_card open = *card;
    struct place_rules rules = { .bans = NULL };
    struct reason why;
    open.quarantined = false;
    alone.cards = &open;
    alone.card_count = 1;
    if (place_request(&alone, &j->request, &rules, &ret->place, &ret->plan, &why) != PLACE_NOW)
        return words_set_err(e, -EBUSY, &why, inv->now);
    ret->job_id = j->id;
    return 0;
}

static int start(struct daemon *d, struct job *j, const struct inventory_card *card, struct err *e)
{
    struct sched_decision s = { .job_id = 0 };
    int r = find_place(d, j, card, &s, e);
    if (r < 0)
        return r;
    if (obstacles_ahead(d, &s.plan))
        r = err_set(e, -EBUSY, "another program has gpu%u open", card->card.ordinal);
    if (r == 0)
        r = store_set_hold(d->store, j->id, JOB_HOLD_NONE, e);
    if (r == 0) {
        j->hold = JOB_HOLD_NONE;
        waits_hold(j);
        if (!jobs_start(d, &s))
            r = turn_refused(d, e);
    }
    sched_decision_done(&s);
    return r;
}

static int try_card(struct daemon *d, const struct maintenance_order *o, struct err *e)
{
    struct job *j = jobs_find(d, o->id);
    const struct inventory_card *card = inventory_card(cards_now(d), o->gpus[0]);
    if (!j || j->state != JOB_PENDING || !j->hold)
        return err_set(e, -EINVAL, "job %" PRIu64 " is not held", o->id);
    if (!card || !maintenance_is_out(d, card->card.uuid))
        return err_set(e, -EINVAL,
                       "gpu%u is not out after maintenance; jobs start there by their "
                       "turn",
                       o->gpus[0]);
    return turn_write(d) ? start(d, j, card, e) : turn_refused(d, e);
}

void trial_op_maintenance(void *ctx, struct api_request *req, const struct api_caller *who,
                          const struct maintenance_order *o)
{
    struct daemon *d = ctx;
    struct owed owed = { .request = req, .kind = OWED_JSON, .err = ERR_INIT };
    if (o->action != MAINTENANCE_TRY) {
        maintenance_op_change(ctx, req, who, o);
        return;
    }
    if (try_card(d, o, &owed.err) < 0)
        owed.kind = OWED_ERROR;
    else
        owed.json = maintenance_op_show(d);
    turn_owe(d, &owed);
}
