/*
 * manager_client.h - how other processes cooperate with the simulated vGPU manager
 * (sim/vgpu/manager.h). `dir` is the machine's directory.
 */
#ifndef DIVVY_SIM_VGPU_MANAGER_CLIENT_H
#define DIVVY_SIM_VGPU_MANAGER_CLIENT_H

#include "base/err.h"

#define SIM_VGPU_SOCKET "vgpu-manager"
#define SIM_VGPU_SETTLED "ok"

/* The socket by way of the open directory, whose own path may be too long. The caller frees. */
char *sim_vgpu_socket_path(int dir_fd);

/*
 * Waits until the manager has handled all earlier writes and the files show the current state. Do
 * not call it during an edit. Fails if the manager is not running or cannot write the files.
 */
int sim_vgpu_settle(const char *dir, struct err *e);

#endif
