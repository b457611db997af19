#include "host/checkpoint/mappings.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#define SHM_DIRECTORY "/dev/shm/"

struct mapping {
    bool shared;
    char file[48];    /* its device and inode */
    const char *path; /* in the line */
};

/* Modifies the text, and advances `*rest`. Returns false at its end. */
static bool next_mapping(char **rest, struct mapping *ret)
{
    for (char *line; (line = strsep(rest, "\n"));) {
        char permissions[8], device[16], inode[24];
        int path_at = 0;
        if (sscanf(line, "%*s %7s %*s %15s %23s %n", permissions, device, inode, &path_at) != 3)
            continue;
        *ret = (struct mapping){ .shared = strchr(permissions, 's'), .path = line + path_at };
        (void)snprintf(ret->file, sizeof ret->file, "%s %s", device, inode); /* it fits */
        return true;
    }
    return false;
}

char *mappings_find_libcuda(const char *maps)
{
    auto_free char *copy = text_dup(maps);
    struct mapping m;
    for (char *rest = copy; next_mapping(&rest, &m);)
        if (text_starts(file_base_name(m.path), "libcuda.so"))
            return strstr(m.path, " (deleted)") ? NULL : text_dup(m.path);
    return NULL;
}

/* shm_open puts its objects into the directory itself. */
static bool is_shared_memory(const struct mapping *m)
{
    if (!m->shared || text_starts(m->path, SHM_DIRECTORY "sem."))
        return false;
    if (text_starts(m->path, SHM_DIRECTORY))
        return !strchr(m->path + strlen(SHM_DIRECTORY), '/');
    return text_starts(m->path, "/memfd:");
}

static bool has_file(const char *maps, const char *file)
{
    auto_free char *field = text_fmt(" %s ", file);
    return strstr(maps, field);
}

bool mappings_may_share_gpu_memory(const char *maps, const char *other_maps)
{
    auto_free char *copy = text_dup(maps);
    struct mapping m;
    for (char *rest = copy; next_mapping(&rest, &m);)
        if (is_shared_memory(&m) && has_file(other_maps, m.file))
            return true;
    return false;
}
