#include "host/driver/recording/record_value.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

#include "base/macros.h"
#include "base/text.h"
#include "base/parse/json_fields.h"

#define LIST_MAX 32u /* elements of an array; no caller passes a smaller buffer */
#define VGPU_LIST_MAX 256u
#define NAME_SIZE 64
#define HANDLES_MAX 1024u

/* ---- structures ---- */

struct member {
    const char *name; /* NULL ends a layout */
    size_t offset;
    size_t size; /* up to 8: an unsigned integer; more: a string */
};

/* clang-format off */
#define M(type, name) { #name, offsetof(type, name), sizeof(((type *)NULL)->name) }
#define LAYOUT(...) (const struct member[]){ __VA_ARGS__, { NULL, 0, 0 } }
/* clang-format on */
#define CI_PROFILE(T) M(T, id), M(T, sliceCount), M(T, instanceCount), M(T, multiprocessorCount)
#define GI_PROFILE(T)                                                                              \
    CI_PROFILE(T), M(T, copyEngineCount), M(T, decoderCount), M(T, encoderCount), M(T, jpegCount), \
        M(T, ofaCount), M(T, memorySizeMB)
#define INSTANCE(T) M(T, id), M(T, profileId), M(T, placement.start), M(T, placement.size)
#define PAIR(T, a, b) M(T, a), M(T, b)

static const struct member *const layouts[RECORD_TYPES] = {
    [RECORD_PLACEMENT] = LAYOUT(PAIR(nvmlGpuInstancePlacement_t, start, size)),
    [RECORD_OUT_PCI] = LAYOUT(PAIR(nvmlPciInfo_t, pciDeviceId, busId)),
    [RECORD_OUT_MEMORY] = LAYOUT(PAIR(nvmlMemory_t, total, used)),
    [RECORD_OUT_MEMORY_V2] =
        LAYOUT(PAIR(nvmlMemory_v2_t, total, used), M(nvmlMemory_v2_t, reserved)),
    [RECORD_OUT_UTILIZATION] = LAYOUT(PAIR(nvmlUtilization_t, gpu, memory)),
    [RECORD_OUT_TEMPERATURE] = LAYOUT(M(nvmlTemperature_v1_t, temperature)),
    [RECORD_OUT_GI_PROFILE] = LAYOUT(GI_PROFILE(nvmlGpuInstanceProfileInfo_t)),
    [RECORD_OUT_CI_PROFILE] = LAYOUT(CI_PROFILE(nvmlComputeInstanceProfileInfo_t)),
    [RECORD_OUT_GI_INFO] = LAYOUT(INSTANCE(nvmlGpuInstanceInfo_t)),
    [RECORD_OUT_CI_INFO] = LAYOUT(INSTANCE(nvmlComputeInstanceInfo_t)),
    [RECORD_OUT_ATTRIBUTES] =
        LAYOUT(PAIR(nvmlDeviceAttributes_t, gpuInstanceSliceCount, computeInstanceSliceCount),
               PAIR(nvmlDeviceAttributes_t, multiprocessorCount, memorySizeMB),
               PAIR(nvmlDeviceAttributes_t, sharedDecoderCount, sharedOfaCount)),
    [RECORD_OUT_GPM_SUPPORT] = LAYOUT(M(nvmlGpmSupport_t, isSupportedDevice)),
    [RECORD_OUT_FABRIC] = LAYOUT(PAIR(nvmlGpuFabricInfo_t, state, status)),
    [RECORD_OUT_FABRIC_V] = LAYOUT(PAIR(nvmlGpuFabricInfoV_t, state, status)),
    [RECORD_OUT_EVENT] = LAYOUT(PAIR(nvmlEventData_t, eventType, eventData),
                                PAIR(nvmlEventData_t, gpuInstanceId, computeInstanceId)),
    [RECORD_OUT_VGPU_MODE] = LAYOUT(M(nvmlVgpuHeterogeneousMode_v1_t, mode)),
    [RECORD_OUT_SCHEDULER] = LAYOUT(PAIR(nvmlVgpuSchedulerGetState_t, schedulerPolicy, arrMode)),
    [RECORD_OUT_SCHEDULER_V2] =
        LAYOUT(PAIR(nvmlVgpuSchedulerStateInfo_v2_t, engineId, schedulerPolicy)),
    [RECORD_OUT_VGPU_PLACEMENT] = LAYOUT(M(nvmlVgpuPlacementId_v1_t, placementId)),
    [RECORD_OUT_LICENSE] = LAYOUT(PAIR(nvmlVgpuLicenseInfo_t, isLicensed, currentState)),
};

