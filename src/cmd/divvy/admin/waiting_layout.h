/*
 * waiting_layout.h - the finding about a layout change that waits for the holders of a GPU.
 *
 * Until the change ends, the GPU offers neither the slices that it will lose nor the new ones. A
 * pod has no time limit, so in pool kubernetes that is trouble. Elsewhere it is only advice,
 * because waiting for jobs is a normal part of a change.
 */
#ifndef DIVVY_CMD_DIVVY_ADMIN_WAITING_LAYOUT_H
#define DIVVY_CMD_DIVVY_ADMIN_WAITING_LAYOUT_H

#include "client/command/subcommand.h"
#include "core/gpu/inventory.h"
#include "core/proto/doctor_finding.h"

/* Asks divvyd, and adds a finding for each GPU that is waited for; none if it does not respond. */
void waiting_layout_check(const struct session *s, const struct inventory *inv,
                          struct findings *found);

#endif
