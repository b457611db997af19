/*
 * config_warning.h - what Divvy accepts and asks about: settings that are allowed and
 * that hardly anybody means.
 *
 * A remark never stops anything. Each has a code, which scripts may look for and
 * which stays as it is, and a sentence for people with what would be better.
 * `divvyd --check`, the log and `divvy status` tell the same ones.
 *
 *     struct config_warnings r = CONFIG_WARNINGS_INIT;
 *     config_warnings_add(&r, "time_without_unit", "retention: 30 what? …");
 *     config_warnings_done(&r);
 */
#ifndef DIVVY_CORE_JOB_CONFIG_WARNING_H
#define DIVVY_CORE_JOB_CONFIG_WARNING_H

#include <jansson.h>
#include <stddef.h>

#include "base/text.h"

#define CONFIG_WARNING_FILE_CHANGED "config_changed" /* divvy.yaml is not in force */

struct config_warning {
    char *code; /* "time_without_unit": lower case, digits and _ */
    char *text; /* one sentence, without a newline */
};

struct config_warnings {
    struct config_warning *list;
    size_t count, alloc;
};
#define CONFIG_WARNINGS_INIT                                                                       \
    {                                                                                              \
        .list = NULL                                                                               \
    }

void config_warnings_add(struct config_warnings *r, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Copies those of `from` behind those in `r`. */
void config_warnings_add_all(struct config_warnings *r, const struct config_warnings *from);
void config_warnings_done(struct config_warnings *r);

/* [{"code": …, "text": …}, …]; the caller's. */
json_t *config_warnings_to_json(const struct config_warnings *r);
/* Their sentences, a line each. Whatever else is in `list` is passed over; NULL is an empty one. */
void config_warnings_add_lines(struct text *t, const json_t *list);

#endif
