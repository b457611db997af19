/* Detects NVIDIA's device plugin by connecting to its sockets. */
#include "kubernetes/transport/nvidia_plugin_detect.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/net/unix_socket.h"
#include "base/text.h"

#define SOCKETS "nvidia-"

static bool listens(const char *dir, const char *name)
{
    auto_free char *path = text_fmt("%s/%s", dir, name);
    auto_close int fd = unix_socket_open(path, SOCK_STREAM | SOCK_NONBLOCK);
    return fd >= 0 || fd == -EAGAIN;
}

bool nvidia_plugin_offers(const char *dir, const char *name)
{
    auto_free char *one = text_fmt(SOCKETS "%s.sock", name ? name : "");
    auto_dir DIR *d = name ? NULL : opendir(dir);
    bool found = name && listens(dir, one);
    for (struct dirent *entry; !found && d && (entry = readdir(d));)
        found = text_starts(entry->d_name, SOCKETS) && listens(dir, entry->d_name);
    return found;
}
