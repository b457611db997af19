#include "supervise/pause/copy_ram.h"

#include <errno.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/proc.h"

/* The program runs from SIGCONT until the driver's lock, and the driver has buffers of its own. */
#define LIMIT_FACTOR 2
#define LIMIT_MARGIN_BYTES (UINT64_C(1) << 30)

static uint64_t status_bytes(const char *status, const char *key)
{
    const char *kib = proc_status_value(status, key);
    return kib ? strtoull(kib, NULL, 10) << 10 : 0;
}

static bool add_resident(void *sum, pid_t pid)
{
    auto_free char *status = proc_read(pid, "status", NULL);
    *(uint64_t *)sum += status_bytes(status, "RssAnon") + status_bytes(status, "RssShmem");
    return false;
}

/* Without a memory cgroup, pages that forked workers share count for each of them. */
static uint64_t used_bytes(const struct attempt *a)
{
    uint64_t bytes = soft_memory_used_bytes(&a->tree.cgroup);
    if (!bytes)
        tree_signal_some(&a->tree, 0, add_resident, &bytes);
    return bytes;
}

static int refuse(uint64_t bytes, const char *where, struct err *e)
{
    AUTO(text) struct text size = TEXT_INIT;
    text_add_size(&size, bytes);
    return err_set(e, -ENOMEM, "%s has no room for its %s", where, size.buf);
}

int copy_ram_reserve(struct attempt *a, uint64_t *ret_bytes, struct err *e)
{
    const struct jobdir_pause *request = &a->pause.request;
    const struct jobdir_limits *limits = &a->spec->tasks[0].limits;
    uint64_t all_bytes = used_bytes(a) + request->gpu_bytes;
    if (request->ram_max_bytes && all_bytes > request->ram_max_bytes)
        return refuse(request->gpu_bytes, "the RAM that other jobs leave", e);
    uint64_t copies_bytes = request->gpu_bytes + request->other_copies_bytes;
    if (request->gpu_bytes && !soft_memory_host_has_room(a->spec->driver_root, copies_bytes))
        return refuse(request->gpu_bytes, "the host's free RAM", e);
    *ret_bytes = all_bytes;
    if (!request->gpu_bytes || !a->started.tasks[0].memory_enforced)
        return 0;
    a->pause.usual_limit_bytes = MAX_OF(limits->mem_bytes, limits->mem_max_bytes);
    uint64_t more_bytes = LIMIT_FACTOR * request->gpu_bytes + LIMIT_MARGIN_BYTES;
    return cgroup_change_memory_limit(&a->tree.cgroup, 0, a->pause.usual_limit_bytes + more_bytes,
                                      e);
}

bool copy_ram_release(struct attempt *a)
{
    uint64_t limit_bytes = a->pause.usual_limit_bytes;
    if (used_bytes(a) > limit_bytes ||
        cgroup_change_memory_limit(&a->tree.cgroup, 0, limit_bytes, NULL) < 0)
        return false;
    a->pause.usual_limit_bytes = 0;
    return true;
}
