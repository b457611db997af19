#include "sim/recorded/derive_gpu_model.h"

#include <inttypes.h>
#include <string.h>

#include "base/macros.h"
#include "host/nvml/nvml.h"

/* For values that are neither recorded nor in a GPU model file. A sensor of 0 is unsupported. */
static const struct gpu_model placeholder = {
    .name = "Unknown GPU",
    .pci_device_id = 0xffff10de,
    .cc_major = 8,
    .mem_bytes = UINT64_C(16) << 30,
    .sms = 1,
    .power_idle_mw = 10000,
    .power_limit_mw = 100000,
    .clock_idle_mhz = 200,
    .clock_max_mhz = 1500,
    .clock_memory_mhz = 1500,
    .temp_slowdown_c = 90,
    .temp_shutdown_c = 95,
};

static uint32_t same_model(const struct recording *r, uint32_t gpu)
{
    uint32_t gpus = 0;
    for (uint32_t i = 0; i < r->gpu_count; i++)
        if (text_same(recording_gpu_name(r, i), recording_gpu_name(r, gpu)) &&
            recording_pci_id(r, i) == recording_pci_id(r, gpu))
            gpus |= 1u << i;
    return gpus;
}

/* The first output, if this is a successful call of such a function on a GPU of the model. */
static json_t *result_if(const struct recorded_model *m, const struct recorded_call *c,
                         const char *prefix)
{
    bool ours = c->gpu != RECORDED_NO_GPU && (m->gpus >> c->gpu & 1);
    return ours && c->code == NVML_SUCCESS && text_starts(c->name, prefix)
               ? json_array_get(c->out, 0)
               : NULL;
}

/* ---- the whole GPU ---- */

static uint32_t architecture(uint32_t major, uint32_t minor)
{
    if (major >= 9)
        return major == 9 ? NVML_DEVICE_ARCH_HOPPER : NVML_DEVICE_ARCH_BLACKWELL;
    if (major == 8)
        return minor == 9 ? NVML_DEVICE_ARCH_ADA : NVML_DEVICE_ARCH_AMPERE;
    return major == 7 && minor == 5 ? NVML_DEVICE_ARCH_TURING : NVML_DEVICE_ARCH_VOLTA;
}

static void take_number(json_t *value, uint32_t *place)
{
    if (value)
        *place = recorded_u32(value, NULL);
}

static void derive_identity(const struct recording *r, uint32_t gpu, struct gpu_model *b)
{
    if (recording_gpu_name(r, gpu))
        text_fit(b->name, sizeof b->name, recording_gpu_name(r, gpu));
    if (recording_pci_id(r, gpu))
        b->pci_device_id = recording_pci_id(r, gpu);
    text_fit(b->min_driver, sizeof b->min_driver, r->driver);
    take_number(recording_result(r, gpu, "nvmlDeviceGetCudaComputeCapability", 0), &b->cc_major);
    take_number(recording_result(r, gpu, "nvmlDeviceGetCudaComputeCapability", 1), &b->cc_minor);
    take_number(recording_result(r, gpu, "nvmlDeviceGetBrand", 0), &b->brand);
    take_number(recording_result(r, gpu, "nvmlDeviceGetEnforcedPowerLimit", 0), &b->power_limit_mw);
    b->arch = architecture(b->cc_major, b->cc_minor);
    b->ecc = b->ecc || recording_result(r, gpu, "nvmlDeviceGetTotalEccErrors", 0) ||
             recording_result(r, gpu, "nvmlDeviceGetRemappedRows", 0);
    if (!b->temp_slowdown_c && recording_result(r, gpu, "nvmlDeviceGetTemperature", 0)) {
        b->temp_slowdown_c = placeholder.temp_slowdown_c;
        b->temp_shutdown_c = placeholder.temp_shutdown_c;
    }
    if (!b->decoders && recording_result(r, gpu, "nvmlDeviceGetDecoderUtilization", 0))
        b->decoders = 1;
    if (!b->cores_per_sm)
        b->cores_per_sm = b->cc_major < 8 || (b->cc_major == 8 && !b->cc_minor) ? 64 : 128;
}

/* The simulator also decides by this clock whether the memory has a temperature sensor. */
static void derive_memory_clock(const struct recording *r, uint32_t gpu, struct gpu_model *b)
{
    for (size_t i = 0; i < r->count; i++) {
        const struct recorded_call *c = &r->calls[i];
        if (c->gpu == gpu && text_same(c->name, "nvmlDeviceGetClockInfo") &&
            recorded_u32(json_array_get(c->in, 0), NULL) == NVML_CLOCK_MEM)
            b->clock_memory_mhz = recorded_u32(json_array_get(c->out, 0), NULL);
    }
}

/* The probe's report of a whole GPU of the model, or NULL. */
static json_t *find_probe(const struct recording *r, const struct recorded_model *m)
{
    for (size_t i = 0; i < r->count; i++) {
        json_t *report = result_if(m, &r->calls[i], RECORDED_PROBE);
        if (report && strstr(r->calls[i].phase, " use GPU"))
            return report;
    }
    return NULL;
}

