#include "core/proto/gpu_json.h"

#include <errno.h>
#include <string.h>

#include "base/parse/json_table.h"
#include "base/text.h"
#include "core/gpu/gpu_address.h"
#include "core/gpu/health_cause.h"
#include "core/proto/gpu_model_json.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/job/job_json.h"
#include "core/vgpu/vgpu_json.h"

/* ---- what the driver reports ---- */

#define SLICE(member) JSON_AT(struct slice, member)
#define SLICE_IF(flag) JSON_KNOWN(struct slice, flag, true)
#define PROCESS(member) JSON_AT(struct gpu_process, member)
#define PEER(member) JSON_AT(struct gpu_peer, member)
#define GPU(member) JSON_AT(struct gpu, member)
#define GPU_IF(bit) JSON_KNOWN(struct gpu, known, bit)

JSON_DEFINE_WITH(gpu_model)
JSON_DEFINE_WITH(telemetry)

static const struct json_row slice_rows[] = {
    { "profile_id", SLICE(profile_id) },
    { "gi", SLICE(gi), JSON_REQUIRED },
    { "ci", SLICE(ci), JSON_OR_NULL, .unset = NOT_AN_INSTANCE },
    { "start", SLICE(start), JSON_REQUIRED, .max = GPU_MODEL_UNITS_MAX },
    { "units", SLICE(units), JSON_REQUIRED, .max = GPU_MODEL_UNITS_MAX },
    { "ci_profile_id", SLICE(ci_profile_id) },
    { "ci_start", SLICE(ci_start) },
    { "ci_slices", SLICE(ci_slices) },
    { "full", SLICE(full) },
    { "uuid", SLICE(uuid) },
    { "mem_total_bytes", SLICE(mem_total_bytes), SLICE_IF(mem_known) },
    { "mem_used_bytes", SLICE(mem_used_bytes), SLICE_IF(mem_known) },
    { "load_percent", SLICE(load_percent), .max = 100, SLICE_IF(load_known) },
    { "load_since_boot_us", SLICE(load_since_boot_us), JSON_IF(struct slice, load_known) },
    { "sram_uncorrected", SLICE(sram_uncorrected), SLICE_IF(sram_known) },
    { "meters", JSON_STRUCT_AT(struct slice, meters), JSON_WITH(telemetry) },
    { NULL },
};

static json_t *put_slices(const void *object)
{
    const struct gpu *gpu = object;
    if (!(gpu->known & KNOWN_SLICES) && !gpu->slice_count)
        return json_null();
    json_t *list = json_array();
    for (size_t i = 0; i < gpu->slice_count; i++) {
        AUTO(text) struct text address = TEXT_INIT;
        AUTO(text) struct text profile = TEXT_INIT;
        json_t *j = json_object();
        address_add_text(&address, gpu, &gpu->slices[i]);
        slice_add_profile(&profile, gpu, &gpu->slices[i]);
        json_put_text(j, "address", address.buf);
        json_put_text(j, "profile", profile.buf);
        json_table_put(j, slice_rows, &gpu->slices[i]);
        json_add(list, j);
    }
    return list;
}

static json_t *put_unmanaged(const void *object)
{
    const struct gpu_process *p = object;
    if (p->ownership == OWNERSHIP_UNKNOWN)
        return NULL;
    return json_boolean(p->ownership == OWNERSHIP_UNMANAGED);
}

static int get_unmanaged(json_t *value, void *object, struct err *e)
{
    struct gpu_process *p = object;
    if (!json_is_boolean(value))
        return err_set(e, -EINVAL, "process: 'stranger' must be true or false");
    p->ownership = json_is_true(value) ? OWNERSHIP_UNMANAGED : OWNERSHIP_MANAGED;
    return 0;
}

