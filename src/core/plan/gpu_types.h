/*
 * gpu_types.h - inside plan/: a job gets GPUs of one model where possible (see search_mixes).
 *
 * Programs split their work evenly over what they get, and a card that is
 * slower or smaller than the others holds all of them up. So one kind (the same
 * board) after the other is tried for the whole request, with the cards of all
 * others left out of the stock.
 */
#ifndef DIVVY_CORE_PLAN_GPU_TYPES_H
#define DIVVY_CORE_PLAN_GPU_TYPES_H

#include "core/plan/search_space.h"

bool kind_same(const struct board *a, const struct board *b);

/* Leaves out the cards that the request does not name. */
void kinds_name(struct stock *s, const struct request *r);
/* Leaves out all kinds but this one, or this one. */
void kinds_keep(struct stock *s, const struct board *kind);
void kinds_drop(struct stock *s, const struct board *kind);

/* Are cards of more than one kind open to the question? */
bool kinds_are_several(const struct stock *s);
/* True if the request matches installed GPUs of more than one model, free or not. */
bool kinds_installed_differ(const struct inventory *inv, const struct request *r);

#endif
