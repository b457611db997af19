#include "host/cgroup/device_filter.h"

#include <errno.h>
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#define NVIDIA_MAJOR 195 /* Documentation/admin-guide/devices.txt */
#define MAJOR_LIMIT 0xfffu
#define MINOR_LIMIT 0xfffffu
#define FILE_BYTES_MAX (256u << 10)

static const char *const isolation_names[] = { "none", "v1", "bpf" };

const char *isolation_name(enum isolation i)
{
    return isolation_names[i];
}

static bool is_standard_major(uint32_t major)
{
    return major <= 10 || major == 29 || (major >= 128 && major <= 143) || major == 204;
}

int device_filter_deny_major(struct device_filter *g, uint32_t major, struct err *e)
{
    for (size_t i = 0; i < g->major_count; i++)
        if (g->majors[i] == major)
            return 0;
    if (major > MAJOR_LIMIT || is_standard_major(major))
        return err_set(e, -EINVAL, "device major %" PRIu32 " is not a GPU driver's and stays open",
                       major);
    if (g->major_count == DEVICE_FILTER_MAJORS_MAX)
        return err_set(e, -E2BIG, "more than %d majors to close", DEVICE_FILTER_MAJORS_MAX);
    g->majors[g->major_count++] = major;
    return 0;
}

static bool listed(const struct device_filter_range *list, size_t count, uint32_t major,
                   uint32_t minor)
{
    for (size_t i = 0; i < count; i++)
        if (list[i].major == major && list[i].minor <= minor && minor <= list[i].last)
            return true;
    return false;
}

static int add_node(struct device_filter_range *list, size_t *count, size_t max, uint32_t major,
                    uint32_t minor, struct err *e)
{
    if (listed(list, *count, major, minor))
        return 0;
    if (major > MAJOR_LIMIT || minor > MINOR_LIMIT)
        return err_set(e, -EINVAL, "%" PRIu32 ":%" PRIu32 " is not a device number", major, minor);
    for (size_t i = 0; i < *count; i++)
        if (list[i].major == major && list[i].last + 1 == minor) {
            list[i].last = minor;
            return 0;
        }
    if (*count == max)
        return err_set(e, -E2BIG, "more than %zu devices in a gate", max);
    list[(*count)++] =
        (struct device_filter_range){ .major = major, .minor = minor, .last = minor };
    return 0;
}

int device_filter_deny_node(struct device_filter *g, uint32_t major, uint32_t minor, struct err *e)
{
    return add_node(g->nodes, &g->node_count, DEVICE_FILTER_NODES_MAX, major, minor, e);
}

int device_filter_grant(struct device_filter *g, uint32_t major, uint32_t minor, struct err *e)
{
    return add_node(g->grants, &g->grant_count, DEVICE_FILTER_GRANTS_MAX, major, minor, e);
}

/* Parses a number at *p and advances *p past it. */
static bool parse_number(const char **p, uint32_t *ret)
{
    char *end = NULL;
    errno = 0;
    unsigned long n = strtoul(*p, &end, 10);
    if (end == *p || errno != 0 || n > UINT32_MAX)
        return false;
    *p = end;
    *ret = (uint32_t)n;
    return true;
}

/* Parses a line such as "195 nvidia-frontend". Returns true if the driver is NVIDIA's. */
static bool parse_nvidia_major(const char *line, uint32_t *ret_major)
{
    return parse_number(&line, ret_major) && text_starts(line + strspn(line, " "), "nvidia");
}

/* Denies the NVIDIA majors in the "Character devices:" section of /proc/devices. */
static int deny_nvidia_majors(struct device_filter *g, const char *text, struct err *e)
{
    bool character = false;
    for (const char *line = text; line && *line;) {
        uint32_t number;
        if (text_starts(line, "Character devices:"))
            character = true;
        else if (text_starts(line, "Block devices:"))
            character = false;
        else if (character && parse_nvidia_major(line, &number)) {
            int r = device_filter_deny_major(g, number, e);
            if (r < 0)
                return r;
        }
        line = strchr(line, '\n');
        line = line ? line + 1 : NULL;
    }
    return 0;
}

static char *read_at(int dir, const char *directory, const char *name)
{
    auto_free char *path = text_fmt("%s/%s", directory, name);
    char *text = NULL;
    return file_read(dir, path, 4096, &text, NULL, NULL) < 0 ? NULL : text;
}

/* "226:128" */
static bool read_device(const char *text, uint32_t *ret_major, uint32_t *ret_minor)
{
    return parse_number(&text, ret_major) && *text++ == ':' && parse_number(&text, ret_minor);
}

static int deny_drm_nodes(struct device_filter *g, const char *driver_root, struct err *e)
{
    auto_free char *path = file_under(driver_root, "/sys/class/drm");
    auto_dir DIR *d = opendir(path);
    if (!d)
        return 0; /* no DRM driver is loaded */
    for (struct dirent *entry; (entry = readdir(d));) {
        auto_free char *vendor = read_at(dirfd(d), entry->d_name, "device/vendor");
        auto_free char *numbers = read_at(dirfd(d), entry->d_name, "dev");
        uint32_t major, minor;
        if (!vendor || !text_starts(vendor, "0x10de") || !numbers ||
            !read_device(numbers, &major, &minor))
            continue;
        int r = device_filter_deny_node(g, major, minor, e);
        if (r < 0)
            return r;
    }
    return 0;
}

int device_filter_deny_driver(struct device_filter *g, const char *driver_root, struct err *e)
{
    auto_free char *path = file_under(driver_root, "/proc/devices");
    auto_free char *text = NULL;
    int r = file_read(AT_FDCWD, path, FILE_BYTES_MAX, &text, NULL, e);
    if (r == 0)
        r = deny_nvidia_majors(g, text, e);
    if (r < 0)
        return err_wrap(e, r, "%s", path);
    r = device_filter_deny_major(g, NVIDIA_MAJOR, e);
    return r < 0 ? r : deny_drm_nodes(g, driver_root, e);
}

bool device_filter_allows(const struct device_filter *g, uint32_t major, uint32_t minor, bool make)
{
    bool closed = listed(g->nodes, g->node_count, major, minor);
    for (size_t i = 0; i < g->major_count; i++)
        closed |= g->majors[i] == major;
    if (!closed)
        return true;
    return !make && listed(g->grants, g->grant_count, major, minor);
}
