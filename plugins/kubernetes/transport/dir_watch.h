/*
 * dir_watch.h - watches the kubelet's directories for sockets that appear or disappear.
 *
 * inotify reports changes at once, but other programs on the node may have used up its instances
 * (fs.inotify.max_user_instances). So `changed` is also called every second, whether or not
 * anything has changed, and must check the state with stat().
 *
 *     const char *const paths[] = { "/var/lib/kubelet/device-plugins", NULL };
 *     struct dir_watch w = { .changed = on_change, .arg = arg };
 *     dir_watch_start(&w, loop, paths);
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_DIR_WATCH_H
#define DIVVY_KUBERNETES_TRANSPORT_DIR_WATCH_H

#include "kubernetes/transport/loop.h"

struct dir_watch {
    void (*changed)(void *arg); /* may stop the watch */
    void *arg;
    struct loop *loop; /* private from here on */
    struct watch watch;
    struct timer timer;
};

/* Starts watching `paths`, a NULL-terminated list. */
void dir_watch_start(struct dir_watch *f, struct loop *l, const char *const *paths);
/* Does nothing if the watch was not started. */
void dir_watch_stop(struct dir_watch *f);

/*
 * True if the directory `fd` is still at `path`. inotify does not report its removal while it is
 * open.
 */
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
