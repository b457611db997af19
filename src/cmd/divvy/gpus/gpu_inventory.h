/*
 * gpu_inventory.h - the cards as they are now: from the daemon, or from the driver
 * itself where no daemon answers.
 */
#ifndef DIVVY_CMD_DIVVY_GPUS_GPU_INVENTORY_H
#define DIVVY_CMD_DIVVY_GPUS_GPU_INVENTORY_H

#include "client/command/subcommand.h"
#include "host/driver/driver.h"

/*
 * Fills `ret` (inventory_done). Without a daemon owners are unknown, and
 * standard error says so. On failure prints, and returns the exit status.
 */
int gpu_inventory_get(const struct session *s, struct inventory *ret);
/* The same once a daemon has asked the driver anew: for what is compared with a file, or kept in one. */
int gpu_inventory_refresh(const struct session *s, struct inventory *ret);

/* How the driver is opened: with board files for what it does not tell. */
extern const struct driver_options gpu_inventory_driver_options;

/* The driver itself, with board files for what it does not tell. Codes as driver_open. */
int gpu_inventory_open_driver(struct driver **ret, struct err *e);

/* "gpu0" or "0"; prints and returns false for anything else. */
bool gpu_index_parse(const struct session *s, const char *word, uint32_t *ret_ordinal);

/* "gpu0, gpu1 and gpu2", or "none". Caller frees. */
char *gpu_list_text(const struct inventory *inv);

#endif
