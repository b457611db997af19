#include "base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/fds.h"
#include "base/text.h"

int file_write_all(int fd, const void *data, size_t len, struct err *e)
{
    const char *p = data;
    while (len > 0) {
        ssize_t n = write(fd, p, len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return err_sys(e, "cannot write");
        p += n;
        len -= (size_t)n;
    }
    return 0;
}

int file_sync_dir(int dirfd, struct err *e)
{
    auto_close int opened = dirfd == AT_FDCWD ? open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (fsync(dirfd == AT_FDCWD ? opened : dirfd) < 0)
        return err_sys(e, "cannot sync the directory");
    return 0;
}

/* `was`: the file that it is to replace, whose owner and mode it gets; NULL: none. */
static int write_synced(int dirfd, const char *name, const void *data, size_t len, mode_t mode,
                        const struct stat *was, struct err *e)
{
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC;
    auto_close int fd = openat(dirfd, name, flags, mode);
    if (fd < 0 && errno == EEXIST && unlinkat(dirfd, name, 0) == 0)
        fd = openat(dirfd, name, flags, mode); /* left by a killed process that had our pid */
    if (fd < 0)
        return err_sys(e, "cannot create %s", name);
    if (was && fchown(fd, was->st_uid, was->st_gid) < 0 && errno != EPERM) /* else it is his */
        return err_sys(e, "cannot give away %s", name);
    if (was && fchmod(fd, was->st_mode & 07777) < 0)
        return err_sys(e, "cannot set the mode of %s", name);
    int r = file_write_all(fd, data, len, e);
    if (r < 0)
        return err_wrap(e, r, "%s", name);
    if (fsync(fd) < 0)
        return err_sys(e, "cannot sync %s", name);
    return 0;
}

static int replace(int dirfd, const char *name, const void *data, size_t len, mode_t mode,
                   const struct stat *was, struct err *e)
{
    static atomic_uint counter;
    auto_free char *temporary =
        text_fmt(".%s.%d.%u", name, (int)getpid(), atomic_fetch_add(&counter, 1));
    int r = write_synced(dirfd, temporary, data, len, mode, was, e);
    if (r == 0 && renameat(dirfd, temporary, dirfd, name) < 0)
        r = err_sys(e, "cannot rename %s", temporary);
    if (r < 0) {
        (void)unlinkat(dirfd, temporary, 0); /* may not exist; the first error is the one to tell */
        return err_wrap(e, r, "cannot replace %s", name);
    }
    return file_sync_dir(dirfd, e);
}

int file_replace(int dirfd, const char *name, const void *data, size_t len, mode_t mode,
                 struct err *e)
{
    return replace(dirfd, name, data, len, mode, NULL, e);
}

/* /dev/stdout, /dev/null, a pipe: appended to, as the shell's redirection may have wanted it. */
static int write_into(const char *path, const void *data, size_t len, struct err *e)
{
    auto_close int fd = fds_open(AT_FDCWD, path, O_WRONLY | O_APPEND | O_NOCTTY, 0);
    if (fd < 0)
        return err_sys(e, "cannot open %s", path);
    int r = file_write_all(fd, data, len, e);
    return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

int file_rewrite(const char *path, const void *data, size_t len, mode_t mode, struct err *e)
{
    struct stat was;
    bool there = stat(path, &was) == 0;
    if (there && S_ISDIR(was.st_mode))
        return err_set(e, -EISDIR, "%s is a directory; name a file", path);
    if (there && (!S_ISREG(was.st_mode) || text_starts(path, "/dev/")))
        return write_into(path, data, len, e);
    auto_free char *real = there ? realpath(path, NULL) : NULL;
    const char *at = real ? real : path;
    const char *slash = strrchr(at, '/');
    auto_free char *folder = slash ? text_fmt("%.*s", (int)(slash - at + 1), at) : text_dup(".");
    auto_close int dir = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return err_sys(e, "cannot open the folder %s", folder);
    return replace(dir, slash ? slash + 1 : at, data, len, mode, there ? &was : NULL, e);
}

/* An inherited descriptor may be nonblocking. Returns false, with EAGAIN, for any other. */
static bool await_input(int fd)
{
    return fcntl(fd, F_GETFL) & O_NONBLOCK &&
           (poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, -1) > 0 || errno == EINTR);
}

/*
 * A stream may exhaust the memory before it reaches `max`, so that is an error and no abort. The
 * caller frees `data`, also after a failure.
 */
static int read_to_end(int fd, const char *path, size_t max, char **data, size_t *ret_len,
                       struct err *e)
{
    size_t len = 0, alloc = 0;
    for (;;) {
        char chunk[8192];
        ssize_t n = read(fd, chunk, sizeof chunk);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno == EAGAIN && await_input(fd))
            continue;
        if (n < 0)
            return err_sys(e, "cannot read %s", path);
        if (len + (size_t)n > max)
            return err_set(e, -EFBIG, "%s is larger than %zu bytes", path, max);
        if (len + (size_t)n >= alloc) {
            alloc = len + len / 2 + (size_t)n + 1;
            char *larger = realloc(*data, alloc);
            if (!larger)
                return err_set(e, -ENOMEM, "%s does not fit in memory; it has over %zu bytes", path,
                               len);
            *data = larger;
        }
        if (n == 0)
            break;
        memcpy(*data + len, chunk, (size_t)n);
        len += (size_t)n;
    }
    (*data)[len] = '\0';
    if (ret_len)
        *ret_len = len;
    return 0;
}

