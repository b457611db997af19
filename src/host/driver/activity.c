/*
 * What GPU instances did between two looks (GPM, Hopper and later), and cards where that
 * is asked.
 *
 * Of each instance one sample is kept. The next look that is far enough from it
 * gives the activity in between, and its sample takes the other's place. An id
 * is used again at once after a re-cut, so a sample counts only for the very
 * same instance: that is told by the UUIDs of what is in it.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "host/driver/state.h"

#define WINDOW_MIN_US CLOCK_SECOND /* the header wants 100 ms; shorter is noise */
#define WINDOW_MAX_US (10 * CLOCK_MINUTE)

struct activity {
    char gpu[GPU_UUID_SIZE], slice[GPU_UUID_SIZE]; /* "": the card */
    uint32_t gi;                                   /* NOT_AN_INSTANCE: the card */
    nvmlGpmSample_t sample;                        /* owned; NULL: none was to be had */
    int64_t taken_boot_us;
    bool known, seen;
    struct telemetry meters; /* while `known`, with TELEMETRY_GRAPHICS_PPM */
    int64_t since_boot_us;   /* of them */
};

static const struct {
    unsigned int metric;
    enum telemetry_kind meter;
    double unit, max; /* of the metric's 1; of the meter */
} asked[] = {
    { NVML_GPM_METRIC_GRAPHICS_UTIL, TELEMETRY_GRAPHICS_PPM, 1e4, 1e6 },
    { NVML_GPM_METRIC_SM_UTIL, TELEMETRY_SM_PPM, 1e4, 1e6 },
    { NVML_GPM_METRIC_SM_OCCUPANCY, TELEMETRY_OCCUPANCY_PPM, 1e4, 1e6 },
    { NVML_GPM_METRIC_ANY_TENSOR_UTIL, TELEMETRY_TENSOR_PPM, 1e4, 1e6 },
    { NVML_GPM_METRIC_DRAM_BW_UTIL, TELEMETRY_DRAM_PPM, 1e4, 1e6 },
    { NVML_GPM_METRIC_FP64_UTIL, TELEMETRY_FP64_PPM, 1e4, 1e6 },
    { NVML_GPM_METRIC_FP32_UTIL, TELEMETRY_FP32_PPM, 1e4, 1e6 },
    { NVML_GPM_METRIC_FP16_UTIL, TELEMETRY_FP16_PPM, 1e4, 1e6 },
    { NVML_GPM_METRIC_PCIE_TX_PER_SEC, TELEMETRY_PCIE_SENT_BYTES, 1 << 20, 1e15 },
    { NVML_GPM_METRIC_PCIE_RX_PER_SEC, TELEMETRY_PCIE_RECEIVED_BYTES, 1 << 20, 1e15 },
};
#define ASKED (sizeof asked / sizeof *asked)

/* A library that lacks one of them has none of it. */
static bool has_all(const struct library *lib)
{
    return lib->nvmlGpmQueryDeviceSupport && lib->nvmlGpmSampleAlloc && lib->nvmlGpmSampleFree &&
           lib->nvmlGpmMigSampleGet && lib->nvmlGpmMetricsGet;
}

static bool supports(const struct library *lib, nvmlDevice_t dev, struct cached_gpu *k)
{
    nvmlGpmSupport_t s = { .version = NVML_GPM_SUPPORT_VERSION };
    if (k->gpm == GPM_NOT_ASKED)
        k->gpm = has_all(lib) && lib->nvmlGpmQueryDeviceSupport(dev, &s) == NVML_SUCCESS &&
                         s.isSupportedDevice
                     ? GPM_THERE
                     : GPM_NONE;
    return k->gpm == GPM_THERE;
}

static void drop_sample(const struct driver *d, nvmlGpmSample_t *s)
{
    if (*s)
        (void)d->lib.nvmlGpmSampleFree(*s); /* it is ours, and not used again */
    *s = NULL;
}

static void drop(struct driver *d, size_t i)
{
    drop_sample(d, &d->activities[i].sample);
    d->activities[i] = d->activities[--d->activity_count];
}

void driver_drop_activity(struct driver *d)
{
    while (d->activity_count)
        drop(d, d->activity_count - 1);
    free(d->activities);
    d->activities = NULL;
    d->activity_alloc = 0;
    for (size_t i = 0; i < d->known_count; i++)
        d->known[i].gpm = GPM_NOT_ASKED; /* another library may have it */
}

static struct activity *find(struct driver *d, const struct gpu *c, uint32_t gi, const char *slice)
{
    for (size_t i = 0; i < d->activity_count; i++) {
        struct activity *a = &d->activities[i];
        if (a->gi == gi && strcmp(a->gpu, c->uuid) == 0 && strcmp(a->slice, slice) == 0)
            return a;
    }
    ARRAY_ROOM(d->activities, d->activity_alloc, d->activity_count + 1);
    struct activity *a = &d->activities[d->activity_count++];
    *a = (struct activity){ .gi = gi };
    text_fit(a->gpu, sizeof a->gpu, c->uuid);
    text_fit(a->slice, sizeof a->slice, slice);
    return a;
}

