/*
 * visible_devices.h - what CUDA makes of a value of CUDA_VISIBLE_DEVICES on this machine.
 *
 * It takes numbers and UUIDs, separated by commas, and stops at the first that it does not
 * know, without a word. So a slip leaves a program with fewer cards than were named.
 */
#ifndef DIVVY_DOCTOR_VISIBLE_DEVICES_H
#define DIVVY_DOCTOR_VISIBLE_DEVICES_H

#include "doctor/doctor.h"

enum visible_problem {
    VISIBLE_OK = 0,
    VISIBLE_BAD_SYNTAX,      /* "0:1", "gpu0", "all": other programs take these */
    VISIBLE_UNKNOWN_UUID,    /* a UUID that no card or slice here has */
    VISIBLE_OUT_OF_RANGE,    /* a number that is too high */
    VISIBLE_SEVERAL_SLICES,  /* slices of which only the first counts */
    VISIBLE_AMBIGUOUS_ORDER, /* a number that may mean another card than in nvidia-smi */
};

/* Adds a finding when that is what is wrong with `value` (NULL: the variable is not set). */
void visible_devices_check(const struct facts *f, const char *value, enum visible_problem what,
                           struct findings *ret);

#endif
