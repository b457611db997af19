/*
 * pause_checks.h - on which GPUs a paused job may move its memory to RAM.
 *
 * A GPU model needs one successful cycle with each driver version. The CUDA check (cuda_check.h) makes
 * it with a probe, as soon as a GPU of that model has room. A GPU on which that cycle or a job's has
 * failed is barred: after the first until divvyd restarts, and after the second until the next reboot.
 */
#ifndef DIVVY_DAEMON_HEALTH_PAUSE_CHECKS_H
#define DIVVY_DAEMON_HEALTH_PAUSE_CHECKS_H

#include <jansson.h>

#include "base/parse/config_warning.h"
#include "daemon/gpus/gpus.h"

bool pause_checks_proven(const struct daemon *d, const struct gpu_record *m);
/* Returns what has failed on the GPU, or NULL. The caller frees it. */
char *pause_checks_failure(const struct daemon *d, const struct gpu_record *m);
/* For a job's failure. Requires an open transaction. */
void pause_checks_bar(struct daemon *d, const struct gpu_record *m, const char *failure);

/* For the CUDA check: is a cycle due on this GPU, and what has it printed? */
bool pause_checks_due(struct daemon *d, const struct gpu_record *m);
void pause_checks_take_result(struct daemon *d, const struct gpu_record *m, const char *result);

/* {"result": "ok", "failed", "unproven" or "unsupported", "cause"}. New reference. */
json_t *pause_checks_to_json(const struct daemon *d, const struct gpu_record *m);
void pause_checks_add_warnings(const struct daemon *d, struct config_warnings *ret);

#endif