/* A metric may fail alone, and what comes may be no number. */
static bool between(const struct library *lib, nvmlGpmSample_t first, nvmlGpmSample_t second,
                    struct telemetry *ret)
{
    uint64_t busy;
    /* NVIDIA extends the array without a new version number: NVML 13.5 has 477 entries. */
    auto_free nvmlGpmMetricsGet_t *get = mem_new(4 * sizeof *get);
    get->version = NVML_GPM_METRICS_GET_VERSION;
    get->numMetrics = ASKED;
    get->sample1 = first;
    get->sample2 = second;
    for (size_t i = 0; i < ASKED; i++)
        get->metrics[i].metricId = asked[i].metric;
    *ret = (struct telemetry){ .known = 0 };
    if (lib->nvmlGpmMetricsGet(get) != NVML_SUCCESS)
        return false;
    for (size_t i = 0; i < ASKED; i++) {
        double value = get->metrics[i].value * asked[i].unit;
        if (get->metrics[i].nvmlReturn == NVML_SUCCESS && isfinite(value) && value >= 0)
            telemetry_set(ret, asked[i].meter,
                          (uint64_t)(value > asked[i].max ? asked[i].max : value + 0.5));
    }
    return telemetry_get(ret, TELEMETRY_GRAPHICS_PPM, &busy);
}

static nvmlGpmSample_t take_sample(const struct driver *d, nvmlDevice_t dev, uint32_t gi,
                                   struct cached_gpu *k)
{
    nvmlGpmSample_t s = NULL;
    if (d->lib.nvmlGpmSampleAlloc(&s) != NVML_SUCCESS)
        return NULL;
    nvmlReturn_t r = gi != NOT_AN_INSTANCE     ? d->lib.nvmlGpmMigSampleGet(dev, gi, s)
                     : d->lib.nvmlGpmSampleGet ? d->lib.nvmlGpmSampleGet(dev, s)
                                               : NVML_ERROR_FUNCTION_NOT_FOUND;
    if (r == NVML_ERROR_NOT_SUPPORTED)
        k->gpm = GPM_NONE; /* whatever it said of the card */
    if (r != NVML_SUCCESS)
        drop_sample(d, &s);
    return s;
}

static void look(struct driver *d, nvmlDevice_t dev, struct cached_gpu *k, struct activity *a,
                 int64_t now_us)
{
    int64_t window_us = now_us - a->taken_boot_us;
    if (a->sample && window_us < WINDOW_MIN_US)
        return; /* what is known of it still holds */
    nvmlGpmSample_t s = take_sample(d, dev, a->gi, k);
    a->known =
        s && a->sample && window_us <= WINDOW_MAX_US && between(&d->lib, a->sample, s, &a->meters);
    a->since_boot_us = a->taken_boot_us;
    drop_sample(d, &a->sample);
    a->sample = s;
    a->taken_boot_us = now_us;
}

/* Of instances that are gone. */
static void forget_unseen(struct driver *d, const struct gpu *c)
{
    for (size_t i = d->activity_count; i > 0; i--)
        if (!d->activities[i - 1].seen && strcmp(d->activities[i - 1].gpu, c->uuid) == 0)
            drop(d, i - 1);
}

static void add_slice(struct driver *d, nvmlDevice_t dev, struct cached_gpu *k, const struct gpu *c,
                      struct slice *s, int64_t now_boot_us)
{
    struct activity *a = find(d, c, s->gi, s->uuid);
    a->seen = true;
    look(d, dev, k, a, now_boot_us);
    s->load_known = a->known;
    s->load_percent =
        a->known ? (uint32_t)((a->meters.values[TELEMETRY_GRAPHICS_PPM] + 5000) / 10000) : 0;
    s->load_since_boot_us = a->known ? a->since_boot_us : 0;
    if (a->known)
        telemetry_merge(&s->meters, &a->meters);
}

void driver_add_activity(struct driver *d, nvmlDevice_t dev, struct cached_gpu *k, struct gpu *c,
                         int64_t now_boot_us)
{
    if (d->no_activity)
        return;
    for (size_t i = 0; i < d->activity_count; i++)
        d->activities[i].seen = false;
    for (size_t i = 0; i < c->slice_count && supports(&d->lib, dev, k); i++)
        if (c->slices[i].full && c->slices[i].uuid[0])
            /* of several in one instance nobody can tell whose it was */
            add_slice(d, dev, k, c, &c->slices[i], now_boot_us);
    if (!c->mig_now && d->gpu_activity && supports(&d->lib, dev, k)) {
        struct activity *a = find(d, c, NOT_AN_INSTANCE, "");
        a->seen = true;
        look(d, dev, k, a, now_boot_us);
        if (a->known)
            telemetry_merge(&c->meters, &a->meters);
    }
    forget_unseen(d, c);
}
