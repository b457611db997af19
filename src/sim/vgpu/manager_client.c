#include "sim/vgpu/manager_client.h"

#include <fcntl.h>

#include "base/cleanup.h"
#include "base/net/unix_socket.h"
#include "base/text.h"

char *sim_vgpu_socket_path(int dir_fd)
{
    return text_fmt("/proc/self/fd/%d/" SIM_VGPU_SOCKET, dir_fd);
}

int sim_vgpu_settle(const char *dir, struct err *e)
{
    char reply[256] = "";
    auto_close int dir_fd = open(dir, O_DIRECTORY | O_PATH | O_CLOEXEC);
    auto_free char *path = sim_vgpu_socket_path(dir_fd);
    auto_close int fd = unix_socket_open(path, SOCK_SEQPACKET);
    if (fd < 0)
        return err_sys(e, "cannot reach the simulated vGPU manager of %s", dir);
    while (recv(fd, reply, sizeof reply - 1, 0) < 0 && errno == EINTR)
        ;
    if (text_same(reply, SIM_VGPU_SETTLED))
        return 0;
    return err_set(e, -EIO, "the simulated vGPU manager failed: %s", *reply ? reply : "it exited");
}
