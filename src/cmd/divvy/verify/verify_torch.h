/*
 * verify_torch.h - the test of the user's own PyTorch in `divvy verify --all`.
 *
 * divvy-probe calls only the driver. PyTorch also loads NVIDIA's runtime and cuBLAS, which may
 * behave differently, above all under the CUDA shim. Its job runs in a share of
 * VERIFY_SHIM_SHARE_BYTES, prints one line of JSON, and exits when its input ends.
 *
 * Where Divvy trims PyTorch's cache, the job also fills that cache, which must then shrink.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_TORCH_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_TORCH_H

#include "base/clock.h"
#include "cmd/divvy/verify/verify_checks.h"

#define VERIFY_TORCH_PYTHON "python3"
/* The first import in a new container reads gigabytes. */
#define VERIFY_TORCH_REPORT_US (4 * CLOCK_MINUTE)
#define VERIFY_TORCH_TIME_LIMIT "5m"

extern const char verify_torch_script[]; /* for `python3 -c` */

/* Asks the Python in PATH, without importing PyTorch. */
bool verify_torch_is_installed(void);

/* True for the checks that need PyTorch. */
bool verify_torch_is_check(enum verify_check check);

/*
 * Records the result of a job that ran with or without the shim, and returns true if it is proved.
 * A PyTorch that does not start CUDA without the shim is not Divvy's fault, and proves nothing.
 */
bool verify_torch_check(uint32_t gpu, bool shim, const json_t *report, struct verify_finding *f);

#endif
