#include "daemon/gpus/slice_selection.h"

#include <fcntl.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/paths.h"
#include "base/text.h"

#define SELECTION_MAX_BYTES (1u << 20)

static bool has_instance(const struct gpu *c, uint32_t gi)
{
    for (size_t i = 0; i < c->slice_count; i++)
        if (c->slices[i].gi == gi)
            return true;
    return false;
}

static void drop_other_processes(struct gpu *c)
{
    size_t kept = 0;
    for (size_t i = 0; i < c->process_count; i++)
        if (c->processes[i].gi == NOT_AN_INSTANCE || has_instance(c, c->processes[i].gi))
            c->processes[kept++] = c->processes[i];
    c->process_count = kept;
}

void slice_selection_apply(const char *root, struct gpu *c)
{
    if (!c->mig_now)
        return;
    auto_free char *path = file_under(root, PATH_SLICE_SELECTION), *selection = NULL;
    auto_free char *line = text_fmt("%s MIG-", c->uuid);
    if (file_read(AT_FDCWD, path, SELECTION_MAX_BYTES, &selection, NULL, NULL) < 0 ||
        !strstr(selection, line))
        return;
    size_t kept = 0;
    for (size_t i = 0; i < c->slice_count; i++)
        if (c->slices[i].uuid[0] && strstr(selection, c->slices[i].uuid))
            c->slices[kept++] = c->slices[i];
    c->slice_count = kept;
    c->slices_fixed = true; /* what seems free belongs to others */
    drop_other_processes(c);
}
