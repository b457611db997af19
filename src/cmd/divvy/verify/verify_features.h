/*
 * verify_features.h - the tests of `divvy verify --all` on GPUs that it has borrowed.
 *
 * They record every outcome, also an error, in the findings, and stop after a signal
 * (client/command/interrupt.h). The caller returns the loans.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_FEATURES_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_FEATURES_H

#include "cmd/divvy/verify/verify_checks.h"
#include "cmd/divvy/verify/verify_job.h"
#include "cmd/divvy/verify/verify_loan.h"

/*
 * Tests `c` as it is or, if it is the `lead` of its model, whole, shared and partitioned. Returns
 * false, after the first test, if CUDA does not start on it.
 */
bool verify_features_gpu(struct verify_client *v, struct verify_loan *l,
                         const struct inventory_gpu *c, bool lead,
                         struct verify_finding all[VERIFY_ROW_COUNT]);

/* Runs one job on both GPUs. Returns false if they cannot be made whole. */
bool verify_features_pair(struct verify_client *v, struct verify_loan loans[2],
                          const struct inventory_gpu *gpus[2], struct verify_finding *f);

/* Runs a job with --bind index on the later of both GPUs, with MIG on the earlier if it can. */
void verify_features_index(struct verify_client *v, struct verify_loan loans[2],
                           const struct inventory_gpu *gpus[2], struct verify_finding *f);

/* Lists the vGPU types in the inventory. No I/O. */
void verify_features_vgpu(const struct inventory *inv, struct verify_finding *f);

#endif
