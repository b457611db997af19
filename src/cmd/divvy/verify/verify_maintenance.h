/*
 * verify_maintenance.h - `divvy maintenance end --verify`: cards come back when they have been tried.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_MAINTENANCE_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_MAINTENANCE_H

#include "client/command/subcommand.h"

/*
 * Tries each card of `out` (as GET /v1/maintenance has it) that waits for it. One that breaks no
 * promise is put back to work, the others stay out with the reason. Prints what became of each.
 * STATUS_OK: all of them are back; LAYOUT_STATUS_PARTIAL; or why it could not go on.
 */
int verify_after_maintenance(const struct session *s, struct client *c, json_t *out);

/*
 * `divvy verify --first`: takes an idle card out, cuts it into slices, tries all of them at once,
 * clears it and puts it back to work; or it stays out with the reason. Prints which.
 */
int verify_first_partition(const struct session *s, struct client *c, uint32_t gpu);

#endif
