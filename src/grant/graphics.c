#include "grant/graphics.h"

#include <ctype.h>
#include <dirent.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"

static void add_existing(struct grant *g, const char *driver_root, const char *node)
{
    struct stat st;
    auto_free char *path = file_under(driver_root, node);
    if (strlen(node) < GRANT_PATH_SIZE && stat(path, &st) == 0 && S_ISCHR(st.st_mode))
        grant_add_node(g, node, major(st.st_rdev), minor(st.st_rdev), st.st_mode & 0666);
}

/* NVML pads the PCI domain to eight digits in upper case, sysfs to four in lower case. */
static char *drm_directory(const char *driver_root, const char *bus_id)
{
    while (bus_id[0] == '0' && strcspn(bus_id, ":") > 4)
        bus_id++;
    auto_free char *path = text_fmt("/sys/bus/pci/devices/%s/drm", bus_id);
    for (char *at = path; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    return file_under(driver_root, path);
}

void grant_graphics(const char *driver_root, const struct card *c, const struct part *p,
                    struct grant *g)
{
    if (p->kind == PART_SLICE && !strstr(p->profile, "+gfx"))
        return;
    add_existing(g, driver_root, "/dev/nvidia-modeset");
    auto_free char *path = drm_directory(driver_root, c->bus_id);
    auto_dir DIR *dir = opendir(path);
    for (const struct dirent *entry; dir && (entry = readdir(dir));) {
        auto_free char *node = text_fmt("/dev/dri/%s", entry->d_name);
        add_existing(g, driver_root, node);
    }
}

bool grant_is_wsl2(const char *driver_root)
{
    auto_free char *dxg = file_under(driver_root, "/dev/dxg");
    return access(dxg, F_OK) == 0;
}
