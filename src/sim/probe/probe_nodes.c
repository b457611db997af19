#include "sim/probe/probe_nodes.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"

static const char *error_name(int error)
{
    switch (error) {
    case EPERM:
        return "EPERM";
    case EACCES:
        return "EACCES";
    default:
        return strerror(error);
    }
}

/* NULL: it can be opened. */
static const char *try_to_open(const char *path, int flags)
{
    auto_close int fd = open(path, flags | O_CLOEXEC | O_NONBLOCK);
    int error = fd < 0 ? errno : 0;
    return error == 0 || error == ENXIO || error == ENODEV ? NULL : error_name(error);
}

static bool is_listed(const char *number, const char *list)
{
    auto_free char *item = text_fmt(",%s,", number);
    auto_free char *items = text_fmt(",%s,", list);
    return strstr(items, item) != NULL;
}

/* Only `prefix` plus a number: nvidiactl and similar nodes are shared by all jobs. */
static void add_dir(json_t *list, const char *root, const char *directory, const char *prefix,
                    int flags, const char *only)
{
    auto_free char *path = text_fmt("%s%s", root, directory);
    auto_dir DIR *dir = opendir(path);
    size_t len = strlen(prefix);
    for (struct dirent *d; dir && (d = readdir(dir));) {
        const char *digits = d->d_name + len;
        if (strncmp(d->d_name, prefix, len) != 0 || !*digits ||
            digits[strspn(digits, "0123456789")] || (only && !is_listed(digits, only)))
            continue;
        auto_free char *node = text_fmt("%s/%s", path, d->d_name);
        const char *error = try_to_open(node, flags);
        json_array_append_new(
            list, json_pack("{s:s, s:s?}", "path", node + strlen(root), "error", error));
    }
}

json_t *probe_nodes(const char *driver_root, const char *minors)
{
    const char *root = driver_root && strcmp(driver_root, "/") != 0 ? driver_root : "";
    json_t *list = json_array();
    add_dir(list, root, "/dev", "nvidia", O_RDWR, minors);
    add_dir(list, root, "/dev/nvidia-caps", "nvidia-cap", O_RDONLY, NULL);
    return list;
}

json_t *probe_open_nodes(void)
{
    json_t *list = json_array();
    auto_dir DIR *dir = opendir("/proc/self/fd");
    for (struct dirent *d; dir && (d = readdir(dir));) {
        char target[PATH_MAX] = "";
        if (readlinkat(dirfd(dir), d->d_name, target, sizeof target - 1) > 0 &&
            strstr(target, "/dev/nvidia"))
            json_array_append_new(list, json_string(strrchr(target, '/') + 1));
    }
    return list;
}
