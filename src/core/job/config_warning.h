/*
 * config_warning.h - what Divvy accepts and asks about: settings that are allowed and
 * that hardly anybody means.
 *
 * A remark never stops anything. Each has a code, which scripts may look for and
 * which stays as it is, and a sentence for people with what would be better.
 * `divvyd --check`, the log and `divvy status` tell the same ones.
 *
 *     struct remarks r = REMARKS_INIT;
 *     remarks_add(&r, "time_without_unit", "retention: 30 what? …");
 *     remarks_done(&r);
 */
#ifndef DIVVY_CORE_JOB_CONFIG_WARNING_H
#define DIVVY_CORE_JOB_CONFIG_WARNING_H

#include <jansson.h>
#include <stddef.h>

#include "base/text.h"

#define REMARK_CONFIG_CHANGED "config_changed" /* divvy.yaml is not in force */

struct remark {
    char *code; /* "time_without_unit": lower case, digits and _ */
    char *text; /* one sentence, without a newline */
};

struct remarks {
    struct remark *list;
    size_t count, alloc;
};
#define REMARKS_INIT                                                                               \
    {                                                                                              \
        .list = NULL                                                                               \
    }

void remarks_add(struct remarks *r, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Copies those of `from` behind those in `r`. */
void remarks_add_all(struct remarks *r, const struct remarks *from);
void remarks_done(struct remarks *r);

/* [{"code": …, "text": …}, …]; the caller's. */
json_t *remarks_to_json(const struct remarks *r);
/* Their sentences, a line each. Whatever else is in `list` is passed over; NULL is an empty one. */
void remarks_add_lines(struct text *t, const json_t *list);

#endif
