#include "freeze/other_copies.h"

#include <stddef.h>

#include "base/cleanup.h"
#include "freeze/direct_calls.h"

#define LISTING_BYTES 2048
#define MARK_NAME_BYTES 64

/* As getdents64 returns it. opendir would allocate memory, which open() must not do. */
struct listed_file {
    uint64_t inode, offset;
    unsigned short length;
    unsigned char type;
    char name[];
};

static void unfreeze_in(int snapshots, const char *id, uint64_t path_hash)
{
    char served[MARK_NAME_BYTES], written[MARK_NAME_BYTES], by_other[MARK_NAME_BYTES];
    (void)snprintf(served, sizeof served, FREEZE_UNTRACKED_FORMAT, ".", path_hash); /* all fit */
    (void)snprintf(written, sizeof written, FREEZE_MARK_FORMAT, ".", path_hash);
    (void)snprintf(by_other, sizeof by_other, FREEZE_OTHERS_MARK_FORMAT, ".", path_hash);
    auto_close int snapshot = direct_openat(snapshots, id, O_PATH | O_DIRECTORY | O_NOFOLLOW);
    if (snapshot < 0 || !direct_exists(snapshot, served))
        return;
    (void)mkdirat(snapshot, FREEZE_WRITTEN, ACCESSPERMS); /* it may exist */
    if (direct_rename_in(snapshot, served, written) < 0)
        return;
    auto_close int fd = direct_openat(snapshot, by_other, O_WRONLY | O_CREAT | O_EXCL);
    (void)fsync(fd); /* the mark is in force either way */
}

/* Settings are frozen only beside source. This spares the search to writes in results/. */
static bool is_beside_source(const struct project_path *p)
{
    const char *name = freeze_last_component(p->relative);
    size_t len = name == p->relative ? 0 : (size_t)(name - p->relative) - 1;
    char directory[PATH_MAX];
    memcpy(directory, p->relative, len);
    directory[len] = '\0';
    return frozen_find(directory) != NULL;
}

static int open_snapshots(void)
{
    auto_close int own = direct_open(frozen.snapshot, O_PATH);
    return direct_openat(own, "..", O_RDONLY | O_DIRECTORY);
}

void other_copies_unfreeze(const struct project_path *p)
{
    if (!freeze_may_be_setting(p->relative) || !is_beside_source(p))
        return;
    _Alignas(struct listed_file) char listing[LISTING_BYTES];
    const char *own = freeze_last_component(frozen.snapshot);
    auto_close int snapshots = open_snapshots();
    for (long len; (len = syscall(SYS_getdents64, snapshots, listing, sizeof listing)) > 0;)
        for (long at = 0; at < len;) {
            const struct listed_file *file = (const void *)(listing + at);
            if (file->name[0] != '.' && strcmp(file->name, own) != 0)
                unfreeze_in(snapshots, file->name, freeze_hash(p->relative));
            at += file->length;
        }
}
