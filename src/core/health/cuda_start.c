#include "core/health/cuda_start.h"

#include <string.h>

#include "base/clock.h"
#include "base/macros.h"

#define RETRY_FIRST_US (2 * CLOCK_SECOND)
#define RETRY_LONGEST_US (10 * CLOCK_SECOND)
#define RUN_QUIET_US CLOCK_MINUTE        /* without a failure, ends a run */
#define RUN_CHECK_US (15 * CLOCK_SECOND) /* a failure this long after a check is always checked */
#define RUN_GAP_FIRST 2u
#define RUN_GAP_MAX 16u

#define RELOAD "check 'sudo dmesg', then reload the driver or reboot"

/* The numbers are those of CUresult. */
static const struct {
    int code;
    const char *cause, *remedy;
} causes[] = {
    { 3, "the driver cannot be initialized",
      "reload it; with the open modules, set 'options nvidia_uvm uvm_disable_hmm=1' first" },
    { 100, "the GPU is not found", "check /dev/nvidia* and 'sudo dmesg', then reload the driver" },
    { 304, "a system call is refused",
      "check any sandbox or container around Divvy, such as its seccomp profile" },
    { 802, "the NVLink fabric is not ready",
      "start Fabric Manager with 'sudo systemctl restart nvidia-fabricmanager'" },
    { 803, "libcuda and the kernel module have different versions",
      "reboot after an upgrade, or take cuda-compat off the library path" },
    { 804, "libcuda is newer than the kernel module",
      "reboot after a driver upgrade, or remove cuda-compat from the library path" },
    { 999, "the driver reports an unknown error",
      "run 'sudo rmmod nvidia-uvm && sudo modprobe nvidia-uvm', or reboot" },
};

/* Jobs may be spared: divvyd's unit forbids more than theirs, and they can bring a libcuda. */
static bool may_be_own_error(const struct cuda_observation *o)
{
    bool refused = o->sandboxed && (o->code == 304 || o->code == 800 || o->code == 801);
    return o->code == CUDA_STUB_LIBRARY || (refused && (!o->passed_before || o->of_context));
}

static bool is_inconclusive(const struct cuda_observation *o)
{
    switch (o->code) {
    case CUDA_NOT_CALLED:
    case 2:   /* out of memory: running jobs have it all */
    case 500: /* not found: the library lacks the function */
        return true;
    case 46: /* busy, as in exclusive-process mode */
        return !o->of_context;
    default:
        return o->code >= 805 && o->code <= 810; /* of an MPS server */
    }
}

static struct cuda_diagnosis failed(const char *cause, const char *remedy)
{
    return (struct cuda_diagnosis){ CUDA_START_FAILED, cause, remedy };
}

static struct cuda_diagnosis suspect(int code)
{
    if (code == CUDA_STUB_LIBRARY)
        return (struct cuda_diagnosis){ CUDA_START_SUSPECT, "libcuda is a stub, and jobs fail too",
                                        "take the toolkit's stubs off the library path" };
    return (struct cuda_diagnosis){ CUDA_START_SUSPECT, "a call is refused, and jobs fail too",
                                    "check any sandbox around Divvy, and a vGPU's license" };
}

/* Such a card is never attached to an NVSwitch. */
static bool is_pcie_card(const char *model)
{
    return model && (strstr(model, " PCIe") || strstr(model, " NVL"));
}

struct cuda_diagnosis cuda_start_diagnose(const struct cuda_observation *o)
{
    if (o->code == 0)
        return (struct cuda_diagnosis){ .result = CUDA_START_OK };
    if (o->vgpu_host && !o->passed_before)
        return failed("the vGPU host driver has no CUDA",
                      "move the GPU to pool vgpu, or install NVIDIA's regular driver");
    if (o->denied && !is_inconclusive(o))
        return failed("the GPU's device files cannot be opened",
                      "in a container, restart it; otherwise check the permissions of "
                      "/dev/nvidia*");
    if (may_be_own_error(o) && o->jobs_fail)
        return suspect(o->code);
    if (may_be_own_error(o) || is_inconclusive(o))
        return (struct cuda_diagnosis){ .result = CUDA_START_UNKNOWN };
    if (o->of_context)
        return failed("no context can be created on the idle GPU",
                      "check its compute mode, a vGPU's license and 'sudo dmesg'");
    if (o->code == 802 && is_pcie_card(o->model))
        return failed("the GPU is not ready",
                      "in confidential mode, run 'sudo nvidia-smi conf-compute -srs 1'; otherwise "
                      "reload the driver");
    if (!o->uvm_loaded && (o->code < 802 || o->code > 804))
        return failed("the kernel module nvidia-uvm is not loaded",
                      "run 'sudo modprobe nvidia-uvm'");
    for (size_t i = 0; i < ARRAY_LEN(causes); i++)
        if (causes[i].code == o->code)
            return failed(causes[i].cause, causes[i].remedy);
    return failed("cuInit fails", RELOAD);
}

int64_t cuda_start_retry_us(uint32_t failures)
{
    int64_t wait_us = (int64_t)failures * RETRY_FIRST_US;
    return wait_us < RETRY_LONGEST_US ? wait_us : RETRY_LONGEST_US;
}

bool cuda_failure_run_add(struct cuda_failure_run *run, uint64_t program, int64_t now_boot_us)
{
    if (now_boot_us - run->failed_boot_us > RUN_QUIET_US)
        run->gap = 0;
    bool changed = run->gap && program != run->program &&
                   (!run->changed_boot_us || now_boot_us - run->changed_boot_us >= RUN_CHECK_US);
    if (changed)
        run->changed_boot_us = now_boot_us;
    run->program = program;
    run->failed_boot_us = now_boot_us;
    if (++run->unchecked < run->gap && !changed &&
        now_boot_us - run->checked_boot_us < RUN_CHECK_US)
        return false;
    run->gap = !run->gap ? RUN_GAP_FIRST : run->gap < RUN_GAP_MAX ? 2 * run->gap : RUN_GAP_MAX;
    run->unchecked = 0;
    run->checked_boot_us = now_boot_us;
    return true;
}

bool cuda_failure_run_is_long(const struct cuda_failure_run *run)
{
    return run->gap > RUN_GAP_FIRST;
}
