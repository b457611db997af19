/* displaced_bookings.h - warns of bookings that the pool or mode of their GPUs cannot serve. */
#ifndef DIVVY_CMD_DIVVY_GPUS_DISPLACED_BOOKINGS_H
#define DIVVY_CMD_DIVVY_GPUS_DISPLACED_BOOKINGS_H

#include "client/command/subcommand.h"

/* Ignores errors. `inv` has the pools and modes that are about to apply; NULL: the present ones. */
void displaced_bookings_warn(struct client *c, const struct inventory *inv);

#endif
