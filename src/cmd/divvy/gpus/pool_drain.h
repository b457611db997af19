/*
 * pool_drain.h - cards that go to another scheduler once nobody is on them.
 */
#ifndef DIVVY_CMD_DIVVY_GPUS_POOL_DRAIN_H
#define DIVVY_CMD_DIVVY_GPUS_POOL_DRAIN_H

#include "client/command/subcommand.h"

/*
 * Takes the cards out, so that no job starts there, waits for the running ones, and puts each into
 * `pool` as soon as it is free. Interrupted it puts the others back where they were.
 */
int pool_drain_and_move(const struct session *s, struct client *c, const uint32_t *gpus,
                        size_t count, const char *pool);

#endif
