/*
 * verify_targets.h - which cards and slices `divvy verify` tries, and as whom.
 *
 * Only what is idle and open to jobs, as it is: no card changes its MIG mode for it. Where a
 * card in MIG mode has no slice, its smallest one is tried, or its largest if another GPU could
 * take the smallest.
 *
 *     struct request parts[VERIFY_TARGETS_MAX];
 *     size_t n = verify_targets_choose(&inv, VERIFY_ALL_GPUS, parts, &busy);
 *
 * Pure.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_TARGETS_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_TARGETS_H

#include "config/divvyd_config.h"
#include "core/gpu/inventory.h"

#define VERIFY_TARGETS_MAX 64u
#define VERIFY_ALL_GPUS UINT32_MAX /* as `gpu` */

/*
 * Requests that together have just the idle parts of the cards that take jobs, or of card `gpu`,
 * whether it takes any or not. Returns how many. *ret_busy: so many cards have no idle part now.
 */
size_t verify_targets_choose(const struct inventory *inv, uint32_t gpu,
                             struct request ret[VERIFY_TARGETS_MAX], size_t *ret_busy);

/* As many of its smallest slice as the card can have. 0: it has slices, or cannot have any. */
size_t verify_targets_smallest_slices(const struct inventory *inv, uint32_t gpu,
                                      struct request ret[VERIFY_TARGETS_MAX]);

/*
 * A request that fits on no card that has a job: a whole card, or the slice that fills one.
 * False: this card's board knows none.
 */
bool verify_targets_full_gpu(const struct inventory *inv, const struct inventory_gpu *c,
                             struct request *ret);

/*
 * A request for `bytes` of shared GPU `c`. False if it could be placed beside a job, which the
 * probe would disturb, or change a GPU's MIG mode.
 */
bool verify_targets_share(const struct inventory *inv, const struct inventory_gpu *c,
                          uint64_t bytes, struct request *ret);

/* False if `r` can get a whole GPU that uses system memory, or may: it reports no total. */
bool verify_targets_may_fill(const struct inventory *inv, const struct request *r);

/* The class that goes last; NULL: that of every job. Borrowed. */
const char *verify_lowest_qos(const struct divvyd_config *config);

#endif
