/*
 * pytorch_peaks.h - the GPU memory that a PyTorch job needs, from the peaks that it reports.
 *
 * Samples include PyTorch's cache, and miss short peaks. So each process of the job reports the most
 * that its tensors took, and the most that PyTorch reserved. The job can report anything.
 *
 * The need is the tensors' peak plus 15% for fragmentation, and at least 512 MiB for CUDA in each
 * process. Once the hook has stopped in a process, that process's cache counts too.
 */
#ifndef DIVVY_CORE_SHARING_PYTORCH_PEAKS_H
#define DIVVY_CORE_SHARING_PYTORCH_PEAKS_H

#include <stddef.h>
#include <stdint.h>

#define PYTORCH_PEAKS_MAX 64 /* a report with this many processes may lack others */

struct pytorch_peak {
    uint64_t tensors_mib, reserved_mib;
};

/*
 * Returns the tensors with an allowance for fragmentation, plus the sampled memory that was not
 * PyTorch's. Returns `sampled_bytes` if that is 0, or if the report is empty, full or implausible.
 */
uint64_t pytorch_peaks_need(const struct pytorch_peak *peaks, size_t count, uint64_t sampled_bytes);

#endif
