#include "host/driver/unified_memory.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "core/gpu/unified_memory.h"

#define MEMINFO_MAX 65536

/* 0: not known. */
static uint64_t machine_bytes(const char *root)
{
    auto_free char *path = file_under(root, "/proc/meminfo");
    auto_free char *text = NULL;
    if (file_read(AT_FDCWD, path, MEMINFO_MAX, &text, NULL, NULL) < 0)
        return 0;
    const char *line = strstr(text, "MemTotal:");
    uint64_t kib = line ? strtoull(line + strlen("MemTotal:"), NULL, 10) : 0;
    return kib <= INT64_MAX / 1024 ? kib * 1024 : 0;
}

void unified_read_memory(const char *driver_root, struct gpu *c)
{
    if (!gpu_model_is_unified(&c->gpu_model))
        return;
    uint64_t bytes = machine_bytes(driver_root);
    if (!bytes)
        bytes = machine_bytes("/"); /* a driver container's root need not have /proc */
    bool known = bytes && c->known & KNOWN_PROCESSES;
    c->gpu_model.mem_bytes = c->mem_total_bytes = bytes / 100 * MACHINE_MEMORY_PERCENT;
    c->mem_used_bytes = 0;
    for (size_t i = 0; i < c->process_count; i++) {
        uint64_t used = c->processes[i].mem_bytes, left = c->mem_total_bytes - c->mem_used_bytes;
        if (used != UINT64_MAX)
            c->mem_used_bytes += used < left ? used : left;
    }
    c->known = known ? c->known | KNOWN_MEMORY : c->known & ~(unsigned)KNOWN_MEMORY;
}
