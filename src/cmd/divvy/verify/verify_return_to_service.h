/*
 * verify_return_to_service.h - tests a GPU before it returns to service, for `divvy maintenance end
 * --verify` and `divvy verify --first`.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_VERIFY_RETURN_TO_SERVICE_H
#define DIVVY_CMD_DIVVY_VERIFY_VERIFY_RETURN_TO_SERVICE_H

#include "client/command/subcommand.h"

/* A GPU that did not return to service after maintenance. */
struct verify_out_gpu {
    uint32_t gpu;
    const char *why;
    bool untried; /* it waits for verification */
};

/*
 * Tests each GPU in `out` that waits for verification. A GPU that breaks no guarantee returns to
 * service; the others stay out, with the reason. Prints each result.
 * Returns STATUS_OK if all are back, STATUS_PARTIAL if not, or the status of an error.
 */
int verify_after_maintenance(const struct session *s, struct client *c,
                             const struct verify_out_gpu *out, size_t n);

/*
 * `divvy verify --first`: takes an idle GPU out of service, partitions it, tests all slices at
 * once, removes them, and returns the GPU to service. On failure it stays out, with the reason.
 * Prints the result and returns the exit status.
 */
int verify_first_partition(const struct session *s, struct client *c, uint32_t gpu);

/* Takes an idle GPU out of service, or keeps it out, with this reason. */
int verify_keep_out_of_service(struct client *c, uint32_t gpu, const char *why, struct err *e);
/* Records that MIG has been tested on this GPU's model. */
int verify_mark_tested(struct client *c, uint32_t gpu, struct err *e);

#endif
