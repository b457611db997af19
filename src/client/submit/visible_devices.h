/*
 * visible_devices.h - finds jobs that set CUDA_VISIBLE_DEVICES themselves.
 *
 * A script from a server without a scheduler picks its GPU with "export CUDA_VISIBLE_DEVICES=2".
 * That replaces Divvy's value. Behind a device filter the job's GPUs are numbered from 0, so the
 * program finds none; without a filter it takes another job's GPU.
 *
 * The search covers the command, the job script, and the first few shell and Python files that
 * they run or import. It expands no variable and executes nothing, so the result is only fit for a
 * warning.
 *
 * Of an imported module, only the unindented lines count, because the others may never run. There
 * is no warning for hiding all GPUs or, behind a device filter, for choosing among the job's own.
 */
#ifndef DIVVY_CLIENT_SUBMIT_VISIBLE_DEVICES_H
#define DIVVY_CLIENT_SUBMIT_VISIBLE_DEVICES_H

#include "core/job/job.h"

/*
 * Returns a warning about the first harmful setting, or NULL. Caller frees. Hiding all GPUs and
 * reusing Divvy's value are harmless. If the job will be `isolated`, so is a choice among its own
 * GPUs.
 */
char *visible_devices_warning(const struct job_spec *spec, bool isolated);

/*
 * Returns a warning if the submitter's environment names GPUs, which has no effect on the job's
 * placement; or NULL. Caller frees. With `same_order`, CUDA numbers the GPUs as Divvy does.
 */
char *visible_devices_inherited_warning(const struct job_spec *spec, bool same_order);

/*
 * Returns a copy of the command without its literal settings of the variable, or NULL if it has
 * none. Release it with strv_free.
 */
char **visible_devices_remove(char *const *argv);

/* The number of GPUs in the command's first setting of the variable; 0: it has none. */
unsigned visible_devices_count(char *const *argv);

#endif
