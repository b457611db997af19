/*
 * list_stream_parser.h - splits a Kubernetes list into its items while it is being received. Pure.
 *
 * Parsed JSON takes many times the memory of its text, so a page of pods is never parsed whole.
 * The splitter only tracks strings and nesting; the JSON parser validates what it produces.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_LIST_STREAM_PARSER_H
#define DIVVY_KUBERNETES_TRANSPORT_LIST_STREAM_PARSER_H

#include "base/text.h"

/* Zeroed at the start of a response. */
struct list_split {
    size_t depth;
    bool quoted, escaped;
    bool in_array; /* the current member of the top-level object is an array */
};

/* Appends each item as one line to `lines`, and the rest, with 0 for each item, to `envelope`. */
void list_split_feed(struct list_split *s, const char *data, size_t len, struct text *lines,
                     struct text *envelope);

#endif
