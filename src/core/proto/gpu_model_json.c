#include "core/proto/gpu_model_json.h"

#include "base/parse/json_table.h"
#include "base/text.h"

#define CI(member) #member, JSON_AT(struct ci_profile, member)
#define PROFILE(member) #member, JSON_AT(struct profile, member)
#define MODEL(member) #member, JSON_AT(struct gpu_model, member)

static const struct json_row ci_rows[] = {
    { CI(id) }, { CI(index) }, { CI(name) }, { CI(slices) }, { CI(sms) }, { CI(max) }, { NULL },
};

static const struct json_row profile_rows[] = {
    { PROFILE(name), JSON_REQUIRED },
    { PROFILE(mem_bytes) },
    { PROFILE(id) },
    { PROFILE(index) },
    { PROFILE(slices) },
    { PROFILE(units) },
    { PROFILE(sms) },
    { PROFILE(copy_engines) },
    { PROFILE(decoders) },
    { PROFILE(encoders) },
    { PROFILE(jpegs) },
    { PROFILE(ofas) },
    { PROFILE(max) },
    { "starts", JSON_ARRAY_AT(struct profile, starts, start_count),
      .max = GPU_MODEL_UNITS_MAX - 1 },
    { "order", JSON_ARRAY_AT(struct profile, order, order_count), .max = GPU_MODEL_UNITS_MAX - 1 },
    { PROFILE(unconfirmed) },
    { "compute_instances", JSON_ARRAY_AT(struct profile, cis, ci_count), .rows = ci_rows },
    { NULL },
};

static const struct json_row figure_rows[] = {
    { MODEL(mem_bytes) },
    { MODEL(reserved_bytes) },
    { MODEL(ecc) },
    { MODEL(fan) },
    { MODEL(sms) },
    { MODEL(pci_device_id) },
    { MODEL(arch) },
    { MODEL(cc_major) },
    { MODEL(cc_minor) },
    { MODEL(power_idle_mw) },
    { MODEL(power_limit_mw) },
    { MODEL(copy_engines) },
    { MODEL(decoders) },
    { MODEL(encoders) },
    { MODEL(jpegs) },
    { MODEL(ofas) },
    { MODEL(brand) },
    { MODEL(cores_per_sm) },
    { MODEL(clock_idle_mhz) },
    { MODEL(clock_max_mhz) },
    { MODEL(clock_memory_mhz) },
    { MODEL(temp_slowdown_c) },
    { MODEL(temp_shutdown_c) },
    { MODEL(pcie_gen) },
    { MODEL(pcie_width) },
    { NULL },
};

static const char *const activation_names[] = { "none", "reset", "immediate", "not told" };

static const struct json_row model_rows[] = {
    { MODEL(key) },
    { MODEL(name) },
    { MODEL(activation), JSON_TOLERANT, JSON_NAMES(activation_names),
      .unset = MIG_ACTIVATION_UNKNOWN, .other = MIG_ACTIVATION_UNKNOWN },
    { MODEL(units) },
    { MODEL(slices) },
    { "", JSON_GROUP, .rows = figure_rows },
    { MODEL(no_own_memory), JSON_OMITTED },
    { MODEL(min_driver), JSON_OR_NULL },
    { MODEL(unconfirmed) },
    { "profiles", JSON_ARRAY_AT(struct gpu_model, profiles, profile_count), .rows = profile_rows },
    { NULL },
};

json_t *gpu_model_to_json(const struct gpu_model *model)
{
    json_t *j = json_table_write(model_rows, model);
    if (model->key[0])
        return j;
    /* In a GPU model file 0 is a real value; from the driver it means unknown. */
    for (const struct json_row *r = figure_rows; r->key; r++)
        if (!json_get_integer(j, r->key) && !json_is_true(json_object_get(j, r->key)))
            json_put(j, r->key, json_null());
    if (model->cc_major)
        json_put_u64(j, "cc_minor", model->cc_minor); /* 8.0 */
    return j;
}

int gpu_model_from_json(json_t *j, struct gpu_model *ret, struct err *e)
{
    auto_free struct gpu_model *model = mem_new(sizeof *model);
    int r = json_table_read(model_rows, j, "board", FIELDS_LENIENT, model, e);
    if (r == 0)
        *ret = *model;
    return r;
}
