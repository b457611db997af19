#include "host/shimdir/pod_mounts.h"

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/text.h"
#include "core/sharing/grant_abi.h"
#include "host/shimdir/shimdir.h"

#define NVIDIA_IMAGE_LIB "/usr/local/nvidia/lib64/"
/* Sorts before the toolkit's 00-compat-*.conf and 00-nvcr-*.conf. */
#define LD_CONF_TARGET "/etc/ld.so.conf.d/0-divvy-shim.conf"

static void add_node_file(struct shim_mounts *m, const char *root, const char *name,
                          const char *target)
{
    auto_free char *source = text_fmt("%s/" SHIM_POD_NODE_DIR "/%s", root, name);
    shim_mounts_add(m, source, target, false);
}

void shim_pod_mounts_add_proxy(struct shim_mounts *m, const char *root, const char *target)
{
    const char *proxy = shim_proxy_for(target);
    if (proxy)
        add_node_file(m, root, proxy, target);
}

static void add_gpu(struct shim_mounts *m, const char *root, const char *id, const char *uuid)
{
    static const struct {
        const char *name;
        bool writable;
    } files[] = { { SHIM_LIMITS_FILE, false },
                  { SHIM_LEDGER_FILE, true },
                  { GRANT_FILE, false },
                  { DEMAND_FILE, true },
                  { WAKE_FILE, true } };
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        const char *name = files[i].name;
        auto_free char *source = text_fmt("%s/" SHIM_POD_PREFIX "%s/%s/%s", root, id, uuid, name);
        auto_free char *target = text_fmt(SHIM_MOUNT "/%s/%s", uuid, name);
        shim_mounts_add(m, source, target, files[i].writable);
    }
}

void shim_pod_mounts_add_directory(struct shim_mounts *m, const char *root, const char *id,
                                   char *const *uuids)
{
    add_node_file(m, root, SHIM_DRIVER_CUDA,
                  SHIM_MOUNT "/" SHIMDIR_LIB_DRIVER "/" SHIM_DRIVER_CUDA);
    add_node_file(m, root, SHIM_DRIVER_NVML,
                  SHIM_MOUNT "/" SHIMDIR_LIB_DRIVER "/" SHIM_DRIVER_NVML);
    shim_pod_mounts_add_proxy(m, root, SHIM_MOUNT "/" SHIMDIR_LIB "/" SHIMDIR_PROXY_CUDA);
    shim_pod_mounts_add_proxy(m, root, SHIM_MOUNT "/" SHIMDIR_LIB "/" SHIMDIR_PROXY_NVML);
    for (char *const *uuid = uuids; *uuid; uuid++)
        add_gpu(m, root, id, *uuid);
}

void shim_pod_mounts_add_search_paths(struct shim_mounts *m, const char *root)
{
    shim_pod_mounts_add_proxy(m, root, NVIDIA_IMAGE_LIB SHIMDIR_PROXY_CUDA);
    shim_pod_mounts_add_proxy(m, root, NVIDIA_IMAGE_LIB SHIMDIR_PROXY_NVML);
    add_node_file(m, root, SHIM_POD_LD_CONF, LD_CONF_TARGET);
}
