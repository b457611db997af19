/*
 * mode_switch.h - lets a MIG mode switch or a reset run to its end, and shows it to other processes.
 *
 * For such a switch NVML may unbind the GPU from its driver, reset it, and bind it again. If the
 * process dies in between, the GPU stays without a driver, and if another opens the GPU, the switch
 * may wait forever. Signals that would stop the switching process are therefore delayed, and other
 * processes leave the GPU closed (driver_open). Divvy never sends such a process SIGKILL.
 * The other GPUs stay in service, but none is reset meanwhile: that process has every GPU open, so
 * the kernel would delay another unbinding until it ends.
 *
 *     mode_switch_begin(driver_root, uuid, bus_id);
 *     nvmlDeviceSetMigMode(...);
 *     mode_switch_end();      // a SIGTERM that arrived meanwhile takes effect here
 *
 * The process locks DRIVER_ROOT/run/divvy-cards/switch-UUID, so a switch ends with its process.
 * Every user can see the lock, but only the owner of that directory can take it.
 *
 * Without Landlock (Linux 5.13), the other processes cannot keep NVML off that GPU, so they open it
 * during each poll and close it again.
 */
#ifndef DIVVY_HOST_DRIVER_MODE_SWITCH_H
#define DIVVY_HOST_DRIVER_MODE_SWITCH_H

#include <sys/types.h>

#include "core/gpu/gpu.h"

#define GPU_LOCK_DIR "/run/divvy-cards" /* under the driver root */

/*
 * A process makes one switch at a time. If it may not write the lock, only its signals are delayed:
 * the driver decides who may change a GPU.
 */
void mode_switch_begin(const char *driver_root, const char *gpu_uuid, const char *bus_id);
void mode_switch_end(void);

struct mode_switch {
    char uuid[GPU_UUID_SIZE];
    char bus_id[GPU_BUS_ID_SIZE];
    pid_t pid; /* in the PID namespace of that process */
    int64_t since_boot_us;
};

struct mode_switches {
    struct mode_switch *list;
    size_t count, alloc;
};

/* Lists the switches of other processes, without blocking. Release it with mode_switches_done. */
struct mode_switches mode_switches_read(const char *driver_root);
void mode_switches_done(struct mode_switches *s);

/* The switch of the GPU with this UUID or PCI address, or NULL. */
const struct mode_switch *mode_switches_find(const struct mode_switches *s, const char *gpu);

/* Is another process switching the GPU with this UUID or PCI address? NULL: any GPU. */
bool mode_switch_under_way(const char *driver_root, const char *gpu);

#endif