/*
 * Structures behind a void pointer, each in the one version that Divvy asks for. Their tags cannot
 * select the layout, because NVIDIA's library sets the tag to 0 when it succeeds.
 */
static const struct {
    const char *call;
    unsigned int version;
    const struct member *layout;
} versioned[] = {
    { "nvmlDeviceGetGpuInstanceProfileInfoV", 2,
      LAYOUT(M(nvmlGpuInstanceProfileInfo_v2_t, name),
             GI_PROFILE(nvmlGpuInstanceProfileInfo_v2_t)) },
    { "nvmlGpuInstanceGetComputeInstanceProfileInfoV", 2,
      LAYOUT(M(nvmlComputeInstanceProfileInfo_v2_t, name),
             CI_PROFILE(nvmlComputeInstanceProfileInfo_v2_t)) },
};

static const struct member *const process_layout =
    LAYOUT(PAIR(nvmlProcessInfo_v1_t, pid, usedGpuMemory));

/* Little-endian, like every platform of the driver. NVML_VALUE_NOT_AVAILABLE becomes -1. */
static json_int_t integer_at(const void *at, size_t size)
{
    json_int_t n = 0;
    memcpy(&n, at, size);
    return n;
}

static json_t *text_to_json(const char *text, size_t size)
{
    auto_free char *copy = text_fmt("%.*s", (int)size, text);
    text_make_printable(copy);
    return json_string(copy);
}

static json_t *struct_to_json(const struct member *layout, const char *at)
{
    json_t *j = json_object();
    for (const struct member *m = layout; m->name; m++)
        json_put(j, m->name,
                 m->size > sizeof(json_int_t) ? text_to_json(at + m->offset, m->size)
                                              : json_integer(integer_at(at + m->offset, m->size)));
    return j;
}

static json_t *structs_to_json(const struct member *layout, const char *at, size_t size, size_t n)
{
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++)
        json_add(list, struct_to_json(layout, at + i * size));
    return list;
}

/* ---- arguments ---- */

static void *pointer_at(const void *at)
{
    void *p;
    memcpy(&p, at, sizeof p);
    return p;
}

/* The first 32-bit argument of this type: an index or a count. */
static unsigned int first_number(const struct record_call *c, enum record_type type,
                                 unsigned int otherwise)
{
    for (size_t i = 0; i < c->count; i++) {
        if (c->args[i].type != type)
            continue;
        const unsigned int *at = type == RECORD_U32 ? c->args[i].at : pointer_at(c->args[i].at);
        return at ? *at : otherwise;
    }
    return otherwise;
}

/* A function that fills an array returns its length through an integer pointer. */
static size_t list_length(const struct record_call *c)
{
    unsigned int n = first_number(c, RECORD_OUT_U32, 1);
    return n < LIST_MAX ? n : LIST_MAX;
}

/* ---- handles ---- */

/* A ring: the oldest entry is replaced. */
static struct {
    const void *handle;
    char name[NAME_SIZE];
} handles[HANDLES_MAX];
static size_t handles_added;
static pthread_mutex_t handles_lock = PTHREAD_MUTEX_INITIALIZER;

static size_t find_handle(const void *handle)
{
    size_t i = 0;
    while (i < HANDLES_MAX && handles[i].handle != handle)
        i++;
    return i;
}

static json_t *handle_name(const void *handle)
{
    pthread_mutex_lock(&handles_lock);
    size_t i = find_handle(handle);
    json_t *name = json_string(i < HANDLES_MAX ? handles[i].name : "unknown");
    pthread_mutex_unlock(&handles_lock);
    return name;
}

static json_t *name_handle(const void *handle, char *take_name)
{
    auto_free char *name = take_name;
    pthread_mutex_lock(&handles_lock);
    size_t i = find_handle(handle);
    if (i == HANDLES_MAX)
        i = handles_added++ % HANDLES_MAX;
    handles[i].handle = handle;
    text_fit(handles[i].name, NAME_SIZE, name);
    pthread_mutex_unlock(&handles_lock);
    return json_string(name);
}

static json_t *name_device(const struct record_call *c, const char *parent, nvmlDevice_t device)
{
    nvmlReturn_t (*get_index)(nvmlDevice_t, unsigned int *);
    unsigned int index = first_number(c, RECORD_U32, UINT32_MAX);
    if (parent)
        return name_handle(device, text_fmt("%s/mig%u", parent, index));
    *(void **)&get_index = dlsym(c->real->so, "nvmlDeviceGetIndex");
    if (index == UINT32_MAX && (!get_index || get_index(device, &index) != NVML_SUCCESS))
        return handle_name(device);
    return name_handle(device, text_fmt("gpu%u", index));
}