static const struct json_row process_rows[] = {
    { "pid", PROCESS(pid), JSON_REQUIRED },
    { "uid", PROCESS(uid), JSON_OR_NULL, .unset = -1 },
    { "start_ticks", PROCESS(start_ticks) },
    { "mem_bytes", PROCESS(mem_bytes), .unset = -1 },
    { "gi", PROCESS(gi), JSON_OR_NULL, .unset = NOT_AN_INSTANCE },
    { "ci", PROCESS(ci), JSON_OR_NULL, .unset = NOT_AN_INSTANCE },
    { "graphics", PROCESS(graphics) },
    { "mps", PROCESS(mps), JSON_OMITTED },
    { "load_percent", PROCESS(load_percent), JSON_OMITTED, .max = 100,
      JSON_KNOWN(struct gpu_process, load_known, true) },
    { "stranger", .put = put_unmanaged, .get = get_unmanaged },
    { "job", PROCESS(job_id), JSON_OMITTED },
    { "array_id", PROCESS(array_id), JSON_OMITTED },
    { "array_index", PROCESS(array_index), JSON_OMITTED, JSON_IF(struct gpu_process, array_id) },
    { "name", PROCESS(name) },
    { NULL },
};

static const struct json_row peer_rows[] = {
    { "bus_id", PEER(bus_id), JSON_REQUIRED },
    { "nvlinks", PEER(nvlinks) },
    { "path", PEER(path), .max = GPU_PATH_FARTHEST, .unset = GPU_PATH_FARTHEST },
    { NULL },
};

static const char *const fabric_names[] = {
    [FABRIC_PENDING] = "pending",
    [FABRIC_FAILED] = "failed",
    [FABRIC_READY] = "ready",
};

#define INDICATOR(member, bit) GPU(indicators.member), GPU_IF(bit)

static const struct json_row indicator_rows[] = {
    { "ecc_uncorrected", INDICATOR(ecc_uncorrected, KNOWN_ECC) },
    { "rows_correctable", INDICATOR(rows_correctable, KNOWN_REMAP) },
    { "rows_uncorrectable", INDICATOR(rows_uncorrectable, KNOWN_REMAP) },
    { "remap_pending", INDICATOR(remap_pending, KNOWN_REMAP) },
    { "remap_failed", INDICATOR(remap_failed, KNOWN_REMAP) },
    { "recovery", INDICATOR(recovery, KNOWN_RECOVERY) },
    { "slowdown", INDICATOR(slowdown, KNOWN_SLOWDOWN) },
    { "unreported", INDICATOR(unreported, KNOWN_REPORTS) },
    { "retire_pending", INDICATOR(retire_pending, KNOWN_RETIRED) },
    { "fabric", GPU(indicators.fabric), JSON_TOLERANT, JSON_NAMES(fabric_names) },
    { NULL },
};

static const char *const obstacle_names[] = {
    [OBSTACLE_PRIVILEGES] = "privileges", [OBSTACLE_DRM] = "nvidia_drm",
    [OBSTACLE_VM] = "virtual_machine",    [OBSTACLE_BUILD] = "build",
    [OBSTACLE_VARIABLE] = "variable",     [OBSTACLE_PERSONAL] = "personal_queue",
};

static json_t *put_vgpu(const void *object)
{
    const struct gpu *gpu = object;
    return gpu->vgpu ? vgpu_host_to_json(gpu->vgpu) : NULL;
}

static int get_vgpu(json_t *value, void *object, struct err *e)
{
    struct gpu *gpu = object;
    return vgpu_host_from_json(value, &gpu->vgpu, e);
}