static bool reports_no_memory(const struct recording *r, uint32_t gpu)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->calls[i].gpu == gpu && text_same(r->calls[i].name, "nvmlDeviceGetMemoryInfo"))
            return r->calls[i].code == NVML_ERROR_NOT_SUPPORTED;
    return false;
}

static void derive_memory(const struct recording *r, uint32_t gpu, json_t *probe,
                          struct recorded_model *m)
{
    json_t *v2 = recording_result(r, gpu, "nvmlDeviceGetMemoryInfo_v2", 0);
    json_t *info = v2 ? v2 : recording_result(r, gpu, "nvmlDeviceGetMemoryInfo", 0);
    bool in_ram = probe ? json_is_true(json_object_get(probe, "system_memory"))
                        : !info && !m->gpu_model.reserved_bytes && reports_no_memory(r, gpu);
    uint64_t total = recorded_u64(info, "total");
    if (v2)
        m->gpu_model.reserved_bytes = recorded_u64(v2, "reserved");
    if (!total && probe)
        total = recorded_u64(probe, "total_bytes") + m->gpu_model.reserved_bytes;
    if (!total && in_ram)
        total = r->memory_bytes;
    m->has_memory = total > 0;
    if (total)
        m->gpu_model.mem_bytes = total;
    m->memory_kind = in_ram                                                   ? "system"
                     : recording_result(r, gpu, "nvmlDeviceGetNumaNodeId", 0) ? "numa"
                                                                              : "dedicated";
}

static void derive_multiprocessors(const struct recording *r, uint32_t gpu, json_t *probe,
                                   struct recorded_model *m)
{
    uint32_t cores = recorded_u32(recording_result(r, gpu, "nvmlDeviceGetNumGpuCores", 0), NULL);
    uint32_t sms =
        probe ? recorded_u32(probe, "multiprocessors") : cores / m->gpu_model.cores_per_sm;
    m->has_sms = probe && sms;
    if (sms)
        m->gpu_model.sms = sms;
    if (m->has_sms && cores)
        m->gpu_model.cores_per_sm = cores / sms;
}

/* ---- MIG ---- */

static struct profile *find_profile(struct gpu_model *b, uint32_t id)
{
    const struct profile *p = gpu_model_profile_by_id(b, id);
    return p ? &b->profiles[p - b->profiles] : NULL;
}

/* Drivers before 525 report no name; their only variants are those with media engines. */
static void name_profile(struct profile *p, const char *name)
{
    bool media = p->index == NVML_GPU_INSTANCE_PROFILE_1_SLICE_REV1 ||
                 p->index == NVML_GPU_INSTANCE_PROFILE_2_SLICE_REV1;
    auto_free char *by_size = text_fmt("%ug.%" PRIu64 "gb%s", p->slices,
                                       ((p->mem_bytes >> 20) + 1023) / 1024, media ? "+me" : "");
    if (name && text_starts(name, "MIG "))
        name += strlen("MIG ");
    text_fit(p->name, sizeof p->name, name ? name : by_size);
    text_make_printable(p->name);
}

static void add_profile(struct gpu_model *b, uint32_t index, json_t *info)
{
    if (b->profile_count == GPU_MODEL_PROFILES_MAX || find_profile(b, recorded_u32(info, "id")))
        return;
    struct profile *p = &b->profiles[b->profile_count++];
    *p = (struct profile){
        .id = recorded_u32(info, "id"),
        .index = index,
        .slices = recorded_u32(info, "sliceCount"),
        .mem_bytes = (uint64_t)recorded_u32(info, "memorySizeMB") << 20,
        .sms = recorded_u32(info, "multiprocessorCount"),
        .copy_engines = recorded_u32(info, "copyEngineCount"),
        .decoders = recorded_u32(info, "decoderCount"),
        .encoders = recorded_u32(info, "encoderCount"),
        .jpegs = recorded_u32(info, "jpegCount"),
        .ofas = recorded_u32(info, "ofaCount"),
        .max = recorded_u32(info, "instanceCount"),
    };
    name_profile(p, json_string_value(json_object_get(info, "name")));
}

static void add_placements(struct profile *p, json_t *list)
{
    if (!p || p->start_count)
        return;
    p->units = recorded_u32(json_array_get(list, 0), "size");
    for (uint8_t start = 0; start < GPU_MODEL_UNITS_MAX; start++)
        for (size_t i = 0; i < json_array_size(list) && !profile_starts_at(p, start); i++)
            if (recorded_u32(json_array_get(list, i), "start") == start)
                p->starts[p->start_count++] = start;
}