int file_read(int dirfd, const char *path, size_t max, char **ret_data, size_t *ret_len,
              struct err *e)
{
    auto_close int fd = fds_open(dirfd, path, O_RDONLY, 0);
    if (fd < 0)
        return err_sys(e, "cannot open %s", path);
    struct stat st; /* files in /sys report one page, whatever they hold */
    if (fstat(fd, &st) == 0 && st.st_size > getpagesize() && (uint64_t)st.st_size > max)
        return err_set(e, -EFBIG, "%s is larger than %zu bytes", path, max);
    auto_free char *data = NULL;
    /* A redirected file can be read again, by this program or by the one that it starts. */
    off_t start = lseek(fd, 0, SEEK_CUR);
    int r = read_to_end(fd, path, max, &data, ret_len, e);
    if (start >= 0)
        (void)lseek(fd, start, SEEK_SET); /* it worked before */
    if (r == 0)
        *ret_data = take_ptr(data);
    return r; /* NOLINT(clang-analyzer-unix.Malloc): auto_free frees it */
}

bool file_is_elf(const char *path)
{
    char mark[4] = "";
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && read(fd, mark, sizeof mark) == sizeof mark && memcmp(mark, "\177ELF", 4) == 0;
}

int file_mkdirs(const char *path, mode_t mode, struct err *e)
{
    auto_free char *p = text_dup(path);
    for (size_t len = strlen(p); len > 1 && p[len - 1] == '/'; len--)
        p[len - 1] = '\0'; /* else the last one would be made as a parent, with 0755 */
    for (char *slash = *p ? strchr(p + 1, '/') : NULL; slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(p, 0755) < 0 && errno != EEXIST)
            return err_sys(e, "cannot create the directory %s", p);
        *slash = '/';
    }
    if (mkdir(p, mode) < 0 && errno != EEXIST)
        return err_sys(e, "cannot create the directory %s", p);
    struct stat st;
    if (stat(p, &st) == 0 && !S_ISDIR(st.st_mode))
        return err_set(e, -ENOTDIR, "%s is there and is not a directory", p);
    return 0;
}

#define REMOVAL_DEPTH_MAX 16 /* directories that are open at once */

struct removal {
    int top;        /* the directory that is being removed */
    unsigned moved; /* directories that were too deep */
};

static int remove_entry(struct removal *t, int dirfd, const char *path, unsigned depth,
                        struct err *e);

static int move_to_top(struct removal *t, int dirfd, const char *path, struct err *e)
{
    for (;;) {
        auto_free char *name = text_fmt(".deep.%u", t->moved++);
        if (renameat(dirfd, path, t->top, name) == 0 || errno == ENOENT)
            return 0;
        if (errno != EEXIST && errno != ENOTEMPTY && errno != ENOTDIR) /* the name is taken */
            return err_sys(e, "cannot remove %s", path);
    }
}

/* Goes on after a failure, and returns the first. */
static int remove_entries(struct removal *t, DIR *d, unsigned depth, struct err *e)
{
    int first = 0;
    for (struct dirent *entry; (entry = readdir(d));) {
        if (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, ".."))
            continue;
        int r = remove_entry(t, dirfd(d), entry->d_name, depth + 1, first ? NULL : e);
        first = first ? first : r;
    }
    return first;
}

/* Takes the descriptor. */
static int empty_dir(struct removal *t, int fd, const char *path, unsigned depth, struct err *e)
{
    auto_dir DIR *d = fdopendir(fd);
    if (!d) {
        int r = err_sys(e, "cannot list %s", path);
        (void)close(fd); /* fdopendir did not take it */
        return r;
    }
    if (!depth)
        t->top = fd;
    for (;; rewinddir(d)) {
        unsigned moved = t->moved;
        int r = remove_entries(t, d, depth, e);
        if (r < 0)
            return err_wrap(e, r, "%s", path);
        if (depth || moved == t->moved)
            return 0;
    }
}

static int remove_entry(struct removal *t, int dirfd, const char *path, unsigned depth,
                        struct err *e)
{
    if (unlinkat(dirfd, path, 0) == 0 || errno == ENOENT)
        return 0;
    if (errno != EISDIR && errno != EPERM)
        return err_sys(e, "cannot remove %s", path);
    if (depth == REMOVAL_DEPTH_MAX)
        return move_to_top(t, dirfd, path, e);
    int fd = openat(dirfd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? 0 : err_sys(e, "cannot open %s", path);
    int r = empty_dir(t, fd, path, depth, e);
    if (r < 0)
        return r;
    if (unlinkat(dirfd, path, AT_REMOVEDIR) < 0 && errno != ENOENT)
        return err_sys(e, "cannot remove %s", path);
    return 0;
}

/* What lies too deep is moved up and removed from there, which bounds descriptors and stack. */
int file_remove_tree(int dirfd, const char *path, struct err *e)
{
    return remove_entry(&(struct removal){ .top = -1 }, dirfd, path, 0, e);
}

char *file_under(const char *root, const char *path)
{
    if (!root || !root[0] || text_same(root, "/"))
        return text_dup(path);
    size_t len = strlen(root);
    while (len > 0 && root[len - 1] == '/')
        len--;
    return text_fmt("%.*s%s%s", (int)len, root, path[0] == '/' ? "" : "/", path);
}

char *file_find_program(const char *path, const char *name)
{
    for (const char *p = path; *p; p += *p == ':') {
        struct stat st;
        size_t len = strcspn(p, ":");
        auto_free char *file = text_fmt("%.*s/%s", (int)len, p, name);
        if (p[0] == '/' && stat(file, &st) == 0 && S_ISREG(st.st_mode) && access(file, X_OK) == 0)
            return take_ptr(file);
        p += len;
    }
    return NULL;
}

bool file_exists_under(const char *root, const char *path)
{
    auto_free char *whole = file_under(root, path);
    return access(whole, F_OK) == 0;
}

const char *file_base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}
