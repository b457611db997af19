/*
 * maintenance.h - what `divvy status` tells of maintenance beside `divvy maintenance`.
 */
#ifndef DIVVY_CMD_DIVVY_ADMIN_MAINTENANCE_H
#define DIVVY_CMD_DIVVY_ADMIN_MAINTENANCE_H

#include "client/command/subcommand.h"

/* A line for each card of GET /v1/maintenance that did not come back, and what would bring it. */
void maintenance_add_unavailable_gpus(struct text *t, json_t *out);
/* What GET /v1/maintenance answered, in lines; nothing when none is under way and no card is out. */
void maintenance_add_state(struct text *t, json_t *j);

#endif
