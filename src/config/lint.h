/*
 * lint.h - what a divvy.yaml allows as a whole and hardly anybody wants on a
 * shared server. Single values that are doubtful stand in the configuration's own
 * remarks when it is read.
 */
#ifndef DIVVY_CONFIG_LINT_H
#define DIVVY_CONFIG_LINT_H

#include "config/divvyd_config.h"
#include "core/gpu/inventory.h"

/*
 * Can one user hold every card for ever (code one_user_holds_all)? He can where his jobs need
 * not end, no limit leaves anything to others, and nobody may push him out. `cards` are
 * those of the queue; 0: not known, and then any limit is taken for one that does.
 * And does a class preempt another one that is never preempted (class_never_preempted), or a rule
 * look at jobs that run longer than any may (rule_never_acts)?
 */
void config_lint(const struct divvyd_config *c, uint64_t gpus, struct config_warnings *ret);

/*
 * The file speaks of new cards. Was it changed since this one got its pool and mode, in a way that
 * the card does not follow (code card_differs)? `said` is what it said then, `says` what it does.
 */
void config_lint_gpu(uint32_t ordinal, const struct config_gpu *is, const struct config_gpu *said,
                     const struct config_gpu *says, struct config_warnings *ret);

/*
 * Does it name cards or boards, and none of them is here (codes card_absent, charge_absent,
 * default_card_absent)? One file may serve many machines: one name that fits is enough.
 */
void config_lint_absent_gpus(const struct divvyd_config *c, const struct inventory *inv,
                             struct config_warnings *ret);

#endif
