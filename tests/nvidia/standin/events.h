/*
 * events.h - XIDs and changes of instances, from the machine's events.
 *
 * The library makes an event object for a notifier and a descriptor, enables the notifier on the
 * subdevice, and polls the descriptor. It gets only what happens after the notifier was enabled.
 * With the fault no-events, notifiers cannot be enabled and deliver nothing.
 */
#ifndef STANDIN_EVENTS_H
#define STANDIN_EVENTS_H

#include "objects.h"

NV_STATUS events_set_notification(const struct object *subdevice,
                                  const NV2080_CTRL_EVENT_SET_NOTIFICATION_PARAMS *p);
bool events_are_pending(int fd);
/* Takes the descriptor's oldest event. False: there is none. */
bool events_take(int fd, NvUnixEvent *ret_event);

#endif
