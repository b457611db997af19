/* ECC errors, retired pages and remapped rows. */
#include "sim/lib/nvml/memory_errors.h"

#define BANKS_HBM3 2560U
#define BANKS_HBM2 640U
#define BANKS_GDDR 192U

unsigned long long memory_errors_uncorrected(const struct sim_gpu *c, bool ever)
{
    const struct sim_errors *e = &c->errors;
    return ever ? (unsigned long long)e->memory_ever + e->sram_ever
                : (unsigned long long)e->memory + e->sram;
}

NVML(nvmlDeviceGetEccMode, nvmlDevice_t device, unsigned int *current, unsigned int *pending)
{
    struct view v;
    nvmlReturn_t rc = view_any(device, &v);
    if (rc != NVML_SUCCESS)
        return rc;
    if (!current || !pending)
        return NVML_ERROR_INVALID_ARGUMENT;
    if (!v.gpu_model->ecc)
        return NVML_ERROR_NOT_SUPPORTED;
    *current = *pending = NVML_FEATURE_ENABLED;
    return NVML_SUCCESS;
}

/* Takes a view and validates the arguments that all error counters share. */
static nvmlReturn_t view_errors(nvmlDevice_t device, unsigned int error_type,
                                unsigned int counter_type, const unsigned long long *count,
                                struct view *ret)
{
    nvmlReturn_t rc = view_any(device, ret);
    if (rc != NVML_SUCCESS)
        return rc;
    if (!count || error_type > NVML_ECC_UNCORRECTED || counter_type > NVML_ECC_AGGREGATE)
        return NVML_ERROR_INVALID_ARGUMENT;
    return ret->gpu_model->ecc ? NVML_SUCCESS : NVML_ERROR_NOT_SUPPORTED;
}

NVML(nvmlDeviceGetTotalEccErrors, nvmlDevice_t device, unsigned int error_type,
     unsigned int counter_type, unsigned long long *count)
{
    struct view v;
    nvmlReturn_t rc = view_errors(device, error_type, counter_type, count, &v);
    if (rc != NVML_SUCCESS)
        return rc;
    if (v.is_mig)
        return NVML_ERROR_NOT_SUPPORTED;
    *count = error_type == NVML_ECC_UNCORRECTED
                 ? memory_errors_uncorrected(&v.gpu, counter_type == NVML_ECC_AGGREGATE)
                 : 0;
    return NVML_SUCCESS;
}

static unsigned int at_location(const struct sim_errors *e, unsigned int location, bool ever)
{
    switch (location) {
    case NVML_ECC_IN_DRAM:
        return ever ? e->memory_ever : e->memory;
    case NVML_ECC_IN_SRAM:
        return ever ? e->sram_ever : e->sram;
    default:
        return 0;
    }
}

/* A MIG device counts only its uncorrectable SRAM errors since the driver was loaded. */
NVML(nvmlDeviceGetMemoryErrorCounter, nvmlDevice_t device, unsigned int error_type,
     unsigned int counter_type, unsigned int location, unsigned long long *count)
{
    struct view v;
    bool ever = counter_type == NVML_ECC_AGGREGATE;
    nvmlReturn_t rc = view_errors(device, error_type, counter_type, count, &v);
    if (rc != NVML_SUCCESS)
        return rc;
    bool uncorrected = error_type == NVML_ECC_UNCORRECTED;
    if (v.is_mig && (!uncorrected || ever || location != NVML_ECC_IN_SRAM))
        return NVML_ERROR_NOT_SUPPORTED;
    *count = v.is_mig      ? view_instance(&v)->sram_errors
             : uncorrected ? at_location(&v.gpu.errors, location, ever)
                           : 0;
    return NVML_SUCCESS;
}

NVML(nvmlDeviceGetSramEccErrorStatus, nvmlDevice_t device, nvmlEccSramErrorStatus_v1_t *status)
{
    struct view v;
    nvmlReturn_t rc = view_gpu(device, &v);
    if (rc != NVML_SUCCESS)
        return rc;
    if (!status)
        return NVML_ERROR_INVALID_ARGUMENT;
    if (status->version != NVML_TAG(nvmlEccSramErrorStatus_v1_t, 1))
        return NVML_ERROR_ARGUMENT_VERSION_MISMATCH;
    if (!memory_supports_row_remap(&v))
        return NVML_ERROR_NOT_SUPPORTED;
    *status = (nvmlEccSramErrorStatus_v1_t){ .version = status->version,
                                             .volatileUncSecDed = v.gpu.errors.sram,
                                             .aggregateUncSecDed = v.gpu.errors.sram_ever,
                                             .aggregateUncBucketSm = v.gpu.errors.sram_ever };
    return NVML_SUCCESS;
}

