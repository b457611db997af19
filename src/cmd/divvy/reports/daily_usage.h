/*
 * daily_usage.h - `divvy usage --daily`.
 *
 * divvyd lists the days of the 40 largest groups, or of fewer in a range of more than 59 days. The
 * rest is shown as "(others)".
 */
#ifndef DIVVY_CMD_DIVVY_REPORTS_DAILY_USAGE_H
#define DIVVY_CMD_DIVVY_REPORTS_DAILY_USAGE_H

#include "client/command/subcommand.h"

/* Prints a line for each day and group with usage. Returns an exit status. */
int usage_print_daily(const struct session *s, struct client *c, const struct ledger *query,
                      bool csv);
/* The same for a response that the caller has. */
int usage_print_days(const struct session *s, json_t *usage, enum ledger_by by, bool csv);

#endif