static const struct json_row gpu_rows[] = {
    { "gpu", GPU(ordinal), JSON_REQUIRED },
    { "uuid", GPU(uuid), JSON_REQUIRED },
    { "bus_id", GPU(bus_id) },
    { "index", GPU(index) },
    { "minor", GPU(minor), JSON_OR_NULL, .unset = -1 },
    { "health", GPU(health), JSON_TOLERANT, JSON_NAMED_BY(gpu_health_name, GPU_HIDDEN),
      .other = GPU_UNRESPONSIVE },
    { "trouble", GPU(health_detail), JSON_OR_NULL },
    { "switch_since_boot_us", GPU(switch_since_boot_us), JSON_OMITTED },
    { "board", JSON_STRUCT_AT(struct gpu, gpu_model), JSON_REQUIRED, JSON_WITH(gpu_model) },
    { "mig_capable", GPU(mig_capable) },
    { "mig_now", GPU(mig_now) },
    { "mig_pending", GPU(mig_pending) },
    { "slices_fixed", GPU(slices_fixed) },
    { "mem_is_numa", GPU(mem_is_numa), JSON_OMITTED },
    { "mem_unattributed", GPU(mem_unattributed) },
    { "mig_obstacle", GPU(mig_obstacle), JSON_TOLERANT, JSON_NAMES(obstacle_names) },
    { "temperature_c", GPU(temperature_c), GPU_IF(KNOWN_TEMPERATURE) },
    { "power_mw", GPU(power_mw), GPU_IF(KNOWN_POWER) },
    { "power_limit_mw", GPU(power_limit_mw), GPU_IF(KNOWN_POWER_LIMIT) },
    { "load_percent", GPU(load_percent), GPU_IF(KNOWN_LOAD) },
    { "compute_mode", GPU(settings.compute_mode), GPU_IF(KNOWN_COMPUTE_MODE) },
    { "app_sm_mhz", GPU(settings.app_sm_mhz), GPU_IF(KNOWN_APP_CLOCKS) },
    { "app_mem_mhz", GPU(settings.app_mem_mhz), GPU_IF(KNOWN_APP_CLOCKS) },
    { "mem_total_bytes", GPU(mem_total_bytes), GPU_IF(KNOWN_MEMORY) },
    { "mem_used_bytes", GPU(mem_used_bytes), GPU_IF(KNOWN_MEMORY) },
    { "numa_node", GPU(numa_node), .min = -1, .unset = -1, GPU_IF(KNOWN_NUMA) },
    { "signs", JSON_GROUP, .rows = indicator_rows },
    { "meters", JSON_STRUCT_AT(struct gpu, meters), JSON_WITH(telemetry) },
    { "peers", JSON_ARRAY_AT(struct gpu, peers, peer_count), .rows = peer_rows },
    { "xid_last", GPU(xid_last) },
    { "vgpu", .put = put_vgpu, .get = get_vgpu },
    { "vgpu_guest", GPU(vgpu_guest), JSON_OMITTED },
    { "guest_license", GPU(guest_license), JSON_OMITTED | JSON_TOLERANT,
      JSON_NAMED_BY(vgpu_license_name, VGPU_LICENSE_LICENSED), JSON_IF(struct gpu, vgpu_guest) },
    { "slices", JSON_GROWING_AT(struct gpu, slices, slice_count, slice_alloc), .max = 256,
      .rows = slice_rows, .put = put_slices, GPU_IF(KNOWN_SLICES) },
    { "processes", JSON_GROWING_AT(struct gpu, processes, process_count, process_alloc),
      .max = 65536, .rows = process_rows, GPU_IF(KNOWN_PROCESSES) },
    { NULL },
};

json_t *gpu_to_json(const struct gpu *gpu)
{
    return json_table_write(gpu_rows, gpu);
}

static int read_gpu(json_t *j, struct gpu *gpu, struct err *e)
{
    int r = json_table_read(gpu_rows, j, "card", FIELDS_LENIENT, gpu, e);
    if (gpu->numa_node < 0) /* how the kernel reports none */
        gpu->known &= ~(unsigned)KNOWN_NUMA;
    return r;
}

int gpu_from_json(json_t *j, struct gpu *ret, struct err *e)
{
    auto_free struct gpu *gpu = mem_new(sizeof *gpu);
    int r = read_gpu(j, gpu, e);
    if (r < 0)
        gpu_done(gpu);
    else
        *ret = *gpu;
    return r;
}

/* ---- what divvyd adds ---- */

#define PART(member) JSON_AT(struct inventory_allocation, member)
#define WINDOW(member) JSON_AT(struct maintenance_window, member)
#define STATE(member) JSON_AT(struct inventory_gpu, member)

static json_t *snapshot_head(const struct now *now, const char *driver_version,
                             const char *cuda_version)
{
    json_t *j = json_object();
    json_put_i64(j, "taken_boot_us", now->boot_us);
    json_put_i64(j, "taken_wall_us", now->wall_us);
    json_put_text(j, "driver_version", driver_version);
    json_put_text(j, "cuda_version", cuda_version[0] ? cuda_version : NULL);
    return j;
}