/* GPUs before Ampere retire pages instead of remapping rows. */
static nvmlReturn_t ask_retirement(const struct view *v, unsigned int *ret)
{
    if (!v->gpu_model->ecc || memory_supports_row_remap(v))
        return NVML_ERROR_NOT_SUPPORTED;
    *ret = v->gpu.faults & SIM_FAULT_RETIRE_PENDING ? 1 : 0;
    return NVML_SUCCESS;
}

NVML(nvmlDeviceGetRetiredPagesPendingStatus, nvmlDevice_t device, unsigned int *pending)
{
    return view_number(device, pending, ask_retirement);
}

/* ---- row remapping ---- */

bool memory_supports_row_remap(const struct view *v)
{
    return v->gpu_model->ecc && v->gpu_model->arch >= NVML_DEVICE_ARCH_AMPERE;
}

/* Unlike the histogram, remapped rows are unavailable while the GPU has instances. */
static nvmlReturn_t view_remapper(nvmlDevice_t device, struct view *ret)
{
    nvmlReturn_t rc = view_gpu(device, ret);
    if (rc == NVML_SUCCESS && (!memory_supports_row_remap(ret) || sim_gpu_instances(&ret->gpu) > 0))
        rc = NVML_ERROR_NOT_SUPPORTED;
    return rc;
}

NVML(nvmlDeviceGetRemappedRows, nvmlDevice_t device, unsigned int *corrected,
     unsigned int *uncorrected, unsigned int *pending, unsigned int *failed)
{
    struct view v;
    nvmlReturn_t rc = view_remapper(device, &v);
    if (rc != NVML_SUCCESS)
        return rc;
    if (!corrected || !uncorrected || !pending || !failed)
        return NVML_ERROR_INVALID_ARGUMENT;
    *corrected = 0;
    *uncorrected = v.gpu.errors.rows;
    *pending = v.gpu.faults & SIM_FAULT_REMAP_PENDING ? 1 : 0;
    *failed = v.gpu.faults & SIM_FAULT_REMAP_FAILED ? 1 : 0;
    return NVML_SUCCESS;
}

NVML(nvmlDeviceGetRemappedRows_v2, nvmlDevice_t device, nvmlRemappedRowsInfo_v2_t *info)
{
    struct view v;
    nvmlReturn_t rc = view_remapper(device, &v);
    if (rc != NVML_SUCCESS)
        return rc;
    if (!info)
        return NVML_ERROR_INVALID_ARGUMENT;
    unsigned int pending = v.gpu.faults & SIM_FAULT_REMAP_PENDING ? 1 : 0;
    *info = (nvmlRemappedRowsInfo_v2_t){
        .uncActiveRemaps = v.gpu.errors.rows - (v.gpu.errors.rows ? pending : 0),
        .uncInactiveRemaps = pending,
        .bPending = pending,
        .bFailureOccurred = v.gpu.faults & SIM_FAULT_REMAP_FAILED ? 1 : 0,
    };
    return NVML_SUCCESS;
}

/* Banks by their number of spare rows. Each remapped row is taken to be in a different bank. */
NVML(nvmlDeviceGetRowRemapperHistogram, nvmlDevice_t device,
     nvmlRowRemapperHistogramValues_t *values)
{
    struct view v;
    nvmlReturn_t rc = view_gpu(device, &v);
    if (rc != NVML_SUCCESS)
        return rc;
    if (!values)
        return NVML_ERROR_INVALID_ARGUMENT;
    if (!memory_supports_row_remap(&v))
        return NVML_ERROR_NOT_SUPPORTED;
    unsigned int banks = v.gpu_model->arch >= NVML_DEVICE_ARCH_HOPPER ? BANKS_HBM3
                         : v.gpu_model->mig_enable != SIM_MIG_NONE    ? BANKS_HBM2
                                                                      : BANKS_GDDR;
    unsigned int none = v.gpu.faults & SIM_FAULT_REMAP_FAILED ? 1 : 0;
    unsigned int high = v.gpu.errors.rows < banks - none ? v.gpu.errors.rows : banks - none;
    *values = (nvmlRowRemapperHistogramValues_t){ .max = banks - none - high,
                                                  .high = high,
                                                  .none = none };
    return NVML_SUCCESS;
}
