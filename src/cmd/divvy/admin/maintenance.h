/*
 * maintenance.h - formatting of the maintenance state, for `divvy maintenance` and `divvy status`.
 */
#ifndef DIVVY_CMD_DIVVY_ADMIN_MAINTENANCE_H
#define DIVVY_CMD_DIVVY_ADMIN_MAINTENANCE_H

#include "client/command/subcommand.h"

/*
 * Appends divvyd's maintenance state as lines of text. Appends nothing if no maintenance is in
 * progress and no GPU is out of service, or if the request fails.
 */
void maintenance_add_state(struct text *t, struct client *c);

#endif