/* GPU model files cannot express the profiles after 1_SLICE_REV1; `conform` shows them. */
static void add_compute_profile(struct gpu_model *b, const char *on, uint32_t index, json_t *info)
{
    unsigned int id;
    struct profile *p = sscanf(on, "gpu%*u/gi%4u", &id) == 1 ? find_profile(b, id) : NULL;
    if (!p || index > NVML_COMPUTE_INSTANCE_PROFILE_1_SLICE_REV1 || profile_ci_by_id(p, index))
        return;
    p->cis[p->ci_count++] = (struct ci_profile){
        .id = index,
        .index = index,
        .slices = recorded_u32(info, "sliceCount"),
        .sms = recorded_u32(info, "multiprocessorCount"),
        .max = recorded_u32(info, "instanceCount"),
    };
}

static void read_geometry(struct recorded_model *m, const struct recorded_call *c)
{
    uint32_t argument = recorded_u32(json_array_get(c->in, 0), NULL);
    json_t *profile = result_if(m, c, "nvmlDeviceGetGpuInstanceProfileInfo");
    json_t *placements = result_if(m, c, "nvmlDeviceGetGpuInstancePossiblePlacements");
    json_t *compute = result_if(m, c, "nvmlGpuInstanceGetComputeInstanceProfileInfo");
    if (profile)
        add_profile(&m->gpu_model, argument, profile);
    if (placements)
        add_placements(find_profile(&m->gpu_model, argument), placements);
    if (compute)
        add_compute_profile(&m->gpu_model, c->on, argument, compute);
}

/* Listing placements is privileged. Known GPUs align a profile to its fraction of the memory. */
static void estimate_placements(struct profile *p, const struct gpu_model *b)
{
    const uint32_t units = b->units ? b->units : 8;
    p->units = units;
    while (p->units % 2 == 0 && p->mem_bytes <= b->mem_bytes / units * (p->units / 2))
        p->units /= 2;
    for (uint32_t at = 0; at < units && p->start_count < p->max; at += p->units)
        p->starts[p->start_count++] = (uint8_t)at;
}

static void complete_profile(struct profile *p, const struct gpu_model *b,
                             const struct gpu_model *known)
{
    const struct profile *like = known ? gpu_model_profile_by_id(known, p->id) : NULL;
    if (like && like->slices != p->slices)
        like = NULL;
    if (!p->start_count && like) {
        p->units = like->units;
        p->start_count = like->start_count;
        memcpy(p->starts, like->starts, sizeof p->starts);
    }
    if (!p->start_count)
        estimate_placements(p, b);
    p->unconfirmed = !profile_full_ci(p);
    if (p->unconfirmed && like && like->sms == p->sms) {
        p->ci_count = like->ci_count;
        memcpy(p->cis, like->cis, sizeof p->cis);
    } else if (p->unconfirmed) {
        p->ci_count = 1;
        p->cis[0] = (struct ci_profile){ .slices = p->slices, .sms = p->sms, .max = 1 };
    }
}

static void add_totals(struct gpu_model *b, const struct profile *p)
{
    for (uint32_t i = 0; i < p->start_count; i++)
        b->units = MAX_OF(b->units, p->starts[i] + p->units);
    b->slices = MAX_OF(b->slices, p->slices);
    b->sms = MAX_OF(b->sms, p->sms);
    b->copy_engines = MAX_OF(b->copy_engines, p->copy_engines);
    b->decoders = MAX_OF(b->decoders, p->decoders);
    b->encoders = MAX_OF(b->encoders, p->encoders);
    b->jpegs = MAX_OF(b->jpegs, p->jpegs);
    b->ofas = MAX_OF(b->ofas, p->ofas);
}

static void derive_mig(const struct recording *r, uint32_t gpu, const struct gpu_model *known,
                       struct recorded_model *m)
{
    struct gpu_model *b = &m->gpu_model;
    b->profile_count = 0;
    for (size_t i = 0; i < r->count; i++)
        read_geometry(m, &r->calls[i]);
    m->has_profiles = b->profile_count > 0;
    if (!m->has_profiles) {
        b->profile_count = known ? known->profile_count : 0;
        return;
    }
    for (uint32_t i = 0; i < b->profile_count; i++)
        complete_profile(&b->profiles[i], b, known);
    b->units = b->slices = 0;
    for (uint32_t i = 0; i < b->profile_count; i++)
        add_totals(b, &b->profiles[i]);
    uint32_t resetless = b->arch >= NVML_DEVICE_ARCH_HOPPER;
    take_number(recording_field(r, gpu, NVML_FI_DEV_IS_RESETLESS_MIG_SUPPORTED), &resetless);
    b->activation = resetless ? MIG_IMMEDIATE : MIG_BY_RESET;
}

void recorded_model_derive(const struct recording *r, uint32_t gpu, const struct gpu_model *known,
                           struct recorded_model *ret)
{
    *ret = (struct recorded_model){ .gpu_model = known ? *known : placeholder,
                                    .gpus = same_model(r, gpu) };
    json_t *probe = find_probe(r, ret);
    derive_identity(r, gpu, &ret->gpu_model);
    if (!known)
        derive_memory_clock(r, gpu, &ret->gpu_model);
    derive_memory(r, gpu, probe, ret);
    derive_mig(r, gpu, known, ret);
    derive_multiprocessors(r, gpu, probe, ret);
}
