/*
 * dir_watch.h - the kubelet's folders, in which it and others make and remove sockets.
 *
 * inotify tells of it at once. But a user has few of its instances, and the other programs of a
 * node may have them all (fs.inotify.max_user_instances): so `changed` is called each second as
 * well, whether anything has or not. What there is, stat() says.
 *
 *     struct dir_watch f = { .changed = look, .arg = me };
 *     dir_watch_start(&f, loop, (const char *const[]){ "/var/lib/kubelet/device-plugins", NULL });
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_DIR_WATCH_H
#define DIVVY_KUBERNETES_TRANSPORT_DIR_WATCH_H

#include "kubernetes/transport/loop.h"

struct dir_watch {
    void (*changed)(void *arg); /* may leave them */
    void *arg;
    struct loop *loop; /* this and what follows: inside */
    struct watch watch;
    struct timer timer;
};

/* Begins; the list ends with NULL. */
void dir_watch_start(struct dir_watch *f, struct loop *l, const char *const *paths);
/* Nothing happens when they were not watched. */
void dir_watch_stop(struct dir_watch *f);

/* Is the folder that is open at `fd` still the one at `path`? inotify is silent while it is open. */
bool dir_is_at(int fd, const char *path);

#define KUBELET_DEVICE_PLUGINS "/var/lib/kubelet/device-plugins"

/*
 * The device plugin directory of the kubelet whose root directory is `root`. Caller frees.
 *
 * The kubelet's --root-dir moves pod-resources and plugins_registry, but it keeps serving device
 * plugins in `standard` (KUBELET_DEVICE_PLUGINS). So ROOT/device-plugins is used only if it exists
 * and is not left over from copying the directory.
 */
char *kubelet_device_plugin_dir(const char *root, const char *standard);

#endif
