/*
 * trace.h - the files with which a test watches and slows the stand-in.
 *
 * They are in the machine's directory, and are looked up each time, so they also reach processes
 * that are running or have lost their environment:
 *
 *     standin.trace       if it exists, each request appends "PID KIND NAME GPU STATUS"
 *     standin.delay       the microseconds that each request takes, after it has had its effect
 *     standin.hold-reset  while it exists, a reset through sysfs does not return
 *
 * KIND is alloc, free, control or ioctl for a request, open for a device node, and write for a file
 * in sysfs. GPU is "gpu0" or "-". STATUS is an NV_STATUS or an errno, in hexadecimal; 0 is success.
 *
 * With a delay, a query holds its instance longer, so removing the instance fails more often.
 */
#ifndef STANDIN_TRACE_H
#define STANDIN_TRACE_H

#include <stdint.h>

void trace_add(const char *kind, const char *name, uint32_t gpu, uint32_t status);
/* The same for something that has only a number. */
void trace_add_number(const char *kind, uint32_t number, uint32_t gpu, uint32_t status);

/* These two sleep, and are called without the mutex, after a machine has been found. */
void trace_delay_request(void);
void trace_hold_reset(void);

#endif
