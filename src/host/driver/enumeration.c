/*
 * Initializes NVML and enumerates the GPUs without opening those that are ignored, or that another
 * process is switching. If there are any, the GPUs are those that the kernel module lists, and
 * handles are requested by PCI address.
 */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/parse/pci_address.h"
#include "base/strv.h"
#include "host/driver/closed_nodes.h"
#include "host/driver/internal.h"

#define GPUS "/proc/driver/nvidia/gpus"
#define MINOR_KEY "Device Minor:"

/* The sorted PCI addresses of the GPUs that are bound to the kernel module, or NULL. */
static char **list_addresses(const char *driver_root)
{
    auto_free char *path = file_under(driver_root, GPUS);
    auto_dir DIR *dir = opendir(path);
    char **addresses = NULL;
    for (const struct dirent *entry; dir && (entry = readdir(dir));)
        if (entry->d_name[0] != '.')
            strv_add(&addresses, entry->d_name);
    if (addresses)
        qsort(addresses, strv_count(addresses), sizeof *addresses, strv_compare);
    return addresses;
}

bool driver_leaves_closed(const struct driver *d, const char *address)
{
    return pci_address_in(d->ignored, address) || mode_switches_find(&d->switches, address);
}

static bool leaves_any_closed(const struct driver *d)
{
    return d->ignored[0] || d->switches.count;
}

bool driver_switch_has_ended(const struct driver *d)
{
    for (size_t i = 0; i < d->switches.count; i++)
        if (!mode_switch_under_way(d->driver_root, d->switches.list[i].uuid))
            return true;
    return false;
}

static void update_addresses(struct driver *d)
{
    strv_free(d->addresses);
    d->addresses = leaves_any_closed(d) ? list_addresses(d->driver_root) : NULL;
}

/* Such as "nvidia3", or NULL if the kernel module does not say. */
static char *node_of(const struct driver *d, const char *address)
{
    auto_free char *tail = text_fmt(GPUS "/%s/information", address);
    auto_free char *path = file_under(d->driver_root, tail);
    auto_free char *text = NULL;
    if (file_read(AT_FDCWD, path, 4096, &text, NULL, NULL) < 0 || !strstr(text, MINOR_KEY))
        return NULL;
    return text_fmt("nvidia%lu", strtoul(strstr(text, MINOR_KEY) + strlen(MINOR_KEY), NULL, 10));
}

/* In a container or a job, the kernel module also lists GPUs that NVML can never reach. */
static bool may_open(const struct driver *d, const char *address)
{
    auto_free char *node = node_of(d, address);
    auto_free char *dev = file_under(d->driver_root, "/dev");
    auto_free char *path = node ? text_fmt("%s/%s", dev, node) : NULL;
    return path && access(path, R_OK | W_OK) == 0;
}

bool driver_has_more_gpus(const struct driver *d, size_t count)
{
    char **addresses = list_addresses(d->driver_root);
    size_t usable = 0;
    if (strv_count(addresses) > count)
        for (char **address = addresses; *address; address++)
            usable += !pci_address_in(d->ignored, *address) && may_open(d, *address);
    strv_free(addresses);
    return usable > count;
}

/* The nodes of the GPUs that are not ignored. False if one is unknown. */
static bool list_nodes(const struct driver *d, char ***nodes)
{
    for (char **address = d->addresses; address && *address; address++) {
        if (driver_leaves_closed(d, *address))
            continue;
        char *node = node_of(d, *address);
        if (!node)
            return false;
        strv_add_take(nodes, node);
    }
    return true;
}

struct init_call {
    const struct library *lib;
    nvmlReturn_t result;
};

static void init_even_without_gpus(void *arg)
{
    struct init_call *call = arg;
    if (call->lib->nvmlInitWithFlags)
        call->result = call->lib->nvmlInitWithFlags(NVML_INIT_FLAG_NO_GPUS);
}

static bool init_without_ignored(const struct driver *d, const struct library *lib)
{
    struct init_call call = { lib, NVML_ERROR_FUNCTION_NOT_FOUND };
    char **nodes = NULL;
    bool ran = list_nodes(d, &nodes) &&
               closed_nodes_run(d->driver_root, nodes, init_even_without_gpus, &call);
    strv_free(nodes);
    return ran && call.result == NVML_SUCCESS;
}

static bool lists_ignored(const struct driver *d)
{
    for (char **address = d->addresses; address && *address; address++)
        if (driver_leaves_closed(d, *address))
            return true;
    return false;
}

nvmlReturn_t driver_init_nvml(const struct library *lib, void *driver)
{
    struct driver *d = driver;
    d->must_release = file_exists_under(d->driver_root, "/sys/module/nvidia_vgpu_vfio");
    mode_switches_done(&d->switches);
    d->switches = mode_switches_read(d->driver_root);
    update_addresses(d);
    if (leaves_any_closed(d) && init_without_ignored(d, lib))
        return NVML_SUCCESS;
    nvmlReturn_t r = lib->nvmlInit_v2();
    struct init_call call = { lib, r };
    if (r != NVML_SUCCESS && (d->must_release || leaves_any_closed(d)))
        init_even_without_gpus(&call); /* every GPU may be bound to another driver */
    update_addresses(d);               /* an ignored GPU may have just come back */
    d->must_release = d->must_release || lists_ignored(d);
    return call.result == NVML_SUCCESS ? NVML_SUCCESS : r;
}

static bool is_by_address(const struct driver *d)
{
    return d->addresses && d->lib.nvmlDeviceGetHandleByPciBusId_v2;
}

nvmlReturn_t driver_count_gpus(const struct driver *d, unsigned int *ret)
{
    if (!is_by_address(d))
        return d->lib.nvmlDeviceGetCount_v2(ret);
    *ret = (unsigned int)strv_count(d->addresses);
    return NVML_SUCCESS;
}

nvmlReturn_t driver_gpu_at(const struct driver *d, unsigned int index, nvmlDevice_t *ret)
{
    if (!is_by_address(d))
        return d->lib.nvmlDeviceGetHandleByIndex_v2(index, ret);
    if (index >= strv_count(d->addresses) || driver_leaves_closed(d, d->addresses[index]))
        return NVML_ERROR_NOT_FOUND;
    return d->lib.nvmlDeviceGetHandleByPciBusId_v2(d->addresses[index], ret);
}

bool driver_is_left_out(const struct driver *d, nvmlReturn_t handle_result)
{
    return is_by_address(d) && handle_result == NVML_ERROR_NOT_FOUND;
}
