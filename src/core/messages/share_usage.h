/*
 * share_usage.h - what somebody has of a shared card's memory, beside what he was promised.
 *
 *     "3.1 GiB of 4.0 GiB", "6.1 GiB, more than the 4.0 GiB promised"
 */
#ifndef DIVVY_CORE_MESSAGES_SHARE_USAGE_H
#define DIVVY_CORE_MESSAGES_SHARE_USAGE_H

#include <stdint.h>

#include "base/text.h"

void format_share_usage(struct text *t, uint64_t used_bytes, uint64_t share_limit_bytes);

#endif