static json_t *open_gpus(struct fields *f, json_t *j, const char *what, struct now *now,
                         char driver_version[32], char cuda_version[16], struct err *e)
{
    fields_open(f, j, what, e);
    now->boot_us = fields_i64(f, "taken_boot_us", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    now->wall_us = fields_i64(f, "taken_wall_us", FIELD_OPTIONAL, INT64_MIN, INT64_MAX, 0);
    fields_copy(f, "driver_version", FIELD_OPTIONAL, driver_version, 32);
    fields_copy(f, "cuda_version", FIELD_OPTIONAL, cuda_version, 16);
    return fields_array(f, "cards", FIELD_REQUIRED, 1024);
}

static json_t *holder_to_json(const struct holder *h)
{
    if (h->kind == HOLDER_NOBODY)
        return json_null();
    json_t *j = json_object();
    json_put_text(j, "kind", holder_kind_name(h->kind));
    json_put_text(j, "name", h->name);
    json_put_text(j, "user", h->user[0] ? h->user : NULL);
    json_put(j, "pid", h->pid ? json_integer(h->pid) : json_null());
    if (h->kind != HOLDER_JOB && h->kind != HOLDER_LEASE) {
        json_put(j, "since_boot_us",
                 h->since_boot_us ? json_integer(h->since_boot_us) : json_null());
        return j;
    }
    if (h->kind == HOLDER_JOB) {
        json_put_u64(j, "job", h->job_id);
        array_task_put_json(j, h->array_id, h->array_index);
        json_put_u64(j, "attempt", h->attempt);
    } else {
        json_put_u64(j, "lease", h->lease_id);
    }
    json_put_u64(j, "task", h->task);
    json_put_i64(j, "since_boot_us", h->since_boot_us);
    json_put_u64(j, "until_boot_us", h->until_boot_us ? (uint64_t)h->until_boot_us : UINT64_MAX);
    return j;
}

static int holder_from_json(json_t *j, struct holder *h, struct err *e)
{
    struct fields f;
    if (!j)
        return 0;
    fields_open(&f, j, "holder", e);
    h->kind = holder_kind_parse(fields_text(&f, "kind", FIELD_REQUIRED, 16));
    fields_copy(&f, "name", FIELD_OPTIONAL, h->name, sizeof h->name);
    fields_copy(&f, "user", FIELD_OPTIONAL, h->user, sizeof h->user);
    h->pid = (pid_t)fields_i64(&f, "pid", FIELD_OPTIONAL, 0, INT32_MAX, 0);
    h->job_id =
        fields_u64(&f, h->kind == HOLDER_LEASE ? "lease" : "job", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    h->array_id = fields_u64(&f, "array_id", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    h->array_index = fields_u32(&f, "array_index");
    h->attempt = fields_u32(&f, "attempt");
    h->task = fields_u32(&f, "task");
    h->since_boot_us = fields_i64(&f, "since_boot_us", FIELD_OPTIONAL, INT64_MIN, INT64_MAX, 0);
    h->until_boot_us = fields_i64(&f, "until_boot_us", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    return fields_close(&f, FIELDS_LENIENT);
}

static json_t *put_health_cause(const void *allocation)
{
    const char *name = health_cause_name(allocation);
    return name ? json_text(name) : json_null();
}

static int get_health_cause(json_t *value, void *object, struct err *e)
{
    struct inventory_allocation *a = object;
    if (!json_is_string(value))
        return err_set(e, -EINVAL, "'health_cause' must be a string");
    a->health.cause = fault_kind_from_name(json_string_value(value));
    return 0;
}

JSON_DEFINE_WITH(holder)

static const struct json_row health_rows[] = {
    { "health_state", PART(health.state), JSON_TOLERANT,
      JSON_NAMED_BY(health_state_name, HEALTH_LOST), .other = HEALTH_SUSPECT },
    { "health_cause", .put = put_health_cause, .get = get_health_cause },
    { "health_number", PART(health.number) },
    { "health_since", PART(health.since_wall_us), JSON_OR_NULL },
    { "health_reason", PART(health_reason), JSON_OR_NULL },
    { NULL },
};

static const struct json_row slice_state_rows[] = {
    { "generation", PART(generation) },
    { "", JSON_GROUP, .rows = health_rows },
    { "adopted", PART(adopted) },
    { "leaving", PART(leaving) },
    { "in_use", PART(in_use) },
    { "hold", JSON_STRUCT_AT(struct inventory_allocation, holder), JSON_WITH(holder) },
    { NULL },
};

static void put_compute(json_t *j, const struct inventory_gpu *gpu)
{
    json_put_bool(j, "shim", gpu->shim_available);
    json_put_bool(j, "hard", gpu->hard);
    json_put_text(j, "timeslice", gpu->timeslice[0] ? gpu->timeslice : NULL);
    json_put_u64(j, "guaranteed_ppm", inventory_compute_load(gpu, INT64_MIN).guaranteed_ppm);
    json_put_text(j, "mps_blocked", gpu->mps_blocked[0] ? gpu->mps_blocked : NULL);
}

static void put_share_load(json_t *share, struct share_utilization load)
{
    json_put_u64(share, "load_percent", load.known ? load.percent : UINT64_MAX);
    if (load.joint)
        json_put_bool(share, "load_joint", true);
}

static struct share_utilization read_share_load(struct fields *f)
{
    uint64_t percent = fields_u64(f, "load_percent", FIELD_OPTIONAL, 0, 100, UINT64_MAX);
    bool joint = fields_bool(f, "load_joint", false);
    if (percent == UINT64_MAX)
        return (struct share_utilization){};
    return (
        struct share_utilization){ .known = true, .joint = joint, .percent = (uint32_t)percent };
}

/* Null unless the GPU is in mode `shared` or still has shares. */
static json_t *shared_to_json(const struct inventory_gpu *gpu)
{
    if (gpu->mode != MODE_SHARED && !gpu->share_count)
        return json_null();
    json_t *j = json_object();
    json_t *shares = json_array();
    json_put_bool(j, "open", gpu->mode == MODE_SHARED);
    json_put_text(j, "words", sharing_mode_text(sharing_enforcer(gpu)));
    json_put_bool(j, "memory_held", gpu->share_limits_enforced);
    json_put_u64(j, "room_bytes", sharing_capacity_bytes(&gpu->gpu));
    json_put_u64(j, "promised_bytes", inventory_share_limits_bytes(gpu, INT64_MIN));
    json_put_u64(j, "outside_bytes", gpu->outside_bytes);
    put_compute(j, gpu);
    for (size_t i = 0; i < gpu->share_count; i++) {
        json_t *share = json_object();
        json_put_u64(share, "mem_bytes", gpu->shares[i].mem_bytes);
        json_put(share, "used_bytes", json_null());
        if (gpu->shares[i].used_bytes != SHARE_USED_UNKNOWN)
            json_put_u64(share, "used_bytes", gpu->shares[i].used_bytes);
        put_share_load(share, gpu->shares[i].load);
        json_put_text(share, "enforced_by", share_enforcer_name(gpu->shares[i].enforced_by));
        if (gpu->shares[i].ceiling_bytes) {
            json_put_u64(share, "borrowed_bytes", gpu->shares[i].borrowed_bytes);
            json_put_u64(share, "ceiling_bytes", gpu->shares[i].ceiling_bytes);
        }
        share_terms_put_json(share, &gpu->shares[i].terms);
        json_put(share, "hold", holder_to_json(&gpu->shares[i].holder));
        json_add(shares, share);
    }
    json_put(j, "shares", shares);
    return j;
}

static int read_shared(json_t *j, struct inventory_gpu *gpu, struct err *e)
{
    struct fields f;
    if (!j)
        return 0;
    fields_open(&f, j, "shared", e);
    gpu->share_limits_enforced = fields_bool(&f, "memory_held", false);
    gpu->outside_bytes = fields_u64(&f, "outside_bytes", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    gpu->shim_available = fields_bool(&f, "shim", false);
    gpu->hard = fields_bool(&f, "hard", false);
    fields_copy(&f, "timeslice", FIELD_OPTIONAL, gpu->timeslice, sizeof gpu->timeslice);
    fields_copy(&f, "mps_blocked", FIELD_OPTIONAL, gpu->mps_blocked, sizeof gpu->mps_blocked);
    json_t *shares = fields_array(&f, "shares", FIELD_OPTIONAL, 4096);
    int code = fields_close(&f, FIELDS_LENIENT);
    for (size_t i = 0; code == 0 && i < json_array_size(shares); i++) {
        struct holder h = { .kind = HOLDER_NOBODY };
        fields_open(&f, json_array_get(shares, i), "share", e);
        struct allocation share = { .kind = ALLOCATION_SHARE };
        share.mem_bytes = fields_u64(&f, "mem_bytes", FIELD_REQUIRED, 0, INT64_MAX, 0);
        share_terms_get_json(&f, &share.terms);
        uint64_t used_bytes =
            fields_u64(&f, "used_bytes", FIELD_OPTIONAL, 0, INT64_MAX, SHARE_USED_UNKNOWN);
        struct share_utilization load = read_share_load(&f);
        const char *enforcer = fields_text(&f, "enforced_by", FIELD_OPTIONAL, 32);
        uint64_t borrowed = fields_u64(&f, "borrowed_bytes", FIELD_OPTIONAL, 0, INT64_MAX, 0);
        uint64_t ceiling = fields_u64(&f, "ceiling_bytes", FIELD_OPTIONAL, 0, INT64_MAX, 0);
        json_t *hold = fields_object(&f, "hold", FIELD_OPTIONAL);
        code = fields_close(&f, FIELDS_LENIENT);
        if (code == 0)
            code = holder_from_json(hold, &h, e);
        if (code == 0) {
            inventory_add_placed_share(gpu, &share, &h);
            gpu->shares[gpu->share_count - 1].used_bytes = used_bytes;
            gpu->shares[gpu->share_count - 1].load = load;
            gpu->shares[gpu->share_count - 1].borrowed_bytes = borrowed;
            gpu->shares[gpu->share_count - 1].ceiling_bytes = ceiling;
            gpu->shares[gpu->share_count - 1].enforced_by = share_enforcer_parse(enforcer);
        }
    }
    return code;
}

static void put_pod_mps(json_t *j, const struct inventory_gpu *gpu)
{
    if (!gpu->pod_mps.replicas)
        return;
    json_t *mps = json_object();
    json_put_u64(mps, "replicas", gpu->pod_mps.replicas);
    json_put_bool(mps, "ready", gpu->pod_mps.ready);
    json_put_text(mps, "blocked", gpu->mps_blocked[0] ? gpu->mps_blocked : NULL);
    json_put(j, "pod_mps", mps);
}

static void read_pod_mps(json_t *j, struct inventory_gpu *gpu)
{
    struct fields f;
    if (!j)
        return;
    fields_open(&f, j, "pod_mps", NULL); /* a server with an invalid report is not ready */
    gpu->pod_mps.replicas = fields_u32(&f, "replicas");
    gpu->pod_mps.ready = fields_bool(&f, "ready", false);
    fields_copy(&f, "blocked", FIELD_OPTIONAL, gpu->mps_blocked, sizeof gpu->mps_blocked);
}

static const struct json_row window_rows[] = {
    { "from_wall_us", WINDOW(from_wall_us), JSON_REQUIRED },
    { "until_wall_us", WINDOW(until_wall_us), JSON_REQUIRED },
    { NULL },
};

static const struct json_row state_rows[] = {
    { "owners_known", STATE(owners_known) },
    { "quarantine", STATE(quarantine), JSON_KNOWN(struct inventory_gpu, quarantined, true) },
    { "", JSON_STRUCT_AT(struct inventory_gpu, part), .rows = health_rows },
    { "laid_out", STATE(has_layout) },
    { "no_turn", STATE(mig_needs_reboot) },
    { "mode_stays", STATE(mig_mode_blocked) },
    { "mig_refused", STATE(mig_refused) },
    { "mig_stuck", STATE(mig_stuck) },
    { "settings_kept", STATE(settings_kept), JSON_TOLERANT, JSON_NAMES(obstacle_names) },
    { "changing", STATE(changing) },
    { "no_cuts", STATE(reconfig_paused) },
    { "in_the_way", STATE(in_the_way), JSON_OR_NULL },
    { "reserved", STATE(reserved), JSON_OR_NULL },
    { "planned", JSON_ARRAY_AT(struct inventory_gpu, planned, planned_count), .rows = window_rows },
    { "idle_since_boot_us", STATE(idle_since_boot_us) },
    { "paused_count", STATE(paused_count), JSON_OMITTED },
    { "paused", JSON_STRUCT_AT(struct inventory_gpu, paused), JSON_OMITTED, JSON_WITH(holder),
      JSON_IF(struct inventory_gpu, paused_count) },
    { "hold", JSON_STRUCT_AT(struct inventory_gpu, holder), JSON_WITH(holder) },
    { NULL },
};

static json_t *inventory_gpu_to_json(const struct inventory_gpu *gpu)
{
    json_t *j = gpu_to_json(&gpu->gpu);
    json_t *slices = json_object_get(j, "slices");
    json_put_text(j, "pool", gpu_pool_name(gpu->pool));
    if (gpu->pool == POOL_VGPU)
        json_put_bool(j, "vgpu_pool", true);
    json_put_text(j, "mode", gpu_mode_name(gpu->mode));
    json_put(j, "shared", shared_to_json(gpu));
    put_pod_mps(j, gpu);
    json_table_put(j, state_rows, gpu);
    for (size_t i = 0; i < gpu->gpu.slice_count; i++)
        json_table_put(json_array_get(slices, i), slice_state_rows, &gpu->slices[i]);
    return j;
}

json_t *inventory_to_json(const struct inventory *inv)
{
    json_t *j = snapshot_head(&inv->now, inv->driver_version, inv->cuda_version);
    json_put_bool(j, "from_daemon", inv->from_daemon);
    json_put_bool(j, "stops_services", inv->stops_services);
    json_t *gpus = json_array();
    for (size_t i = 0; i < inv->gpu_count; i++)
        json_add(gpus, inventory_gpu_to_json(&inv->gpus[i]));
    json_put(j, "cards", gpus);
    return j;
}

static int inventory_gpu_from_json(json_t *j, struct inventory_gpu *gpu, struct err *e)
{
    struct fields f;
    int code = read_gpu(j, &gpu->gpu, e);
    if (code < 0)
        return code;
    fields_open(&f, j, "card", e);
    const char *pool = fields_text(&f, "pool", FIELD_REQUIRED, 16);
    const char *mode = fields_text(&f, "mode", FIELD_REQUIRED, 16);
    if (pool && gpu_pool_parse(pool, &gpu->pool, NULL) < 0)
        fields_fail(&f, "'%s' is not a pool", pool);
    if (mode && gpu_mode_parse(mode, &gpu->mode, NULL) < 0)
        fields_fail(&f, "'%s' is not a mode", mode);
    read_pod_mps(fields_object(&f, "pod_mps", FIELD_OPTIONAL), gpu);
    json_table_get(&f, state_rows, FIELDS_LENIENT, gpu);
    json_t *shared = fields_object(&f, "shared", FIELD_OPTIONAL);
    code = fields_close(&f, FIELDS_LENIENT);
    if (code == 0)
        code = read_shared(shared, gpu, e);
    gpu->slices = mem_new(gpu->gpu.slice_count * sizeof *gpu->slices);
    for (size_t i = 0; code == 0 && i < gpu->gpu.slice_count; i++)
        code = json_table_read(slice_state_rows, json_array_get(json_object_get(j, "slices"), i),
                               "slice", FIELDS_LENIENT, &gpu->slices[i], e);
    return code;
}

int inventory_from_json(json_t *j, struct inventory *ret, struct err *e)
{
    struct fields f;
    struct inventory inv = {};
    json_t *gpus = open_gpus(&f, j, "inventory", &inv.now, inv.driver_version, inv.cuda_version, e);
    inv.from_daemon = fields_bool(&f, "from_daemon", false);
    inv.stops_services = fields_bool(&f, "stops_services", false);
    int code = fields_close(&f, FIELDS_LENIENT);
    if (code < 0)
        return code;
    inv.gpu_count = json_array_size(gpus);
    inv.gpus = mem_new(inv.gpu_count * sizeof *inv.gpus);
    for (size_t i = 0; code == 0 && i < inv.gpu_count; i++) {
        inv.gpus[i].gpu.minor = UINT32_MAX;
        code = inventory_gpu_from_json(json_array_get(gpus, i), &inv.gpus[i], e);
    }
    if (code < 0)
        inventory_done(&inv);
    else
        *ret = inv;
    return code;
}
