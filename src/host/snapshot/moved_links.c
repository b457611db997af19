#include "host/snapshot/moved_links.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/hash.h"

#define ANCHORS "anchors"
#define STRANDED "stranded"         /* the anchor of a link that was not found */
#define SEARCH_ENTRIES_MAX 100000   /* below one root */
#define DIRECTORY_ENTRIES_MAX 20000 /* a data set must not use up the search */

static uint64_t key_of(const char *path)
{
    return hash_add(HASH_INIT, path, strlen(path));
}

static char *anchor_name(const char *path)
{
    return text_fmt(ANCHORS "/%" PRIx64, key_of(path));
}

static char *read_entry(const struct snapshot_use *u, const char *anchor)
{
    auto_free char *target = mem_new(PATH_MAX + 1);
    if (readlinkat(u->fd, anchor, target, PATH_MAX) < 0)
        return NULL;
    return text_dup(target + (text_starts(target, LINK_MARK "/") ? strlen(LINK_MARK) : 0));
}

static bool has_link(int dir, const char *anchor, struct stat *st)
{
    return fstatat(dir, anchor, st, AT_SYMLINK_NOFOLLOW) == 0 && st->st_nlink > 1;
}

/* After a failure, the link only lacks its anchor. */
void anchor_add(const struct snapshot_use *u, const char *path)
{
    auto_free char *anchor = anchor_name(path);
    if (linkat(AT_FDCWD, path, u->fd, anchor, 0) == 0)
        return;
    (void)mkdirat(u->fd, ANCHORS, S_IRWXU);
    (void)unlinkat(u->fd, anchor, 0);
    (void)!linkat(AT_FDCWD, path, u->fd, anchor, 0);
}

char *anchor_entry(const struct snapshot_use *u, const char *path)
{
    auto_free char *anchor = anchor_name(path);
    return read_entry(u, anchor);
}

bool anchor_has_link(const struct snapshot_use *u, const char *path)
{
    auto_free char *anchor = anchor_name(path);
    struct stat st;
    return has_link(u->fd, anchor, &st);
}

bool anchor_is_file(const struct snapshot_use *u, const char *path, const char *file)
{
    auto_free char *anchor = anchor_name(path);
    struct stat anchored, st;
    if (!has_link(u->fd, anchor, &anchored) || !S_ISREG(anchored.st_mode))
        return false;
    return lstat(file, &st) == 0 && st.st_dev == anchored.st_dev && st.st_ino == anchored.st_ino;
}

void anchor_remove(const struct snapshot_use *u, const char *path)
{
    auto_free char *anchor = anchor_name(path);
    (void)unlinkat(u->fd, anchor, 0); /* or else anchors_prune does */
}

void anchor_mark_in_place(struct map *in_place, const char *path)
{
    map_put(in_place, key_of(path), in_place); /* only its presence matters */
}

static DIR *open_anchors(const struct snapshot_use *u)
{
    auto_free char *path = text_fmt("%s/" ANCHORS, u->dir);
    return opendir(path);
}

void anchors_prune(const struct snapshot_use *u)
{
    DIR *dir = open_anchors(u);
    if (!dir)
        return;
    struct stat st;
    for (const struct dirent *anchor; (anchor = readdir(dir));)
        if (!has_link(dirfd(dir), anchor->d_name, &st) || S_ISREG(st.st_mode))
            (void)unlinkat(dirfd(dir), anchor->d_name, 0); /* or else the next time */
    (void)closedir(dir);                                   /* it was only read */
}

/* ---- the search ---- */

struct search {
    const struct snapshot_use *use;
    char *tree;
    dev_t device;
    struct map wanted; /* from the inode of a moved link to the name of its anchor */
    char **queue;      /* of directories, breadth first */
    size_t count, alloc;
    size_t entries; /* that were read below this root */
};

/* A link has the same name in the project as its entry in the snapshot, or the other way round. */
static char *place_of_link(const struct search *s, const char *entry)
{
    if (text_starts(entry, s->tree))
        return text_fmt("%s%s", s->use->parent, entry + strlen(s->tree));
    if (text_starts(entry, s->use->parent))
        return text_fmt("%s%s", s->tree, entry + strlen(s->use->parent));
    return NULL;
}

