#include "host/snapshot/damage.h"

#include <fcntl.h>
#include <string.h>

#include "base/cleanup.h"

static int stat_copy(const struct snapshot_use *u, const char *name, struct stat *ret)
{
    auto_free char *path = text_fmt("tree/%s", name);
    return fstatat(u->fd, path, ret, AT_SYMLINK_NOFOLLOW) < 0 ? -errno : 0;
}

/* A link stands for a copy that a job has replaced or removed, and leads to the project's files. */
static bool is_behind_link(const struct snapshot_use *u, const char *name)
{
    auto_free char *path = text_dup(name);
    struct stat st;
    for (char *slash; (slash = strrchr(path, '/')); *slash = '\0')
        if (stat_copy(u, path, &st) == 0 && S_ISLNK(st.st_mode))
            return true;
    return false;
}

bool damage_affects(const struct snapshot_use *u, const struct manifest_entry *copy,
                    const struct stat *st)
{
    struct stat since;
    if (manifest_matches(copy, st) || is_behind_link(u, copy->path))
        return false;
    if (strstr(copy->path, "/__pycache__/")) /* what jobs change there stays in the snapshot */
        return false;
    return fstatat(u->fd, "since", &since, 0) < 0 ||
           manifest_time_ns(st->st_ctim) < manifest_time_ns(since.st_mtim);
}

const struct manifest_entry *damage_find(const struct snapshot_use *u)
{
    struct stat st;
    for (size_t i = 0; i < u->copies.count; i++) {
        const struct manifest_entry *copy = u->copies.entries[i];
        if (stat_copy(u, copy->path, &st) == 0 && damage_affects(u, copy, &st))
            return copy;
    }
    return NULL;
}

static bool was_used(const struct snapshot_use *u)
{
    return faccessat(u->fd, "busy", F_OK, 0) == 0;
}

const struct manifest_entry *damage_find_missing(const struct snapshot_use *u)
{
    struct stat st;
    if (was_used(u))
        return NULL;
    for (size_t i = 0; i < u->copies.count; i++)
        if (stat_copy(u, u->copies.entries[i]->path, &st) == -ENOENT)
            return was_used(u) ? NULL : u->copies.entries[i]; /* a job may have just started */
    return NULL;
}
