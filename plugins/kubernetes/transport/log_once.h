/*
 * log_once.h - deduplicates the error logs of an operation that is retried.
 *
 *     if (log_once_is_new(p->last_error, sizeof p->last_error, why))
 *         log_line(LOG_WARN, "%s is not registered: %s", p->resource, why);
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_LOG_ONCE_H
#define DIVVY_KUBERNETES_TRANSPORT_LOG_ONCE_H

#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"

/* True if `text` differs from the previous one. Stores as much of it as fits; "" resets. */
static inline bool log_once_is_new(char *last, size_t size, const char *text)
{
    auto_free char *before = text_dup(last);
    text_fit(last, size, text);
    return strcmp(before, last) != 0;
}

#endif
