#include "core/efficiency/pytorch_peaks.h"

#include <stdbool.h>

#include "base/macros.h"

#define DIGITS 15
#define LINE_BYTES (DIGITS + 1 + DIGITS + 1)
#define PLAUSIBLE_BYTES (UINT64_C(1) << 42) /* more than any GPU has */
#define CONTEXT_BYTES (UINT64_C(512) << 20) /* the least that a process takes outside PyTorch */
#define FRAGMENTATION_PERCENT 15

static bool parse_bytes(const char *field, char end, uint64_t *ret)
{
    uint64_t bytes = 0;
    size_t i = 0;
    while (i < DIGITS - 1 && field[i] == ' ')
        i++;
    for (; i < DIGITS; i++) {
        if (field[i] < '0' || field[i] > '9')
            return false;
        bytes = bytes * 10 + (uint64_t)(field[i] - '0');
    }
    if (field[DIGITS] != end || bytes > PLAUSIBLE_BYTES)
        return false;
    *ret = bytes;
    return true;
}

uint64_t pytorch_peaks_need(const char *report, size_t len, uint64_t sampled_bytes)
{
    uint64_t needed = 0, reserved = 0, largest = 0;
    bool has_whole_lines = len && len <= PYTORCH_PEAKS_MAX_BYTES && len % LINE_BYTES == 0;
    if (!has_whole_lines || !sampled_bytes)
        return sampled_bytes;
    for (const char *line = report; line < report + len; line += LINE_BYTES) {
        uint64_t tensors, cache;
        if (!parse_bytes(line, ' ', &tensors) || !parse_bytes(line + DIGITS + 1, '\n', &cache))
            return sampled_bytes;
        uint64_t own = MIN_OF(tensors + tensors * FRAGMENTATION_PERCENT / 100, cache);
        needed += own;
        reserved += cache;
        largest = MAX_OF(largest, own + CONTEXT_BYTES);
    }
    uint64_t other = sampled_bytes > reserved ? sampled_bytes - reserved : 0;
    needed += MAX_OF(other, len / LINE_BYTES * CONTEXT_BYTES);
    uint64_t at_once = MAX_OF(sampled_bytes, largest); /* the processes may have run in turn */
    return MIN_OF(needed, at_once);
}