static void want_if_moved(struct search *s, const char *name)
{
    auto_free char *anchor = text_fmt(ANCHORS "/%s", name);
    auto_free char *entry = read_entry(s->use, anchor);
    auto_free char *place = entry ? place_of_link(s, entry) : NULL;
    struct stat link, there;
    if (!place)
        return;
    bool taken = lstat(place, &there) == 0; /* first, because a job may remove it just now */
    if (!has_link(s->use->fd, anchor, &link))
        return;
    if (taken && there.st_ino == link.st_ino)
        return;
    s->device = link.st_dev;
    free(map_remove(&s->wanted, link.st_ino));
    map_put(&s->wanted, link.st_ino, take_ptr(anchor));
}

static void give_up(const struct snapshot_use *u, const char *anchor)
{
    struct stat st;
    if (has_link(u->fd, anchor, &st))
        (void)renameat(u->fd, anchor, u->fd, STRANDED); /* or else the search is repeated */
}

static void replace_link(const struct snapshot_use *u, const char *anchor, const char *path)
{
    auto_free char *own = anchor_name(path);
    auto_free char *entry = read_entry(u, anchor);
    struct stat st;
    if (!entry || text_same(own, anchor)) /* it is where it was made */
        return;
    if (lstat(entry, &st) == 0 && S_ISDIR(st.st_mode))
        (void)unlink(path); /* a directory cannot replace a link */
    if (rename(entry, path) == 0)
        return;
    (void)!linkat(u->fd, anchor, AT_FDCWD, path, 0); /* unless it is still there */
    give_up(u, anchor);
}

static void enqueue(struct search *s, const char *dir)
{
    ARRAY_ROOM(s->queue, s->alloc, s->count + 1);
    s->queue[s->count++] = text_dup(dir);
}

static void search_entry(struct search *s, const char *dir, const char *name)
{
    auto_free char *path = text_fmt("%s/%s", dir, name);
    struct stat st;
    if (lstat(path, &st) < 0 || st.st_dev != s->device)
        return;
    auto_free char *anchor = map_remove(&s->wanted, st.st_ino);
    if (anchor)
        replace_link(s->use, anchor, path);
    else if (S_ISDIR(st.st_mode) && name[0] != '.')
        enqueue(s, path);
}

static void search_directory(struct search *s, const char *path)
{
    DIR *dir = opendir(path);
    if (!dir)
        return;
    for (size_t i = 0; i < DIRECTORY_ENTRIES_MAX; i++, s->entries++) {
        const struct dirent *entry = readdir(dir);
        if (!entry)
            break;
        if (entry->d_type != DT_REG)
            search_entry(s, path, entry->d_name);
    }
    (void)closedir(dir); /* it was only read */
}

static void search_below(struct search *s, const char *root)
{
    s->count = s->entries = 0;
    enqueue(s, root);
    for (size_t i = 0; i < s->count; i++) {
        auto_free char *dir = take_ptr(s->queue[i]);
        if (s->wanted.count && s->entries < SEARCH_ENTRIES_MAX)
            search_directory(s, dir);
    }
}

void moved_links_follow(const struct snapshot_use *u, const struct map *in_place)
{
    DIR *dir = open_anchors(u);
    if (!dir)
        return;
    struct search s = { .use = u, .tree = text_fmt("%s/tree", u->dir) };
    for (const struct dirent *anchor; (anchor = readdir(dir));)
        if (!map_get(in_place, strtoull(anchor->d_name, NULL, 16)))
            want_if_moved(&s, anchor->d_name);
    (void)closedir(dir); /* it was only read */

    auto_free char *project = text_dup(u->dir);
    search_below(&s, s.tree);
    search_below(&s, dirname(dirname(project)));
    search_below(&s, u->parent);
    char *anchor;
    for (size_t i = 0; (anchor = map_next(&s.wanted, &i)); free(anchor))
        give_up(u, anchor);
    map_done(&s.wanted);
    free(s.queue);
    free(s.tree);
}

char *moved_links_take_stranded(const struct snapshot_use *u)
{
    char *entry = read_entry(u, STRANDED);
    (void)unlinkat(u->fd, STRANDED, 0); /* it is usually absent */
    return entry;
}
