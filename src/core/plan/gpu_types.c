#include "core/plan/gpu_types.h"

#include <string.h>

#include "core/gpu/gpu_model_match.h"

bool kind_same(const struct board *a, const struct board *b)
{
    return a == b || strcmp(a->name, b->name) == 0;
}

void kinds_name(struct stock *s, const struct request *r)
{
    for (size_t i = 0; r->card[0] && i < s->card_count; i++)
        s->cards[i].left_out |= !board_means(s->cards[i].board, r->card);
}

void kinds_keep(struct stock *s, const struct board *kind)
{
    for (size_t i = 0; i < s->card_count; i++)
        if (!kind_same(s->cards[i].board, kind))
            s->cards[i].left_out = true;
}

void kinds_drop(struct stock *s, const struct board *kind)
{
    for (size_t i = 0; i < s->card_count; i++)
        if (kind_same(s->cards[i].board, kind))
            s->cards[i].left_out = true;
}

static bool is_open(const struct stock_card *c)
{
    return !c->closed && !c->left_out;
}

bool kinds_are_several(const struct stock *s)
{
    const struct board *first = NULL;
    for (size_t i = 0; i < s->card_count; i++) {
        if (!is_open(&s->cards[i]))
            continue;
        if (first && !kind_same(first, s->cards[i].board))
            return true;
        first = s->cards[i].board;
    }
    return false;
}

bool kinds_installed_differ(const struct inventory *inv, const struct request *r)
{
    const struct board *first = NULL;
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct board *b = &inv->cards[i].card.board;
        if ((first && kind_same(first, b)) || !board_means(b, r->card))
            continue;
        if (first)
            return true;
        first = b;
    }
    return false;
}
