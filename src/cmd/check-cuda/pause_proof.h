/*
 * pause_proof.h - moves the GPU memory of a probe to RAM and back, as the supervisor does for a job.
 *
 * The probe is a forked child with a pattern in its GPU memory. Call this before cuInit, which a
 * forked process cannot use.
 */
#ifndef DIVVY_CMD_CHECK_CUDA_PAUSE_PROOF_H
#define DIVVY_CMD_CHECK_CUDA_PAUSE_PROOF_H

#include "cmd/check-cuda/check.h"

/* Prints CUDA_PAUSE_REPORT, unless the probe cannot use the GPU at all. `library` is libcuda. */
void pause_proof_run(const struct cuda_request *r, void *library);

#endif
