/*
 * share_usage.h - the text for the memory usage of a GPU share, compared with its limit.
 *
 *     "3.1 GiB of 4.0 GiB", "6.1 GiB, over its limit of 4.0 GiB"
 */
#ifndef DIVVY_CORE_MESSAGES_SHARE_USAGE_H
#define DIVVY_CORE_MESSAGES_SHARE_USAGE_H

#include <stdint.h>

#include "base/text.h"

void format_share_usage(struct text *t, uint64_t used_bytes, uint64_t share_limit_bytes);

#endif
