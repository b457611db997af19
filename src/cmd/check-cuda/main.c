/*
 * divvy-check-cuda: divvyd's check that CUDA starts (daemon/health/cuda_check.h). It is a program
 * of its own because one runs for each GPU, and divvyd's libraries take longer to load than the
 * rest of the check.
 */
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "base/text.h"
#include "cmd/check-cuda/check.h"

static const char usage[] =
    "Usage: divvy-check-cuda DRIVER_ROOT CGROUP_ROOT NVML UUID MINOR GI CI AWAIT_UVM CONTEXT "
    "PAUSE\n"
    "Calls cuInit under a job's restrictions.\ndivvyd starts it; do not run it by hand.\n";

int main(int argc, char **argv)
{
    uint64_t numbers[6] = {};
    if (argc == 2 && strcmp(argv[1], "--help") == 0)
        return fputs(usage, stdout) < 0;
    if (argc == 2 && strcmp(argv[1], "--version") == 0)
        return printf("divvy-check-cuda %s\n", DIVVY_VERSION) < 0;
    bool valid = argc == 11;
    for (int i = 0; valid && i < 6; i++)
        valid = text_parse_u64(argv[5 + i], 0, UINT32_MAX, "number", &numbers[i], NULL) >= 0;
    if (!valid) {
        (void)fputs(usage, stderr); /* cannot report a failure */
        return 2;
    }
    /* host/driver/gpu_openers.h knows divvyd's children by this prefix. */
    (void)prctl(PR_SET_NAME, "divvyd-cuda");
    return cuda_check_run(&(struct cuda_request){ .driver_root = argv[1],
                                                  .cgroup_root = argv[2],
                                                  .nvml = argv[3],
                                                  .uuid = argv[4],
                                                  .minor = (uint32_t)numbers[0],
                                                  .gi = (uint32_t)numbers[1],
                                                  .ci = (uint32_t)numbers[2],
                                                  .await_uvm = numbers[3],
                                                  .context = numbers[4],
                                                  .pause = numbers[5] });
}
