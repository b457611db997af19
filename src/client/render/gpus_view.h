/*
 * gpus_view.h - the output of `divvy gpus`. No I/O.
 *
 * On a terminal, each GPU has one line. Below it, its slices are drawn to scale at their positions
 * among the GPU's memory units, with their holders. Other output has one row of columns per GPU,
 * slice and share. Unknown values are "n/a". A faulty GPU shows the reason and does not prevent the
 * others from being listed.
 */
#ifndef DIVVY_CLIENT_RENDER_GPUS_VIEW_H
#define DIVVY_CLIENT_RENDER_GPUS_VIEW_H

#include <jansson.h>

#include "client/render/terminal_capabilities.h"
#include "core/gpu/inventory.h"

struct booking;

struct gpus_view_options {
    const struct screen *screen;
    bool details; /* also show UUIDs, bus IDs and the memory of each slice */
    /* Returns a user name, valid until the next call, or NULL to show the UID. */
    const char *(*user_name)(uid_t uid, void *arg);
    void *user_arg;
    const struct booking *bookings; /* by their next start */
    size_t booking_count;
};

void gpus_draw(const struct inventory *inv, const struct gpus_view_options *options,
               struct text *ret);

/* Returns the current state: "whole", "slices" or "shared"; "n/a" for a lost GPU. */
const char *gpus_sharing_text(const struct inventory_gpu *c);

/*
 * Appends a holder: "#41 alice serve 2h13m", "idle", "pid 8121 python3 (dave) is not a Divvy job".
 */
void gpus_add_holder(struct text *t, const struct inventory *inv, const struct inventory_gpu *c,
                     const struct holder *h, const struct gpus_view_options *options);
/* Appends the jobs that are paused off a GPU that has some: "#57 bob train 41m, and 2 more". */
void gpus_add_paused(struct text *t, const struct inventory *inv, const struct inventory_gpu *c);
/* True if `in_the_way` is news. A paused job keeps the MIG mode, which not every GPU has. */
static inline bool gpus_shows_blocker(const struct inventory_gpu *c)
{
    return c->in_the_way[0] && (!c->paused_count || c->gpu.mig_capable);
}

/* The driver's health status if it reports a problem, else Divvy's own. */
const char *gpus_health_word(const struct inventory_gpu *c);
/*
 * The inventory has the scheduler's view, in which a sick GPU that stays in service is suspect.
 * Returns the GPU's object in `health` (GET /v1/health, or NULL) if that has a worse state, or NULL.
 */
const json_t *gpus_worse_health(const json_t *health, uint32_t ordinal, enum health_state state);

#endif
