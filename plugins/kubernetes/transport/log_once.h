/*
 * log_once.h - a trouble that stays is told once, though what it hinders is tried again each second.
 *
 *     if (log_once_is_new(p->trouble, sizeof p->trouble, why))
 *         log_line(LOG_WARN, "%s is not registered: %s", p->resource, why);
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_LOG_ONCE_H
#define DIVVY_KUBERNETES_TRANSPORT_LOG_ONCE_H

#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"

/* Is it another text than the last one? Remembers as much of it as fits; "" forgets. */
static inline bool log_once_is_new(char *last, size_t size, const char *text)
{
    auto_free char *before = text_dup(last);
    text_fit(last, size, text);
    return strcmp(before, last) != 0;
}

#endif
