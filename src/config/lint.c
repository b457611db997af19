#include "config/lint.h"

#include <string.h>
#include <strings.h>

#include "core/gpu/gpu_model_match.h"

static bool is_below(uint64_t limit, uint64_t all)
{
    return limit != LIMIT_NONE && (!all || limit < all);
}

/* Do his jobs end, or is something left for others? */
static bool bounds(const struct limits *l, uint64_t cards)
{
    return l->time_us > 0 || is_below(l->cards, cards) || is_below(l->compute_ppm, cards * PPM) ||
           is_below(l->mem_ppm, cards * PPM);
}

static bool account_bounds(const struct divvyd_config *c, const struct config_account *a,
                           uint64_t cards)
{
    for (; a; a = a->parent ? divvyd_config_account(c, a->parent) : NULL)
        if (bounds(&a->limits, cards) || bounds(&a->user_limits, cards))
            return true;
    return false;
}

/* Without accounts everybody has one of his own, with no limits. */
static bool an_account_is_open(const struct divvyd_config *c, uint64_t cards)
{
    for (size_t i = 0; i < c->account_count; i++) {
        const struct config_account *a = &c->accounts[i];
        if ((a->users.count || a->groups.count) && !account_bounds(c, a, cards))
            return true;
    }
    return !c->account_count;
}

static bool a_class_is_open(const struct divvyd_config *c, uint64_t cards)
{
    for (size_t i = 0; i < c->qos_count; i++)
        if (!bounds(&c->qos[i].limits, cards) && !bounds(&c->qos[i].user_limits, cards))
            return true;
    return !divvyd_config_qos(c, QOS_DEFAULT);
}

/* How a job is preempted is up to its own class, which says "never" by default. */
static void add_dead_classes(const struct divvyd_config *c, struct remarks *ret)
{
    for (size_t i = 0; i < c->qos_count; i++) {
        const struct qos *q = &c->qos[i];
        for (char **w = q->preempts; w && *w; w++) {
            const struct qos *other = divvyd_config_qos(c, *w);
            if (!other || other->preempt == PREEMPT_NEVER)
                remarks_add(ret, "class_never_preempted",
                            "class %s cannot preempt jobs of class %s, because %s does not say how "
                            "they are stopped; write qos: {%s: {preempt: requeue}}, or cancel",
                            q->name, *w, *w, *w);
        }
    }
}

/* What looks at jobs that no job can be: each ends by max_time before. */
static void add_late_rules(const struct divvyd_config *c, struct remarks *ret)
{
    const struct {
        const char *key, *why;
        int64_t us;
    } rules[] = {
        { "keep: for", "each job is short, and nothing is kept",
          c->keep.part_ppm ? c->keep.for_us : 0 },
        { "idle: after", "each job ends before that", c->idle.after_us },
    };
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        AUTO(text) struct text is = TEXT_INIT, most = TEXT_INIT;
        if (!c->max_time_us || rules[i].us < c->max_time_us)
            continue;
        text_add_limit(&is, rules[i].us);
        text_add_limit(&most, c->max_time_us);
        remarks_add(ret, "rule_never_acts",
                    "%s: %s never acts, because %s; write less than max_time, which is %s",
                    rules[i].key, is.buf, rules[i].why, most.buf);
    }
}

void doubts_add(const struct divvyd_config *c, uint64_t cards, struct remarks *ret)
{
    add_dead_classes(c, ret);
    add_late_rules(c, ret);
    if (!c->max_time_us && !c->preempt_shares && !bounds(&c->limits, cards) &&
        !bounds(&c->user_limits, cards) && an_account_is_open(c, cards) &&
        a_class_is_open(c, cards))
        remarks_add(ret, "one_user_holds_all",
                    "one user can keep every card for ever, because jobs have no time limit; on a "
                    "shared server write max_time: 7d, and user_limits: {compute: 50%%}");
}

static void add_card(uint32_t ordinal, const char *what, const char *is, const char *says,
                     struct remarks *ret)
{
    remarks_add(ret, "card_differs",
                "gpu%u has %s %s; divvy.yaml says %s, but only to new cards. To change this one: "
                "divvy %s gpu%u %s; to let the file decide at each start: cards: {managed: yes}",
                ordinal, what, is, says, what, ordinal, says);
}

void doubts_add_card(uint32_t ordinal, const struct config_card *is, const struct config_card *said,
                     const struct config_card *says, struct remarks *ret)
{
    if (says->pool != said->pool && says->pool != is->pool)
        add_card(ordinal, "pool", card_pool_word((enum card_pool)is->pool),
                 card_pool_word((enum card_pool)says->pool), ret);
    if (says->mode != said->mode && says->mode != is->mode)
        add_card(ordinal, "mode", card_mode_word((enum card_mode)is->mode),
                 card_mode_word((enum card_mode)says->mode), ret);
}

static bool names_card(const struct divvyd_config *c, const struct card *card)
{
    for (size_t i = 0; i < c->card_count; i++)
        if (strcmp(c->cards[i].which, card->uuid) == 0 ||
            strcmp(c->cards[i].which, card->bus_id) == 0)
            return true;
    return false;
}

static bool names_board(const struct divvyd_config *c, const struct board *b)
{
    for (size_t i = 0; i < c->charge_count; i++)
        if (strcasecmp(c->charges[i].board, b->name) == 0 ||
            strcasecmp(c->charges[i].board, board_short_name(b)) == 0)
            return true;
    return false;
}

void doubts_add_absent(const struct divvyd_config *c, const struct inventory *inv,
                       struct remarks *ret)
{
    bool cards = !c->card_count, charges = !c->charge_count, kind = !c->default_card;
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct card *card = &inv->cards[i].card;
        cards = cards || names_card(c, card);
        charges = charges || names_board(c, &card->board);
        kind = kind || board_means(&card->board, c->default_card);
    }
    if (!inv->card_count)
        return;
    const char *here = board_short_name(&inv->cards[0].card.board);
    if (!cards)
        remarks_add(
            ret, "card_absent",
            "cards: this machine has no card %s, so that entry has no effect; divvy gpus --json "
            "lists those that it has",
            c->cards[0].which);
    if (!charges)
        remarks_add(ret, "charge_absent",
                    "charge: no card of this machine is called %s, so it counts as 1; write the "
                    "name as divvy gpus shows it: %s",
                    c->charges[0].board, here);
    if (!kind)
        remarks_add(ret, "default_card_absent",
                    "default_card: no card of this machine is a %s, so jobs that name no card are "
                    "refused; there is %s",
                    c->default_card, here);
}
