/* call_route.h - calls the handler of a route without HTTP, and without its permission check. */
#ifndef DIVVY_TESTS_LIB_CALL_ROUTE_H
#define DIVVY_TESTS_LIB_CALL_ROUTE_H

#include <string.h>

#include "daemon/api/route.h"

/* `path` is spelled as in the table, and its {} is 1. The handler must accept the body. */
static inline void call_route(struct daemon *d, const struct api_route *table, const char *path,
                              const struct api_caller *who, json_t *take_body)
{
    while (strcmp(table->path, path) != 0)
        table++;
    struct route_call c = { .route = table, .who = who, .id = 1, .body = take_body };
    struct err e = ERR_INIT;
    assert_int_equal(table->handler(d, &c, &e), 0);
    json_decref(take_body);
}

#endif
