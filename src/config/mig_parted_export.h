/*
 * mig_parted_export.h - GPU state in the formats of NVIDIA's mig-parted.
 *
 * There are three: `export` (current slice counts), `generate-config` (the standard configurations
 * that these GPUs support) and `checkpoint` (exact placements). All are built as JSON;
 * mig_state_add_yaml writes the first two as the YAML that mig_parted.h reads.
 */
#ifndef DIVVY_CONFIG_MIG_PARTED_EXPORT_H
#define DIVVY_CONFIG_MIG_PARTED_EXPORT_H

#include <jansson.h>

#include "core/gpu/inventory.h"
#include "core/gpu/layout.h"

/*
 * The current configuration under one label, with identical GPUs in one entry. New reference. The
 * format cannot express a GPU instance without a compute instance, so those are omitted and counted
 * in `ret_omitted`.
 */
json_t *mig_state_export(const struct inventory *inv, const char *label, size_t *ret_omitted);

/*
 * The labels all-disabled, all-enabled, all-balanced, and all-PROFILE for each supported profile.
 * New reference.
 */
json_t *mig_state_generate(const struct inventory *inv);

/* Appends a JSON value as block-style YAML. */
void mig_state_add_yaml(struct text *t, const json_t *j);

/* New reference. */
json_t *mig_state_checkpoint(const struct inventory *inv);

/*
 * Converts a checkpoint to a layout with exact placements. Checkpoints use NVML's profile indexes,
 * which are resolved through the models in `inv`. `file` is for messages. Returns -EINVAL for an
 * invalid field, -ENODEV for a missing GPU, or -ENOTSUP for an unsupported profile.
 */
int mig_state_from_checkpoint(const char *file, json_t *j, const struct inventory *inv,
                              struct layout *ret, struct err *e);

#endif
