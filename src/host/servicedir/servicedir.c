#include "host/servicedir/servicedir.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/net/unix_socket.h"
#include "base/paths.h"
#include "base/symlink.h"
#include "base/text.h"
#include "host/servicedir/endpoint_files.h"

#define PUBLISHED_SUFFIX ".sock"
#define TRASH_PREFIX ".removed."
#define SERIAL_ALLOWANCE 9999999 /* a start every 5 seconds for a year and a half */

char *servicedir_path(const char *root, const char *name)
{
    auto_free char *path = text_fmt(PATH_SERVICES_DIR "/%s", name);
    return file_under(root, path);
}

char *servicedir_link_path(const char *dir, unsigned link)
{
    return text_fmt("%s/%u.sock", dir, link);
}

char *servicedir_replica_path(const char *dir, uint64_t serial)
{
    return text_fmt("%s/r%" PRIu64, dir, serial);
}

char *servicedir_published_path(const char *dir, uint64_t serial)
{
    return text_fmt("%s/r%" PRIu64 PUBLISHED_SUFFIX, dir, serial);
}

/* Parses "r7" or "r7.sock". Returns 0 for any other name. */
static uint64_t parse_serial(const char *name)
{
    char *end;
    if (name[0] != 'r' || name[1] < '1' || name[1] > '9')
        return 0;
    uint64_t serial = strtoull(name + 1, &end, 10);
    return !*end || text_same(end, PUBLISHED_SUFFIX) ? serial : 0;
}

/* ---- directories ---- */

int servicedir_check_path(const char *dir, struct err *e)
{
    auto_free char *replica = servicedir_replica_path(dir, SERIAL_ALLOWANCE);
    size_t size = strlen(replica) + sizeof "/" SERVICEDIR_SOCKET;
    size_t max = UNIX_SOCKET_PATH_MAX + 1;
    if (size <= max)
        return 0;
    return err_set(e, -ENAMETOOLONG,
                   "the socket paths in %s would be %zu bytes too long; use a shorter service name",
                   dir, size - max);
}

static int create_public(const char *dir, struct err *e)
{
    int r = file_mkdirs(dir, 0755, e);
    if (r == 0 && chmod(dir, 0755) < 0) /* whatever the umask is */
        r = err_sys(e, "cannot set the mode of %s", dir);
    return r;
}

int servicedir_create(const char *dir, struct err *e)
{
    auto_free char *parent = text_fmt("%.*s", (int)(strrchr(dir, '/') - dir), dir);
    int r = create_public(parent, e);
    return r < 0 ? r : create_public(dir, e);
}

/* Moves `path` beside the service's directory `dir`. Its inode number makes the name unique. */
static int move_to_trash(const char *dir, const char *path, struct err *e)
{
    struct stat st;
    if (lstat(path, &st) < 0)
        return errno == ENOENT ? 0 : err_sys(e, "cannot remove %s", path);
    auto_free char *trash = text_fmt("%.*s/" TRASH_PREFIX "%ju", (int)(strrchr(dir, '/') - dir),
                                     dir, (uintmax_t)st.st_ino);
    int r = S_ISDIR(st.st_mode) ? rename(path, trash) : unlink(path);
    return r < 0 ? err_sys(e, "cannot remove %s", path) : 0;
}

int servicedir_remove(const char *dir, struct err *e)
{
    return move_to_trash(dir, dir, e);
}

static const char *next_in_trash(DIR *d)
{
    for (const struct dirent *entry; d && (entry = readdir(d));)
        if (text_starts(entry->d_name, TRASH_PREFIX))
            return entry->d_name;
    return NULL;
}

bool servicedir_has_trash(const char *root)
{
    auto_free char *all = file_under(root, PATH_SERVICES_DIR);
    auto_dir DIR *d = opendir(all);
    return next_in_trash(d);
}

int servicedir_empty_trash(const char *root, struct err *e)
{
    auto_free char *all = file_under(root, PATH_SERVICES_DIR);
    auto_dir DIR *d = opendir(all);
    int worst = 0;
    if (!d)
        return errno == ENOENT ? 0 : err_sys(e, "cannot list %s", all);
    for (const char *name; (name = next_in_trash(d));) {
        int r = file_remove_tree(dirfd(d), name, e);
        worst = r < 0 ? err_wrap(e, r, "%s", all) : worst;
    }
    return worst;
}

int servicedir_create_replica(const char *dir, uint64_t serial, uid_t uid, gid_t gid, struct err *e)
{
    auto_free char *path = servicedir_replica_path(dir, serial);
    if (mkdir(path, 0700) < 0 && errno != EEXIST)
        return err_sys(e, "cannot create the directory %s", path);
    if (geteuid() == 0 && lchown(path, uid, gid) < 0)
        return err_sys(e, "cannot change the owner of %s", path);
    return 0;
}

