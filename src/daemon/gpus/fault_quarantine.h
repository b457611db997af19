/* fault_quarantine.h - a quarantine that nobody asked for, so the administrator must learn of it. */
#ifndef DIVVY_DAEMON_GPUS_FAULT_QUARANTINE_H
#define DIVVY_DAEMON_GPUS_FAULT_QUARANTINE_H

#include "daemon/store/gpu_records.h"

struct daemon;

/* Like gpus_quarantine. Also tells the event_hook, if the GPU was healthy and not quarantined. */
void gpus_quarantine_for_fault(struct daemon *d, const char *uuid, enum quarantine_cause cause,
                               const char *why);

#endif
