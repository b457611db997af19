#include "host/driver/device_node.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#define PARAMS_MAX (64 * 1024)

struct owner {
    uint32_t mode, uid, gid;
};

static void take_param(const char *params, const char *name, uint32_t *ret)
{
    const char *at = strstr(params, name);
    if (at)
        (void)sscanf(at + strlen(name), ": %" SCNu32, ret); /* left alone where it says nothing */
}

/* What the administrator told the module about who may open the cards. */
static void read_params(const char *driver_root, struct owner *o)
{
    auto_free char *params = NULL;
    auto_free char *path = file_under(driver_root, "/proc/driver/nvidia/params");
    if (file_read(AT_FDCWD, path, PARAMS_MAX, &params, NULL, NULL) < 0)
        return;
    take_param(params, "DeviceFileMode", &o->mode);
    take_param(params, "DeviceFileUID", &o->uid);
    take_param(params, "DeviceFileGID", &o->gid);
    o->mode &= 0666;
}

static int make(const char *path, const struct grant_node *n, const struct owner *o, struct err *e)
{
    auto_free char *apart = text_fmt("%s.%d", path, (int)getpid());
    if (mknod(apart, S_IFCHR, makedev(n->major, n->minor)) < 0)
        return err_sys(e, "cannot make the device node %s", path);
    if (chown(apart, o->uid, o->gid) < 0 || chmod(apart, o->mode) < 0 || rename(apart, path) < 0) {
        int r = err_sys(e, "cannot make the device node %s", path);
        (void)unlink(apart); /* an odd name nobody opens */
        return r;
    }
    return 1;
}

int driver_node_make(const char *driver_root, const struct grant_node *node, struct err *e)
{
    struct stat st;
    struct owner owner = { .mode = node->mode };
    auto_free char *path = file_under(driver_root, node->path);
    if (lstat(path, &st) == 0)
        return 0;
    if (node->mode & 0222) /* a capability is for everybody to read, whatever was set */
        read_params(driver_root, &owner);
    auto_free char *dir = text_fmt("%.*s", (int)(strrchr(path, '/') - path), path);
    int r = file_mkdirs(dir, 0755, e);
    return r < 0 ? r : make(path, node, &owner, e);
}
