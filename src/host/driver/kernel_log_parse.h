/*
 * kernel_log_parse.h - parses the NVIDIA module's XID and SXid records in /dev/kmsg. Pure.
 *
 *     4,1203,98765432,-;NVRM: Xid (PCI:0000:01:00 GPU-I:05): 94, pid=7194, name=python, Contained…
 *     4,1204,98765433,-;NVRM: GPU 0000:18:00.0: GPU has fallen off the bus.
 *     3,1205,98765434,-;nvidia-nvswitch1: SXid (PCI:0000:10:00.0): 20034, Fatal, Link 12 …
 *
 * The second form has no number and is treated as XID 79. Older drivers omit "PCI:"; newer ones
 * quote or omit the PID.
 */
#ifndef DIVVY_HOST_DRIVER_KERNEL_LOG_PARSE_H
#define DIVVY_HOST_DRIVER_KERNEL_LOG_PARSE_H

#include "host/driver/driver.h"

/* Parses a record's sequence number. Returns false if the line does not start a record. */
bool kernel_line_sequence(const char *line, uint64_t *ret);

/* Parses a fault, with the bus ID in NVML's format. Returns false for any other line. */
bool kernel_line_fault(const char *line, struct driver_event *ret);

/* The severity that the text of an XID or SXid states; EVENT_UNRATED if it states none. */
enum event_severity kernel_line_severity(const char *text);

#endif
