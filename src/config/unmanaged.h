/*
 * unmanaged.h - divvy.yaml's strangers: programs on the cards for which no job and no
 * lease accounts.
 *
 *     strangers: report                               # the default: name them
 *     strangers: {end: {after: 10m}, expected: [gdm, netdata]}
 *
 * `end` alone is enough to have them ended; `action: report` beside it switches that off.
 */
#ifndef DIVVY_CONFIG_UNMANAGED_H
#define DIVVY_CONFIG_UNMANAGED_H

#include "config/yaml_fields.h"

enum config_unmanaged_action { UNMANAGED_REPORT = 0, UNMANAGED_END };

struct config_unmanaged {
    int action;           /* enum config_unmanaged_action */
    int64_t end_after_us; /* their owner is told, and so much later they are ended; 10 min */
    struct field_strings expected; /* users and programs that are none */
};

/* A struct config_unmanaged, from a map or one word. */
field_read_fn config_read_unmanaged;

#endif
