/*
 * Drivers before 550 list MIG profiles only while MIG is on, and a job cannot request a profile
 * that is unknown. For a GPU without a board file, MIG is therefore enabled once; the driver
 * process remembers the profiles. In mode auto it is disabled again afterwards.
 */
#include "daemon/layouts/state.h"

#include "base/log.h"

#define HOPPER_CC_MAJOR 9
#define DISCOVERIES_MAX                                                                            \
    8 /* per GPU: a driver process that keeps restarting must not cause a loop */

static bool is_idle(const struct inventory_card *c)
{
    return inventory_card_closed(c) == CARD_OPEN && inventory_card_free(c) && !c->reserved[0] &&
           !c->no_turn && !c->mode_stays && !c->card.slice_count;
}

/* Ampere changes its mode by a reset, which only mode slices justifies. */
static bool needs_discovery(const struct inventory_card *c)
{
    const struct board *b = &c->card.board;
    bool allowed =
        c->mode == MODE_SLICES || (c->mode == MODE_AUTO && b->cc_major >= HOPPER_CC_MAJOR);
    return allowed && c->card.mig_capable && !c->card.mig_now && !b->profile_count;
}

static bool plan_mode(struct daemon *d, struct inventory_card *c, enum card_mode mode,
                      struct plan *ret)
{
    const struct layout_wish wish = { .has_mode = true, .mode = mode };
    AUTO(layout_change) struct layout_change change = LAYOUT_CHANGE_INIT;
    if (!is_idle(c))
        return false;
    layouts_plan_card(d, c, &wish, &change);
    for (size_t i = 0; change.verdict == LAYOUT_TO_DO && i < change.steps.count; i++)
        plan_add_step(ret, &change.steps.steps[i]);
    return ret->count > 0;
}

void discovery_plan(struct daemon *d, struct plan *ret)
{
    struct inventory *inv = cards_inventory(d);
    for (size_t i = 0; i < inv->card_count && !ret->count; i++) {
        struct inventory_card *c = &inv->cards[i];
        struct keep *k = keeps_of(d, c->card.uuid);
        bool tried =
            (k->discovering && k->discovery_mode == c->mode) || k->discoveries == DISCOVERIES_MAX;
        if (k->discovering && c->card.board.profile_count) {
            k->discovering = false;
            if (c->mode == MODE_AUTO)
                (void)plan_mode(d, c, MODE_WHOLE, ret); /* MIG stays on if a job came first */
        } else if (!tried && needs_discovery(c) && plan_mode(d, c, MODE_SLICES, ret)) {
            k->discovering = true;
            k->discoveries++;
            k->discovery_mode = c->mode;
            log_line(LOG_NOTE, "gpu%u: enabling MIG to query its profiles", c->card.ordinal);
        }
    }
}

void discovery_cut_over(const struct apply *a)
{
    if (a->state != APPLY_DONE)
        log_line(LOG_WARN, "cannot query MIG profiles: %s", a->failure);
}