int servicedir_remove_replica(const char *dir, uint64_t serial, struct err *e)
{
    auto_free char *published = servicedir_published_path(dir, serial);
    auto_free char *path = servicedir_replica_path(dir, serial);
    int r = move_to_trash(dir, published, e);
    return r < 0 ? r : move_to_trash(dir, path, e);
}

static bool contains(const uint64_t *serials, size_t count, uint64_t serial)
{
    for (size_t i = 0; i < count; i++)
        if (serials[i] == serial)
            return true;
    return false;
}

int servicedir_remove_other_replicas(const char *dir, const uint64_t *keep, size_t count,
                                     struct err *e)
{
    auto_dir DIR *d = opendir(dir);
    int worst = 0;
    if (!d)
        return errno == ENOENT ? 0 : err_sys(e, "cannot list %s", dir);
    for (struct dirent *entry; (entry = readdir(d));) {
        uint64_t serial = parse_serial(entry->d_name);
        if (!serial || contains(keep, count, serial))
            continue;
        int r = servicedir_remove_replica(dir, serial, e);
        worst = r < 0 ? r : worst;
    }
    return worst;
}

/* ---- links ---- */

/* `socket` is a path in /proc/self/fd, so the user cannot exchange the file after its check. */
static int set_access(const char *socket, const struct stat *st, uid_t owner, gid_t group)
{
    mode_t mode = group == SERVICEDIR_NO_GROUP ? 0600 : 0660;
    if (st->st_uid != owner && chown(socket, owner, (gid_t)-1) < 0 && errno != EINVAL)
        return -1; /* EINVAL: a user namespace that has only root */
    if (group != SERVICEDIR_NO_GROUP && st->st_gid != group && chown(socket, (uid_t)-1, group) < 0)
        return -1;
    return (st->st_mode & 07777) == mode ? 0 : chmod(socket, mode);
}

static int replace_hard_link(const char *dir, const char *socket, const char *published)
{
    auto_free char *temporary = text_fmt("%s/.socket", dir);
    (void)unlink(temporary); /* left by a crash; linkat reports other failures */
    if (linkat(AT_FDCWD, socket, AT_FDCWD, temporary, AT_SYMLINK_FOLLOW) < 0)
        return -1;
    return rename(temporary, published);
}

int servicedir_publish(const char *dir, uint64_t serial, uid_t uid, gid_t group, struct err *e)
{
    auto_free char *replica = servicedir_replica_path(dir, serial);
    auto_free char *path = text_fmt("%s/" SERVICEDIR_SOCKET, replica);
    auto_free char *published = servicedir_published_path(dir, serial);
    auto_close int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat st, old;
    if (fd < 0 || fstat(fd, &st) < 0)
        return err_sys(e, "cannot open %s", path);
    if (!S_ISSOCK(st.st_mode) || (st.st_uid != uid && st.st_uid != endpoint_uid(uid)))
        return err_set(e, -EPERM, "%s is not a socket of the service's user", path);
    auto_free char *socket = text_fmt("/proc/self/fd/%d", fd);
    if (set_access(socket, &st, endpoint_uid(uid), group) < 0)
        return err_sys(e, "cannot set the group and mode of %s", path);
    if (lstat(published, &old) == 0 && old.st_ino == st.st_ino && old.st_dev == st.st_dev)
        return 0;
    if (replace_hard_link(dir, socket, published) < 0)
        return err_sys(e, "cannot create the link %s", published);
    return 0;
}

uint64_t servicedir_read_link(const char *dir, unsigned link)
{
    auto_free char *path = servicedir_link_path(dir, link);
    char target[32] = "";
    return readlink(path, target, sizeof target - 1) > 0 ? parse_serial(target) : 0;
}

static int set_link(const char *dir, unsigned link, uint64_t serial, struct err *e)
{
    auto_free char *path = servicedir_link_path(dir, link);
    if (!serial)
        return unlink(path) < 0 && errno != ENOENT ? err_sys(e, "cannot remove %s", path) : 0;
    if (servicedir_read_link(dir, link) == serial)
        return 0;
    auto_free char *target = servicedir_published_path(dir, serial);
    return symlink_replace(dir, strrchr(path, '/') + 1, strrchr(target, '/') + 1, e);
}

int servicedir_set_links(const char *dir, const uint64_t *serials, size_t count, struct err *e)
{
    int r = 0;
    for (unsigned i = 0; r == 0 && i < SERVICEDIR_LINKS; i++)
        r = set_link(dir, i + 1, count ? serials[i % count] : 0, e);
    return r;
}
