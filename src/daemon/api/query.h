/*
 * query.h - reads the query parameters of a request into a struct, from one row for each.
 *
 *     #define FILTER(member) JSON_AT(struct job_filter, member)
 *     static const struct query_row filter_rows[] = {
 *         { "user", FILTER(user) },
 *         { "limit", FILTER(limit), .min = 1, .max = JOB_LIST_MAX },
 *         { "order", FILTER(by_start), .names = { "id", "start" }, .expected = "id or start" },
 *         { NULL },
 *     };
 *
 * The member's C type decides what is accepted: "true" or "false", a whole number, or a name that
 * fits the char array. Unknown, repeated and empty parameters are rejected, so that a typo is never
 * silently ignored.
 */
#ifndef DIVVY_DAEMON_API_QUERY_H
#define DIVVY_DAEMON_API_QUERY_H

#include "base/parse/json_table.h"

#define QUERY_PARAMETERS_MAX 16
#define QUERY_NAMES_MAX 3

/* Decoded parameters. The strings are borrowed. */
struct api_query {
    struct query_parameter {
        const char *key;
        const char *value; /* NULL: no "=" */
    } parameters[QUERY_PARAMETERS_MAX];
    size_t count;
};

struct query_row {
    const char *key;
    struct json_member at;              /* JSON_AT */
    uint64_t min, max;                  /* of a number; a `max` of 0: INT32_MAX or INT64_MAX */
    const char *names[QUERY_NAMES_MAX]; /* of the values 0, 1, … of an enum or a bool */
    const char *expected;               /* with `names`: completes "KEY must be " */
    int (*read)(const char *text, void *member, struct err *e); /* replaces all of the above */
};

/*
 * Members whose parameter is absent keep their value. NULL `rows` accepts no parameter. After a
 * failure the object is partly read. -EINVAL, -ERANGE.
 */
int query_read(const struct query_row *rows, const struct api_query *query, void *object,
               struct err *e);

#endif
