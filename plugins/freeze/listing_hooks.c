/*
 * Directory listings. They omit the project's snapshots, so that a job that searches, copies or cleans
 * its project gets what it gets in a shell. For a program that reads copies, a listing ends with the
 * frozen scripts that the user has removed, as by git checkout; Python finds modules that way.
 * It also omits a package that has replaced such a module, since Python would prefer the package.
 */
#include <dirent.h>
#include <errno.h>

#include "freeze/direct_calls.h"
#include "freeze/hook.h"
#include "freeze/project_path.h"
#include "freeze/version_choice.h"
#include "host/snapshot/manifest.h"

#define DESCRIPTORS_MAX 65536

/* By the descriptor of a listing that has reached its end: the same directory in the snapshot. */
static DIR *copies[DESCRIPTORS_MAX];

static DIR **copies_of(DIR *listing)
{
    if (!frozen.reads_copies || !listing)
        return NULL;
    unsigned fd = (unsigned)dirfd(listing);
    return fd < DESCRIPTORS_MAX ? &copies[fd] : NULL;
}

static void close_copies(DIR *listing)
{
    DIR **slot = copies_of(listing);
    if (slot && *slot) {
        (void)closedir(*slot); /* it was only read */
        *slot = NULL;
    }
}

__attribute__((noinline)) static DIR *open_copies(DIR *listing)
{
    struct project_path p;
    return project_path_of_directory(dirfd(listing), &p) ? project_path_list_copies(&p) : NULL;
}

static struct dirent *next_removed(DIR *listing, struct dirent *(*read_fn)(DIR *))
{
    DIR **slot = copies_of(listing);
    if (!slot)
        return NULL;
    if (!*slot)
        *slot = open_copies(listing);
    for (struct dirent *entry; *slot && (entry = read_fn(*slot));) {
        if (direct_exists(dirfd(listing), entry->d_name))
            continue;
        if (version_is_only_copy(dirfd(listing), entry->d_name, USE_LISTING))
            return entry;
    }
    return NULL;
}

__attribute__((noinline)) static bool is_top_directory(DIR *listing)
{
    struct project_path p;
    int saved = errno;
    bool is_top = project_path_of_directory(dirfd(listing), &p) && !p.relative[0];
    errno = saved;
    return is_top;
}

__attribute__((noinline)) static bool is_later_package(int at, const char *name)
{
    char init[PATH_MAX];
    struct project_path p;
    int saved = errno;
    bool is_later = FORMAT_PATH(init, "%s/__init__.py", name) && direct_exists(at, init) &&
                    !project_path_find(at, init, false, &p);
    errno = saved;
    return is_later;
}

static bool replaces_module(DIR *listing, const struct dirent *entry)
{
    char module[NAME_MAX + sizeof ".py"];
    if (!frozen.reads_copies || entry->d_type == DT_REG)
        return false;
    (void)snprintf(module, sizeof module, "%.*s.py", NAME_MAX, entry->d_name); /* it fits */
    return version_is_only_copy(dirfd(listing), module, USE_LISTING) &&
           is_later_package(dirfd(listing), entry->d_name);
}

static bool is_hidden(DIR *listing, const struct dirent *entry)
{
    if (strcmp(entry->d_name, SNAPSHOT_DIRECTORY) == 0)
        return is_top_directory(listing);
    return replaces_module(listing, entry);
}

static struct dirent *next_entry(DIR *listing, struct dirent *(*read_fn)(DIR *))
{
    struct dirent *entry = read_fn(listing);
    if (!frozen.entries)
        return entry;
    while (entry && is_hidden(listing, entry))
        entry = read_fn(listing);
    int saved = errno;
    if (!entry)
        entry = next_removed(listing, read_fn);
    errno = saved;
    return entry;
}

HOOK(struct dirent *, readdir, (DIR * listing))
{
    return next_entry(listing, NEXT(readdir));
}

/* On a 64-bit system, it is the same function. */
EXPORT(struct dirent *, readdir64, (DIR * listing))
{
    return next_entry(listing, NEXT(readdir));
}

HOOK(void, rewinddir, (DIR * listing))
{
    close_copies(listing);
    NEXT(rewinddir)(listing);
}

HOOK(int, closedir, (DIR * listing))
{
    close_copies(listing);
    return NEXT(closedir)(listing);
}
