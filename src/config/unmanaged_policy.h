/*
 * unmanaged_policy.h - the policy for GPU processes outside any job or lease (`strangers` in
 * divvy.yaml).
 *
 *     strangers: report                               # the default: only report them
 *     strangers: {end: {after: 10m}, expected: [gdm, netdata]}
 *
 * `end` enables termination, unless `action: report` is also given.
 */
#ifndef DIVVY_CONFIG_UNMANAGED_POLICY_H
#define DIVVY_CONFIG_UNMANAGED_POLICY_H

#include "config/yaml_fields.h"

enum config_unmanaged_action { UNMANAGED_REPORT = 0, UNMANAGED_END };

struct config_unmanaged {
    int action;                    /* enum config_unmanaged_action */
    int64_t end_after_us;          /* from warning the owner to termination; default 10 min */
    struct field_strings expected; /* exempt users and program names */
};

/* Reads a struct config_unmanaged from a map or a single action name. */
field_read_fn config_read_unmanaged;

#endif
