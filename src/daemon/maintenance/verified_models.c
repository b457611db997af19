/* Kinds of cards that were cut, filled and cleared here, each with the driver of that time. */
#include "daemon/maintenance/state.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/gpus/gpus.h"
#include "daemon/store/meta.h"

#define META "tried"
#define KINDS_MAX 64u /* the oldest are forgotten */

int tried_load(struct daemon *d, struct err *e)
{
    return store_meta_json(d->store, META, "the store's tried cards", &d->maintenance->tried, e);
}

/* "A100-SXM4-80GB, driver 535.129.03" */
static char *kind_of(const struct daemon *d, const struct card *c)
{
    return text_fmt("%s, driver %s", board_short_name(&c->board), cards_driver_version(d));
}

static bool has(const json_t *kinds, const char *kind)
{
    for (size_t i = 0; i < json_array_size(kinds); i++)
        if (text_same(json_string_value(json_array_get(kinds, i)), kind))
            return true;
    return false;
}

static bool can_be_cut(const struct inventory_card *c)
{
    return c->card.mig_capable && card_mode_cuts(c->mode) && !c->card.slice_count &&
           inventory_card_closed(c) == CARD_OPEN && inventory_card_free(c);
}

json_t *tried_new(struct daemon *d)
{
    const struct inventory *inv = cards_now(d);
    auto_json json_t *listed = json_array();
    json_t *list = json_array();
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *c = &inv->cards[i];
        auto_free char *kind = kind_of(d, &c->card);
        if (!can_be_cut(c) || has(d->maintenance->tried, kind) || has(listed, kind))
            continue;
        json_t *j = json_object();
        json_put_u64(j, "gpu", c->card.ordinal);
        json_put_text(j, "kind", kind);
        json_add(list, j);
        json_add(listed, json_string(kind));
    }
    return list;
}

int tried_pass(struct daemon *d, uint32_t ordinal, struct err *e)
{
    struct maintenance *m = d->maintenance;
    const struct inventory_card *c = inventory_card(cards_now(d), ordinal);
    if (!c)
        return err_set(e, -ENOENT, "there is no gpu%u here; divvy gpus shows what there is",
                       ordinal);
    auto_free char *kind = kind_of(d, &c->card);
    if (has(m->tried, kind))
        return 0;
    if (!json_is_array(m->tried)) {
        json_decref(m->tried);
        m->tried = json_array();
    }
    if (json_array_size(m->tried) >= KINDS_MAX)
        (void)json_array_remove(m->tried, 0); /* there is one */
    json_add(m->tried, json_string(kind));
    auto_free char *text = json_dumps(m->tried, JSON_COMPACT);
    return store_set_meta(d->store, META, text ? text : "[]", e);
}
