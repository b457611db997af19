#include "sim/probe/probe_pattern.h"

#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "sim/probe/probe_load.h"

#define SAMPLES_MAX 64
#define SAMPLE_BYTES UINT64_C(16384)
#define ODD_MULTIPLIER UINT64_C(0x9e3779b97f4a7c15)

struct sample {
    uint64_t offset, bytes;
    uint64_t words[SAMPLE_BYTES / sizeof(uint64_t)];
};

/* False after the last one. Samples never overlap. */
static bool make_sample(const struct probe_pattern *p, uint64_t index, struct sample *ret)
{
    uint64_t offset = p->bytes <= SAMPLES_MAX * SAMPLE_BYTES
                          ? index * SAMPLE_BYTES
                          : index * (p->bytes - SAMPLE_BYTES) / (SAMPLES_MAX - 1);
    if (index == SAMPLES_MAX || offset >= p->bytes)
        return false;
    ret->offset = offset;
    ret->bytes = p->bytes - offset < SAMPLE_BYTES ? p->bytes - offset : SAMPLE_BYTES;
    for (uint64_t i = 0; i < SAMPLE_BYTES / sizeof(uint64_t); i++)
        ret->words[i] = (p->seed + offset + i * sizeof(uint64_t)) * ODD_MULTIPLIER;
    return true;
}

int probe_pattern_write(CUdeviceptr address, uint64_t bytes, struct probe_pattern *ret)
{
    const struct probe_pattern p = { .address = address,
                                     .bytes = bytes,
                                     .seed = (uint64_t)getpid() << 40 ^ (uint64_t)probe_now_ns() };
    struct sample s;
    int rc = 0;
    for (uint64_t i = 0; !rc && make_sample(&p, i, &s); i++)
        rc = probe_check(cuda.copy_to_device(address + s.offset, s.words, s.bytes),
                         "writing the pattern");
    if (!rc) /* a copy from pageable memory can return before it arrives */
        rc = probe_check(cuda.synchronize(), "writing the pattern");
    if (!rc)
        *ret = p;
    return rc;
}

static int report_damage(const struct sample *s, const unsigned char *found)
{
    const unsigned char *written = (const unsigned char *)s->words;
    uint64_t at = 0;
    while (found[at] == written[at])
        at++;
    auto_free char *message =
        text_fmt("the pattern in GPU memory is damaged: byte %" PRIu64 " is 0x%02x, not 0x%02x",
                 s->offset + at, found[at], written[at]);
    return probe_fail(EXIT_DAMAGED, message);
}

int probe_pattern_check(struct probe_pattern *p)
{
    struct sample s;
    unsigned char found[SAMPLE_BYTES];
    int rc = 0;
    for (uint64_t i = 0; !rc && make_sample(p, i, &s); i++) {
        rc = probe_check(cuda.copy_to_host(found, p->address + s.offset, s.bytes),
                         "reading the pattern");
        if (!rc && memcmp(found, s.words, s.bytes) != 0)
            rc = report_damage(&s, found);
    }
    p->checked_ns = probe_now_ns();
    return rc;
}

int probe_pattern_check_if_due(void *pattern)
{
    struct probe_pattern *p = pattern;
    return probe_now_ns() - p->checked_ns < PATTERN_PERIOD_NS ? 0 : probe_pattern_check(p);
}
