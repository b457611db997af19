/*
 * message_json.h - JSON encoding of skip lists, events and restore requests, used only by the two
 * ends of host/driver/ipc/child.h.
 */
#ifndef DIVVY_HOST_DRIVER_IPC_MESSAGE_JSON_H
#define DIVVY_HOST_DRIVER_IPC_MESSAGE_JSON_H

#include "host/driver/driver.h"
#include "host/driver/ipc/message.h"

#define WIRE_SKIPS_MAX 256u

json_t *message_skips_to_json(const struct driver_skip *skip, size_t n);
/* Array of *ret_count, caller frees. -EPROTO. */
int message_skips_from_json(json_t *j, struct driver_skip **ret, size_t *ret_count, struct err *e);

void message_event_put(json_t *j, const struct driver_event *ev);
int message_event_from_json(json_t *j, struct driver_event *ret, struct err *e);

json_t *message_restore_to_json(const struct driver_restore *r);
int message_restore_from_json(json_t *j, struct driver_restore *ret, struct err *e);

#endif
