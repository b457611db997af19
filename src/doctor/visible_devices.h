/*
 * visible_devices.h - checks a value of CUDA_VISIBLE_DEVICES against this machine.
 *
 * CUDA accepts a comma-separated list of indexes and UUIDs, and silently stops at the first invalid
 * entry. A typo therefore leaves a program with fewer GPUs than intended.
 */
#ifndef DIVVY_DOCTOR_VISIBLE_DEVICES_H
#define DIVVY_DOCTOR_VISIBLE_DEVICES_H

#include "doctor/doctor.h"

enum visible_problem {
    VISIBLE_OK = 0,
    VISIBLE_BAD_SYNTAX,      /* "0:1", "gpu0", "all": the syntax of other programs */
    VISIBLE_UNKNOWN_UUID,    /* a UUID that no GPU or slice here has */
    VISIBLE_OUT_OF_RANGE,    /* an index that is too high */
    VISIBLE_SEVERAL_SLICES,  /* several slices, of which CUDA uses only the first */
    VISIBLE_AMBIGUOUS_ORDER, /* an index that may mean a different GPU than in nvidia-smi */
};

/* Adds a finding if `what` is the first problem of `value` (NULL: the variable is not set). */
void visible_devices_check(const struct facts *f, const char *value, enum visible_problem what,
                           struct findings *ret);

#endif