static json_t *name_gis(const struct record_call *c, const char *parent,
                        const nvmlGpuInstance_t *gis)
{
    json_t *names = json_array();
    for (size_t i = 0; i < list_length(c); i++) {
        nvmlGpuInstanceInfo_t info;
        bool known = c->real->nvmlGpuInstanceGetInfo &&
                     c->real->nvmlGpuInstanceGetInfo(gis[i], &info) == NVML_SUCCESS;
        char *name = known ? text_fmt("%s/gi%u@%u", parent, info.profileId, info.placement.start)
                           : text_fmt("%s/gi", parent);
        json_add(names, name_handle(gis[i], name));
    }
    return names;
}

static json_t *name_ci(const struct record_call *c, const char *parent, nvmlComputeInstance_t ci)
{
    nvmlComputeInstanceInfo_t info;
    bool known = c->real->nvmlComputeInstanceGetInfo_v2 &&
                 c->real->nvmlComputeInstanceGetInfo_v2(ci, &info) == NVML_SUCCESS;
    return name_handle(ci, known ? text_fmt("%s/ci@%u", parent, info.placement.start)
                                 : text_fmt("%s/ci", parent));
}

/* A running vGPU is a number, which no pointer of the driver can equal in this form. */
static const void *vgpu_handle(nvmlVgpuInstance_t instance)
{
    return (const void *)(UINTPTR_MAX - instance);
}

/* ---- inputs and outputs ---- */

/* The array of a function that lists vGPU types or running vGPUs. */
static json_t *vgpus_to_json(const struct record_call *c, const char *on, const unsigned int *ids)
{
    json_t *list = json_array();
    bool running = strstr(c->name, "Active");
    for (unsigned int i = 0; i < first_number(c, RECORD_OUT_U32, 0) && i < VGPU_LIST_MAX; i++)
        json_add(list, running ? name_handle(vgpu_handle(ids[i]), text_fmt("%s/vgpu%u", on, i))
                               : json_integer(ids[i]));
    return list;
}

static json_t *vgpu_placements_to_json(const nvmlVgpuPlacementList_v1_t *v1)
{
    const nvmlVgpuPlacementList_v2_t *v2 = (const void *)v1;
    bool old = v1->version >> 24 == 1;
    const unsigned int *ids = old ? v1->placementIds : v2->placementIds;
    json_t *list = json_array();
    for (unsigned int i = 0; ids && i < (old ? v1->count : v2->count) && i < VGPU_LIST_MAX; i++)
        json_add(list, json_integer(ids[i]));
    return json_pack("{s:i, s:o}", "placementSize", old ? v1->placementSize : v2->placementSize,
                     "placementIds", list);
}

/* The size of a text buffer follows it, by value or by reference. */
static size_t text_size(const struct record_call *c, const struct record_arg *text)
{
    const struct record_call rest = { .args = text + 1,
                                      .count = c->count - (size_t)(text + 1 - c->args) };
    return rest.count ? first_number(&rest, rest.args[0].type, 0) : 0;
}

static json_t *field_value(const nvmlFieldValue_t *f)
{
    switch (f->valueType) {
    case NVML_VALUE_TYPE_DOUBLE:
        return json_real(f->value.dVal);
    case NVML_VALUE_TYPE_UNSIGNED_INT:
        return json_integer(f->value.uiVal);
    case NVML_VALUE_TYPE_SIGNED_INT:
        return json_integer(f->value.siVal);
    case NVML_VALUE_TYPE_UNSIGNED_SHORT:
        return json_integer(f->value.usVal);
    default:
        return json_integer(f->value.sllVal);
    }
}

static json_t *fields_to_json(const struct record_call *c, const nvmlFieldValue_t *f, bool results)
{
    json_t *list = json_array();
    for (unsigned int n = first_number(c, RECORD_U32, 0); n > 0; n--, f++) {
        if (results)
            json_add(list,
                     json_pack("{s:i, s:i, s:o*}", "fieldId", f->fieldId, "code", f->nvmlReturn,
                               "value", f->nvmlReturn == NVML_SUCCESS ? field_value(f) : NULL));
        else
            json_add(list, json_integer(f->fieldId));
    }
    return list;
}

/* See host/driver/process_list.c for the drivers whose _v3 entries are wider. */
static size_t process_size(const struct record_call *c)
{
    if (strstr(c->name, "_v3") && c->real->nvmlDeviceGetConfComputeMemSizeInfo &&
        !c->real->nvmlDeviceGetRunningProcessDetailList)
        return sizeof(nvmlProcessDetail_v1_t);
    return strstr(c->name, "_v") ? sizeof(nvmlProcessInfo_v2_t) : sizeof(nvmlProcessInfo_v1_t);
}

