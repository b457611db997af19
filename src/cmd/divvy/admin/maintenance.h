/*
 * maintenance.h - formatting of the maintenance state, for `divvy maintenance` and `divvy status`.
 */
#ifndef DIVVY_CMD_DIVVY_ADMIN_MAINTENANCE_H
#define DIVVY_CMD_DIVVY_ADMIN_MAINTENANCE_H

#include "client/command/subcommand.h"

/*
 * Appends the response of GET /v1/maintenance as lines of text. Appends nothing if no maintenance
 * is in progress and no GPU is out of service.
 */
void maintenance_add_state(struct text *t, json_t *j);

#endif
