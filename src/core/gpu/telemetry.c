#include "core/gpu/telemetry.h"

#include "base/parse/json_fields.h"

static const char *const keys[METERS] = {
    [METER_SM_MHZ] = "sm_mhz",
    [METER_MEM_MHZ] = "mem_mhz",
    [METER_MEM_TEMPERATURE_C] = "mem_temperature_c",
    [METER_MEM_RESERVED_BYTES] = "mem_reserved_bytes",
    [METER_MEM_LOAD_PERCENT] = "mem_load_percent",
    [METER_ENCODER_PERCENT] = "encoder_percent",
    [METER_DECODER_PERCENT] = "decoder_percent",
    [METER_ENERGY_MJ] = "energy_mj",
    [METER_PCIE_REPLAYS] = "pcie_replays",
    [METER_GRAPHICS_PPM] = "graphics_ppm",
    [METER_SM_PPM] = "sm_ppm",
    [METER_OCCUPANCY_PPM] = "occupancy_ppm",
    [METER_TENSOR_PPM] = "tensor_ppm",
    [METER_DRAM_PPM] = "dram_ppm",
    [METER_FP64_PPM] = "fp64_ppm",
    [METER_FP32_PPM] = "fp32_ppm",
    [METER_FP16_PPM] = "fp16_ppm",
    [METER_PCIE_SENT_BYTES] = "pcie_sent_bytes",
    [METER_PCIE_RECEIVED_BYTES] = "pcie_received_bytes",
    [METER_ECC_CORRECTED] = "ecc_corrected",
    [METER_ECC_CORRECTED_LIFETIME] = "ecc_corrected_lifetime",
    [METER_ECC_UNCORRECTED_LIFETIME] = "ecc_uncorrected_lifetime",
    [METER_RETIRED_PAGES_SBE] = "retired_pages_sbe",
    [METER_RETIRED_PAGES_DBE] = "retired_pages_dbe",
    [METER_NVLINK_CRC_FLIT_ERRORS] = "nvlink_crc_flit_errors",
    [METER_NVLINK_CRC_DATA_ERRORS] = "nvlink_crc_data_errors",
    [METER_NVLINK_REPLAY_ERRORS] = "nvlink_replay_errors",
    [METER_NVLINK_RECOVERY_ERRORS] = "nvlink_recovery_errors",
    [METER_THROTTLE_POWER_NS] = "throttle_power_ns",
    [METER_THROTTLE_THERMAL_NS] = "throttle_thermal_ns",
    [METER_THROTTLE_SYNC_BOOST_NS] = "throttle_sync_boost_ns",
    [METER_THROTTLE_BOARD_LIMIT_NS] = "throttle_board_limit_ns",
    [METER_THROTTLE_LOW_UTILIZATION_NS] = "throttle_low_utilization_ns",
    [METER_THROTTLE_RELIABILITY_NS] = "throttle_reliability_ns",
    [METER_NVLINK_BYTES] = "nvlink_bytes",
};

void meters_set(struct meters *m, enum meter_kind which, uint64_t value)
{
    m->values[which] = value;
    m->known |= UINT64_C(1) << which;
}

bool meters_get(const struct meters *m, enum meter_kind which, uint64_t *ret)
{
    if (!(m->known >> which & 1))
        return false;
    *ret = m->values[which];
    return true;
}

void meters_add(struct meters *m, const struct meters *more)
{
    for (int i = 0; i < METERS; i++)
        if (more->known >> i & 1)
            meters_set(m, (enum meter_kind)i, more->values[i]);
}

json_t *meters_to_json(const struct meters *m)
{
    json_t *j = json_object();
    for (int i = 0; i < METERS; i++)
        if (m->known >> i & 1)
            json_put_u64(j, keys[i], m->values[i]);
    return j;
}

int meters_from_json(json_t *j, struct meters *ret, struct err *e)
{
    struct fields f;
    struct meters m = { .known = 0 };
    if (j) {
        fields_open(&f, j, "meters", e);
        for (int i = 0; i < METERS; i++) {
            uint64_t n = fields_u64(&f, keys[i], FIELD_OPTIONAL, 0, INT64_MAX, UINT64_MAX);
            if (n != UINT64_MAX)
                meters_set(&m, (enum meter_kind)i, n);
        }
        int code = fields_close(&f, FIELDS_OPEN);
        if (code < 0)
            return code;
    }
    *ret = m;
    return 0;
}
