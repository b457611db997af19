/*
 * gpus_view.h - the cards as a picture, or as columns. Pure.
 *
 * On a terminal each card is a line, and below it its slices, drawn to scale
 * at their true place among the card's memory units, with their holders.
 * Elsewhere each card and each slice is one row of columns. What is not known
 * is "n/a"; a card in trouble says why and never hides the others.
 */
#ifndef DIVVY_CLIENT_RENDER_GPUS_VIEW_H
#define DIVVY_CLIENT_RENDER_GPUS_VIEW_H

#include "client/render/screen.h"
#include "core/gpu/inventory.h"

struct gpus_view_options {
    const struct screen *screen;
    bool details; /* UUIDs, bus ids and memory of each slice as well */
    /* Name of a user, borrowed until the next call; NULL: unknown, shown as a number. */
    const char *(*user_name)(uid_t uid, void *arg);
    void *user_arg;
};

void gpus_draw(const struct inventory *inv, const struct gpus_view_options *look, struct text *ret);

/* "whole" or "slices" as it is now; "n/a" for a card that is lost. */
const char *gpus_sharing_text(const struct inventory_gpu *c);

/* Who has it: "#41 alice serve 2h13m", "idle", "pid 8121 python3 (dave) is not a Divvy job". */
void gpus_add_holder(struct text *t, const struct inventory *inv, const struct inventory_gpu *c,
                     const struct holder *h, const struct gpus_view_options *look);

#endif
