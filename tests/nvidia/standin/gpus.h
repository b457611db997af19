/*
 * gpus.h - the stand-in's view of the simulated machine (sim/machine.h).
 *
 * The stand-in keeps no GPU state of its own. Each request runs under one mutex, on a copy of the
 * machine's state that is renewed whenever the mutex is taken or a change is committed:
 *
 *     if (gpus_enter()) {
 *         bool enabled = gpus_at(0)->mig_current;
 *         gpus_leave();
 *     }
 *
 * The stand-in's other functions expect the mutex to be held, unless their header says otherwise.
 * A GPU is named by its ordinal in the machine.
 */
#ifndef STANDIN_GPUS_H
#define STANDIN_GPUS_H

#include "sim/machine.h"

#include "nvidia_headers.h"

#define NO_GPU UINT32_MAX

/* Takes the mutex. False: no machine is up, and the mutex is not held. */
bool gpus_enter(void);
void gpus_leave(void);
void gpus_refresh(void);

struct machine *gpus_machine(void);
/* The directory that has the driver's /dev, /proc and /sys. */
const char *gpus_root(void);
const struct sim_state *gpus_state(void);
const struct sim_gpu *gpus_at(uint32_t gpu);
const struct sim_gpu_model *gpus_model(uint32_t gpu);
bool gpus_has_fault(uint32_t gpu, enum sim_fault fault);
bool gpus_is_bound(uint32_t gpu);

/* The module's ID of a GPU, which it derives from the PCI address. */
NvU32 gpus_id(uint32_t gpu);
/* NO_GPU if no bound GPU has the ID or the minor number. */
uint32_t gpus_find_id(NvU32 id);
uint32_t gpus_find_minor(uint32_t minor);

/* The 16 bytes of "GPU-..." or "MIG-...". */
void gpus_parse_uuid(const char *text, NvU8 ret_bytes[16]);

/*
 * Whether the caller has CAP_SYS_ADMIN. Without root, the machine's owner counts as having it, and
 * nobody has it for a GPU with the fault no-admin. `gpu` may be NO_GPU.
 */
bool gpus_caller_is_admin(uint32_t gpu);

/*
 * A change of the machine. `rc` is the result of the simulator's function. The change is committed
 * even if that has failed, because the fault create-fails counts attempts.
 *
 *     struct machine_edit edit = MACHINE_EDIT_INIT;
 *     int rc = gpus_begin_change(&edit, gpu);
 *     if (rc == 0)
 *         rc = sim_gpu_reset(edit.state, gpu, false);
 *     return gpus_end_change(&edit, rc);
 *
 * The fault slow:MS delays each change. One call of NVML can make hundreds of queries, so it does
 * not delay those.
 */
int gpus_begin_change(struct machine_edit *ret_edit, uint32_t gpu);
NV_STATUS gpus_end_change(struct machine_edit *edit, int rc);

/* Blocks while the GPU has the fault hang. Other threads can take the mutex meanwhile. */
void gpus_wait_while_hanging(uint32_t gpu);

#endif
