/* Whoever wants the cards as they are, and not as they were when they were last looked at. */
#include "daemon/handlers/state.h"
#include "daemon/gpus/gpus.h"

#include <errno.h>
#include <stdlib.h>

#include "daemon/handlers/history_worker.h"
#include "core/proto/gpu_json.h"

#define LATE_US (5 * CLOCK_SECOND) /* then the last picture will do: a card that hangs is in it */

void looks_op(void *ctx, struct api_request *req)
{
    struct daemon *d = ctx;
    ARRAY_ROOM(d->answers->lookers, d->answers->looker_alloc, d->answers->looker_count + 1);
    d->answers->lookers[d->answers->looker_count++] =
        (struct looker){ .request = req, .asked_boot_us = clock_now().boot_us };
    children_refresh(cards_children(d));
}

static bool may_come(const struct daemon *d)
{
    return cards_children(d)->watch.child && !cards_trouble(d);
}

void answers_turn(struct daemon *d)
{
    size_t kept = 0;
    int64_t late = clock_now().boot_us - LATE_US;
    for (size_t i = 0; i < d->answers->looker_count; i++) {
        const struct looker *l = &d->answers->lookers[i];
        struct owed o = { .request = l->request, .kind = OWED_JSON };
        const struct inventory *inv = NULL;
        bool seen = cards_seen(d) && cards_taken(d).boot_us > l->asked_boot_us;
        if (!seen && may_come(d) && l->asked_boot_us > late)
            d->answers->lookers[kept++] = *l;
        else if (answers_inventory(d, &inv, &o.err) == 0)
            o.json = inventory_to_json(inv);
        else
            o.kind = OWED_ERROR;
        if (o.json || o.kind == OWED_ERROR)
            turn_owe(d, &o);
    }
    d->answers->looker_count = kept;
}

void answers_close(struct daemon *d)
{
    struct answers *a = d->answers;
    struct err e = ERR_INIT;
    if (!a)
        return;
    (void)err_set(&e, -ESHUTDOWN, "divvyd is stopping");
    for (size_t i = 0; i < a->looker_count; i++)
        api_answer_error(a->lookers[i].request, &e);
    archive_done(d);
    answers_forget(d);
    free(a->lookers);
    free(a->words);
    free(a);
    d->answers = NULL;
}
