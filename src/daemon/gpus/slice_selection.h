/*
 * slice_selection.h - confines a personal queue to the slices that `divvy start` was given.
 *
 * Slurm names a job's slices in CUDA_VISIBLE_DEVICES, but hides the others only if it constrains
 * devices. This hides them in any case, so the rest of divvyd sees the same GPU on both kinds of site.
 */
#ifndef DIVVY_DAEMON_GPUS_SLICE_SELECTION_H
#define DIVVY_DAEMON_GPUS_SLICE_SELECTION_H

#include "core/gpu/gpu.h"

/* If PATH_SLICE_SELECTION lists slices of `c`, removes its others, and their processes, from `c`. */
void slice_selection_apply(const char *root, struct gpu *c);

#endif
