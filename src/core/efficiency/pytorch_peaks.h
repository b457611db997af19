/*
 * pytorch_peaks.h - the GPU memory that a PyTorch job needs, from the peaks that it reports.
 *
 * Samples include PyTorch's cache, and miss short peaks. So each process of the job writes one
 * line, "%15d %15d\n": the most bytes that its tensors took, and the most that PyTorch reserved.
 * The report is untrusted: the job can write anything.
 */
#ifndef DIVVY_CORE_EFFICIENCY_PYTORCH_PEAKS_H
#define DIVVY_CORE_EFFICIENCY_PYTORCH_PEAKS_H

#include <stddef.h>
#include <stdint.h>

#define PYTORCH_PEAKS_MAX_BYTES (64u << 10)

/*
 * Returns the tensors with an allowance for fragmentation, plus the sampled memory that was not
 * PyTorch's. Returns `sampled_bytes` if that is 0, or if the report is empty, too long or malformed.
 */
uint64_t pytorch_peaks_need(const char *report, size_t len, uint64_t sampled_bytes);

#endif
