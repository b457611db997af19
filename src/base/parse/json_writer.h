/*
 * json_writer.h - serializes JSON, byte for byte as json_dumps(JSON_COMPACT) does.
 *
 * json_dumps decodes every character and keeps a hash table to detect cycles. This takes about a
 * third of its instructions: it writes structure, integers and plain ASCII itself, and leaves
 * escapes and real numbers to jansson.
 */
#ifndef DIVVY_BASE_PARSE_JSON_WRITER_H
#define DIVVY_BASE_PARSE_JSON_WRITER_H

#include <jansson.h>

/* `json` must have no cycle. NULL if it is NULL or has invalid UTF-8. Caller frees. */
char *json_write_compact(json_t *json);

#endif
