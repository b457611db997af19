/*
 * request_options.h - the column gpu_options of a trace: the parts of a request that have no column
 * of their own, named as in `divvy submit` and separated by spaces.
 *
 *     tasks=4 spread card=a100,h100
 *
 * The words are gpu-mem=SIZE (the least memory of each whole GPU), tasks=N, card=TYPES, dedicated,
 * exact, or-7g, spread and try-shim. A type may contain spaces, so card comes last.
 */
#ifndef DIVVY_CORE_REPLAY_REQUEST_OPTIONS_H
#define DIVVY_CORE_REPLAY_REQUEST_OPTIONS_H

#include "core/gpu/gpu_request.h"

/* Appends nothing if the other columns say everything. */
void request_options_add_text(struct text *t, const struct request *r);
/* Adds the options to a request from the other columns. Fails with -EINVAL, and changes nothing. */
int request_options_parse(const char *text, struct request *r, struct err *e);

#endif
