#include "ioctls.h"

#include <errno.h>
#include <linux/ioctl.h>
#include <string.h>

#include "control.h"
#include "events.h"
#include "nodes.h"
#include "trace.h"

#define NV_ESC_NUMA_INFO (NV_IOCTL_BASE + 15) /* not in the headers of 535; the node comes first */
#define APERTURE_BYTES (16U << 20)
#define MAPPING_OFFSET 0x10000000U /* the library passes it to mmap, which ignores it */

/* RmPerformVersionCheck */
static int check_version(nv_ioctl_rm_api_version_t *p)
{
    const char *loaded = gpus_state()->driver_version;
    bool matches = p->cmd == NV_RM_API_VERSION_CMD_QUERY || text_same(p->versionString, loaded);
    if (p->cmd == NV_RM_API_VERSION_CMD_RELAXED)
        matches = sim_branch_of(p->versionString) == sim_branch_of(loaded);
    p->reply = NV_RM_API_VERSION_REPLY_RECOGNIZED;
    text_fit(p->versionString, sizeof p->versionString, loaded);
    return matches ? 0 : -EINVAL;
}

/* nvidia_read_card_info */
static void list_cards(nv_ioctl_card_info_t *cards, size_t size)
{
    memset(cards, 0, size);
    for (uint32_t gpu = 0; gpu < gpus_state()->gpu_count; gpu++) {
        const struct sim_gpu *c = gpus_at(gpu);
        if (!gpus_is_bound(gpu))
            continue;
        *cards++ = (nv_ioctl_card_info_t){
            .valid = NV_TRUE,
            .pci_info = { .domain = c->pci_domain,
                          .bus = (NvU8)c->pci_bus,
                          .slot = (NvU8)c->pci_device,
                          .vendor_id = (NvU16)gpus_model(gpu)->pci_device_id,
                          .device_id = (NvU16)(gpus_model(gpu)->pci_device_id >> 16) },
            .gpu_id = gpus_id(gpu),
            .reg_size = APERTURE_BYTES,
            .fb_size = APERTURE_BYTES,
            .minor_number = c->minor,
        };
    }
}

/* The two forms of the parameters begin alike. */
static void allocate(int fd, void *argument, size_t size)
{
    NVOS21_PARAMETERS *p = argument;
    uint32_t gpu;
    NV_STATUS status = objects_allocate(fd, p, &gpu);
    if (size == sizeof(NVOS64_PARAMETERS))
        ((NVOS64_PARAMETERS *)argument)->status = status;
    else
        p->status = status;
    trace_add_number("alloc", p->hClass, gpu, status);
}

static void free_object(NVOS00_PARAMETERS *p)
{
    struct object *o = objects_find(p->hRoot, p->hObjectOld);
    p->status = o ? NV_OK : NV_ERR_OBJECT_NOT_FOUND;
    trace_add_number("free", o ? o->class : 0, o ? o->gpu : NO_GPU, p->status);
    if (o)
        objects_free(o);
}

/* get_os_event_data */
static void get_event(int fd, NVOS41_PARAMETERS *p)
{
    p->status = events_take(fd, p->pEvent) ? NV_OK : NV_ERR_OPERATING_SYSTEM;
    p->MoreEvents = events_are_pending(fd);
}

static int serve_other(int fd, unsigned number, void *argument, size_t size)
{
    switch (number) {
    case NV_ESC_CHECK_VERSION_STR:
        return check_version(argument);
    case NV_ESC_CARD_INFO:
        list_cards(argument, size);
        return 0;
    case NV_ESC_RM_GET_EVENT_DATA:
        get_event(fd, argument);
        return 0;
    case NV_ESC_RM_MAP_MEMORY:
        ((NVOS33_PARAMETERS *)argument)->pLinearAddress = (NvP64)MAPPING_OFFSET;
        ((NVOS33_PARAMETERS *)argument)->status = NV_OK;
        return 0;
    case NV_ESC_NUMA_INFO:
        memset(argument, 0, size);
        *(int *)argument = NV0000_CTRL_NO_NUMA_NODE;
        return 0;
    default: /* they register something, and their callers preset a status of 0 */
        return 0;
    }
}

static int serve(int fd, unsigned number, void *argument, size_t size)
{
    int rc = 0;
    if (number == NV_ESC_RM_ALLOC) {
        allocate(fd, argument, size);
    } else if (number == NV_ESC_RM_FREE) {
        free_object(argument);
    } else if (number == NV_ESC_RM_CONTROL) {
        control_serve(argument, nodes_find(fd)->for_cuda);
    } else {
        rc = serve_other(fd, number, argument, size);
        trace_add_number("ioctl", number, nodes_find(fd)->gpu, (uint32_t)-rc);
    }
    return rc;
}

int ioctls_serve(int fd, unsigned long request, void *argument)
{
    if (nodes_find(fd)->kind == NODE_UVM) { /* nothing is allocated, so it has nothing to do */
        trace_add("ioctl", "uvm", NO_GPU, 0);
        return 0;
    }
    if (_IOC_NR(request) != NV_ESC_IOCTL_XFER_CMD)
        return serve(fd, _IOC_NR(request), argument, _IOC_SIZE(request));
    const nv_ioctl_xfer_t *large = argument;
    return serve(fd, large->cmd, large->ptr, large->size);
}
