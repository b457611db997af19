/*
 * kernel_log_parse.h - what the driver's kernel module says of faults, in a record of /dev/kmsg.
 * Pure.
 *
 *     4,1203,98765432,-;NVRM: Xid (PCI:0000:01:00 GPU-I:05): 94, pid=7194, name=python, Contained…
 *     4,1204,98765433,-;NVRM: GPU 0000:18:00.0: GPU has fallen off the bus.
 *     3,1205,98765434,-;nvidia-nvswitch1: SXid (PCI:0000:10:00.0): 20034, Fatal, Link 12 …
 *
 * The second form has no number; it is XID 79. Older drivers leave out "PCI:", later ones put
 * quotes around the pid, or leave it out.
 */
#ifndef DIVVY_HOST_DRIVER_KERNEL_LOG_PARSE_H
#define DIVVY_HOST_DRIVER_KERNEL_LOG_PARSE_H

#include "host/driver/driver.h"

/* The number of a record, which grows by one with each; false: this is not the first line of one. */
bool kernel_line_sequence(const char *line, uint64_t *ret);

/* A fault of a card, with its bus id as NVML writes it; false: the line is about something else. */
bool kernel_line_fault(const char *line, struct driver_event *ret);

/* The severity that the text of an XID or SXid states; EVENT_UNRATED if it states none. */
enum event_severity kernel_line_severity(const char *text);

#endif