/* Position in `versioned`, or -1. */
static int find_version(const struct record_call *c, const void *structure)
{
    for (size_t i = 0; structure && i < ARRAY_LEN(versioned); i++)
        if (strcmp(versioned[i].call, c->name) == 0)
            return (int)i;
    return -1;
}

static json_t *untyped_to_json(const struct record_call *c, const void *p)
{
    if (strstr(c->name, "RunningProcesses"))
        return structs_to_json(process_layout, p, process_size(c), list_length(c));
    if (strstr(c->name, "VgpuTypeSupportedPlacements"))
        return vgpu_placements_to_json(p);
    int i = find_version(c, p);
    return i < 0 ? NULL : struct_to_json(versioned[i].layout, p);
}

/* NULL: the argument carries no input. */
static json_t *input_to_json(const struct record_call *c, const struct record_arg *a)
{
    switch (a->type) {
    case RECORD_HANDLE:
        return handle_name(pointer_at(a->at));
    case RECORD_U32:
        return json_integer(integer_at(a->at, sizeof(uint32_t)));
    case RECORD_U64:
        return json_integer(integer_at(a->at, sizeof(uint64_t)));
    case RECORD_TEXT:
        return text_to_json(pointer_at(a->at), NVML_DEVICE_UUID_V2_BUFFER_SIZE);
    case RECORD_PLACEMENT:
        return struct_to_json(layouts[RECORD_PLACEMENT], pointer_at(a->at));
    case RECORD_OUT_FIELDS:
        return fields_to_json(c, pointer_at(a->at), false);
    case RECORD_OUT_UNTYPED: {
        int i = find_version(c, pointer_at(a->at));
        return i < 0 ? NULL : json_pack("{s:i}", "version", versioned[i].version);
    }
    default:
        return NULL;
    }
}

/* NULL: the argument carries no output. `on` names the call's first handle, or is NULL. */
static json_t *output_to_json(const struct record_call *c, const struct record_arg *a,
                              const char *on)
{
    const void *p = a->type >= RECORD_OUT_U32 ? pointer_at(a->at) : NULL;
    if (!p)
        return NULL;
    switch (a->type) {
    case RECORD_OUT_U32:
        if (on && strstr(c->name, "Vgpus") && a == &c->args[c->count - 1])
            return vgpus_to_json(c, on, p);
        return json_integer(integer_at(p, sizeof(uint32_t)));
    case RECORD_OUT_U64:
        return json_integer(integer_at(p, sizeof(uint64_t)));
    case RECORD_OUT_TEXT:
        return text_to_json(p, text_size(c, a));
    case RECORD_OUT_DEVICE:
        return name_device(c, on, pointer_at(p));
    case RECORD_OUT_GI:
        return on ? name_gis(c, on, p) : NULL;
    case RECORD_OUT_CI:
        return on && list_length(c) ? name_ci(c, on, pointer_at(p)) : NULL;
    case RECORD_OUT_PLACEMENTS:
        return structs_to_json(layouts[RECORD_PLACEMENT], p, sizeof(nvmlGpuInstancePlacement_t),
                               list_length(c));
    case RECORD_OUT_FIELDS:
        return fields_to_json(c, p, true);
    case RECORD_OUT_UNTYPED:
        return untyped_to_json(c, p);
    default:
        return struct_to_json(layouts[a->type], p);
    }
}

json_t *record_call_to_json(const struct record_call *c)
{
    bool on_vgpu = text_starts(c->name, "nvmlVgpuInstance");
    bool has_subject = on_vgpu || (c->count && c->args[0].type == RECORD_HANDLE);
    json_t *on = on_vgpu       ? handle_name(vgpu_handle(first_number(c, RECORD_U32, 0)))
                 : has_subject ? input_to_json(c, &c->args[0])
                               : NULL;
    json_t *in = json_array();
    json_t *out = c->code == NVML_SUCCESS ? json_array() : NULL;
    for (size_t i = has_subject; i < c->count; i++) {
        json_t *input = input_to_json(c, &c->args[i]);
        json_t *output = out ? output_to_json(c, &c->args[i], json_string_value(on)) : NULL;
        if (input)
            json_add(in, input);
        if (output)
            json_add(out, output);
    }
    return json_pack("{s:s, s:o*, s:o, s:i, s:o*}", "call", c->name, "on", on, "in", in, "code",
                     c->code, "out", out);
}
