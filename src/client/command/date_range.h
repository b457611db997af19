/*
 * date_range.h - the --month, --from and --to options of reports.
 *
 *   static const struct argp_option options[] = { …, DATE_RANGE_OPTIONS, { 0 } };
 *   …in the parser:  if (date_range_parse(key, arg, &c->period)) return 0;
 */
#ifndef DIVVY_CLIENT_COMMAND_DATE_RANGE_H
#define DIVVY_CLIENT_COMMAND_DATE_RANGE_H

#include <argp.h>
#include <stdbool.h>
#include <stdint.h>

struct date_range {
    int32_t from_day, to_day; /* as in 20261130; to_day is exclusive; 0: not given */
    bool by_month, by_day;
};

/* clang-format off: three rows of a table */
#define DATE_RANGE_OPTIONS                                                                         \
    { "month", 'm', "YYYY-MM", 0, "only this month", 1 },                                          \
        { "from", 'f', "DAY", 0, "from this day on (2026-11-30)", 1 },                             \
    {                                                                                              \
        "to", 't', "DAY", 0, "up to the end of this day", 1                                        \
    }
/* clang-format on */

/*
 * Returns true if `key` is one of these options. Exits through subcommand_reject_args on an invalid
 * date or conflicting options.
 */
bool date_range_parse(int key, const char *arg, struct date_range *p);

/* Fills in the bounds that were not given. Returns false if the range is empty. */
bool date_range_apply_defaults(struct date_range *p, int32_t from_day, int32_t to_day);

#endif
