#include "core/sharing/pytorch_peaks.h"

#include "base/macros.h"

#define PLAUSIBLE_MIB (UINT64_C(1) << 22)   /* more than any GPU has */
#define CONTEXT_BYTES (UINT64_C(512) << 20) /* the least that a process takes outside PyTorch */
#define FRAGMENTATION_PERCENT 15

uint64_t pytorch_peaks_need(const struct pytorch_peak *peaks, size_t count, uint64_t sampled_bytes)
{
    uint64_t needed = 0, reserved = 0, largest = 0;
    if (!count || count >= PYTORCH_PEAKS_MAX || !sampled_bytes)
        return sampled_bytes;
    for (size_t i = 0; i < count; i++) {
        if (MAX_OF(peaks[i].tensors_mib, peaks[i].reserved_mib) > PLAUSIBLE_MIB)
            return sampled_bytes;
        uint64_t tensors = peaks[i].tensors_mib << 20, cache = peaks[i].reserved_mib << 20;
        uint64_t own = MIN_OF(tensors + tensors * FRAGMENTATION_PERCENT / 100, cache);
        needed += own;
        reserved += cache;
        largest = MAX_OF(largest, own + CONTEXT_BYTES);
    }
    uint64_t other = sampled_bytes > reserved ? sampled_bytes - reserved : 0;
    needed += MAX_OF(other, count * CONTEXT_BYTES);
    uint64_t at_once = MAX_OF(sampled_bytes, largest); /* the processes may have run in turn */
    return MIN_OF(needed, at_once);
}
