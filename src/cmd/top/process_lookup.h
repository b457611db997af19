/*
 * process_lookup.h - reads the start times and arguments of GPU processes from /proc.
 *
 * As with jobs, the arguments of a process are shown only to its owner and to operators. They are
 * read with the viewer's own rights, and only once for each process.
 */
#ifndef DIVVY_CMD_TOP_PROCESS_LOOKUP_H
#define DIVVY_CMD_TOP_PROCESS_LOOKUP_H

#include "cmd/top/model/server_state.h"

/* Makes `s->processes` match the inventory, which must be this host's. */
void process_lookup_step(struct server_state *s);

#endif
