/*
 * mig_fit.h - would these GPU instances fit on a card, and if not, what is in the way?
 *
 * As the driver does it when nobody names places: one after the other, each at the first
 * free place of the driver's own order. So a small one may end up where a large one needs
 * to be, though all would fit in another order.
 */
#ifndef DIVVY_DOCTOR_MIG_FIT_H
#define DIVVY_DOCTOR_MIG_FIT_H

#include "base/text.h"
#include "core/gpu/gpu.h"
#include "core/plan/occupancy.h"

#define MIG_FIT_MAX 16u /* instances in one command, or on a card */
#define MIG_FIT_ANYWHERE UINT32_MAX

struct mig_fit_request {
    const struct profile *profile;
    uint32_t start; /* where it is to be; MIG_FIT_ANYWHERE */
};

struct mig_fit_result {
    bool known;          /* false: the driver's order is not known, and it matters */
    bool fits;           /* as it is typed */
    bool fits_elsewhere; /* all of them, at `starts`, and nothing has to go */
    uint32_t starts[MIG_FIT_MAX];
    bool fits_without_idle;     /* once these instances are gone, which nobody uses */
    uint32_t idle[MIG_FIT_MAX]; /* their ids */
    size_t idle_count;
};

/* `empty`: as if nothing were on the card. At most MIG_FIT_MAX wants. */
void mig_fit_check(const struct gpu *c, const struct mig_fit_request *wants, size_t count,
                   bool empty, struct mig_fit_result *ret);

/* "1g.10gb and 2g.20gb": what could still be made, one at a time; "nothing". */
void mig_fit_format_free(struct text *t, const struct gpu *c);

#endif
