/*
 * gpu_types.h - inside plan/: a job gets GPUs of one model where possible (see search_mixes_models).
 *
 * Programs split their work evenly over what they get, and a card that is
 * slower or smaller than the others holds all of them up. So one kind (the same
 * board) after the other is tried for the whole request, with the cards of all
 * others left out of the stock.
 */
#ifndef DIVVY_CORE_PLAN_GPU_TYPES_H
#define DIVVY_CORE_PLAN_GPU_TYPES_H

#include "core/plan/search_space.h"

bool gpu_types_equal(const struct gpu_model *a, const struct gpu_model *b);

/* Leaves out the cards that the request does not name. */
void gpu_types_filter_requested(struct search_space *s, const struct request *r);
/* Leaves out all kinds but this one, or this one. */
void gpu_types_keep_only(struct search_space *s, const struct gpu_model *kind);
void gpu_types_exclude(struct search_space *s, const struct gpu_model *kind);

/* Are cards of more than one kind open to the question? */
bool gpu_types_several_eligible(const struct search_space *s);
/* True if the request matches installed GPUs of more than one model, free or not. */
bool gpu_types_several_installed(const struct inventory *inv, const struct request *r);

#endif
