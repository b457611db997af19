/*
 * record.h - a log of NVML calls, enabled with DIVVY_RECORD=FILE.
 *
 * Each call through the table of host/driver/nvml_library.h appends one line of JSON:
 *
 *     {"call":"nvmlDeviceGetMigMode","on":"gpu0","in":[],"code":0,"out":[1,1],"us":12}
 *
 * divvy-sim(1) describes the format. The wrappers are generated from the table and
 * decode arguments by their C type, so a new entry needs no code here. A structure that
 * record_value.h does not list is left out of its line.
 *
 * A line is one write(2) in append mode: threads and processes can share a file. The log holds no
 * user, process or host names. A process can record one library at a time.
 */
#ifndef DIVVY_HOST_DRIVER_RECORDING_RECORD_H
#define DIVVY_HOST_DRIVER_RECORDING_RECORD_H

#include <jansson.h>

#include "host/driver/nvml_library.h"

#define RECORD_VARIABLE "DIVVY_RECORD"
#define RECORD_BYTES_MAX (16u << 20) /* recording stops at this file size */

/*
 * If DIVVY_RECORD is set, replaces the functions of `lib` with recording wrappers and logs those
 * that the library lacks. -EIO: the file cannot be opened; `lib` is unchanged.
 */
int record_attach(struct library *lib, struct err *e);

/* Whether the library that was opened last is being recorded. */
bool record_active(void);

/* Appends a line. Does nothing unless recording is active. */
void record_line(json_t *take_line);

#endif
