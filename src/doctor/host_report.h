/*
 * host_report.h - describes the host environment for a support bundle.
 *
 * It only reads. /dev, /proc/devices and /proc/meminfo are looked up under DIVVY_DRIVER_ROOT.
 */
#ifndef DIVVY_DOCTOR_HOST_REPORT_H
#define DIVVY_DOCTOR_HOST_REPORT_H

#include "doctor/facts.h"

/* Appends the architecture, container status, capabilities, device nodes and /proc/devices. */
void host_describe(const struct facts *f, struct text *ret);

/* MemTotal; 0 if it cannot be read. */
uint64_t host_total_memory_bytes(void);

#endif
