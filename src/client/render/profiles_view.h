/*
 * profiles_view.h - how a board can be cut, as a table. Pure.
 */
#ifndef DIVVY_CLIENT_RENDER_PROFILES_VIEW_H
#define DIVVY_CLIENT_RENDER_PROFILES_VIEW_H

#include "client/render/screen.h"
#include "core/gpu/inventory.h"

/* `cards`: those of this board, for the column of what is free now; count 0: no such column. */
void profiles_draw(const struct gpu_model *b, const struct inventory_gpu *const *gpus, size_t count,
                   const struct screen *s, struct text *ret);

/*
 * How many slices of a profile, which is one of the card's own board, jobs
 * could be given on it now: beside what somebody has, with all of the card's
 * engines counted, and with idle slices gone where Divvy made them. Of cards
 * that jobs may not cut, only the idle slices that are there. 0 on a card of
 * another pool than the queue's, or that takes nothing now. Without a daemon
 * nobody knows pools: then what the card has room for.
 */
uint32_t profiles_count_available(const struct inventory_gpu *c, const struct profile *p);

#endif
