#include "sim/mps/protocol.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/net/unix_socket.h"
#include "base/text.h"

#define DIR_BYTES_MAX 87 /* the real daemon also has the socket control_privileged */

char *sim_mps_socket_path(void)
{
    const char *dir = getenv("CUDA_MPS_PIPE_DIRECTORY");
    return dir && strlen(dir) <= DIR_BYTES_MAX ? text_fmt("%s/control", dir) : NULL;
}

int sim_mps_connect(void)
{
    auto_free char *path = sim_mps_socket_path();
    int fd = path ? unix_socket_open(path, SOCK_SEQPACKET) : -1;
    return fd < 0 ? -1 : fd;
}
