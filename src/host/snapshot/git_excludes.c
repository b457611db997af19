#include "host/snapshot/git_excludes.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/hash.h"

#define EXCLUDES "excludes"
#define EXCLUDE_BYTES_MAX (256u << 20)

/* Returns the path that follows `prefix` in one of git's one-line files, or NULL. Caller frees. */
static char *read_pointer(const char *dir, const char *name, const char *prefix)
{
    auto_free char *file = text_fmt("%s/%s", dir, name);
    auto_free char *line = NULL;
    if (file_read(AT_FDCWD, file, PATH_MAX, &line, NULL, NULL) < 0 || !text_starts(line, prefix))
        return NULL;
    line[strcspn(line, "\r\n")] = '\0';
    const char *path = line + strlen(prefix);
    return path[0] == '/' ? text_dup(path) : text_fmt("%s/%s", dir, path);
}

/* In a submodule or a linked work tree, .git only names the repository. Caller frees. */
static char *info_directory(const char *top)
{
    auto_free char *git = read_pointer(top, ".git", "gitdir: ");
    if (!git)
        git = text_fmt("%s/.git", top);
    auto_free char *common = read_pointer(git, "commondir", "");
    return text_fmt("%s/info", common ? common : git);
}

/* Like git, this distrusts what another user has put above the project, such as /tmp/.git. */
static bool is_work_tree(const struct snapshot_use *u, const char *dir)
{
    auto_free char *git = text_fmt("%s/.git", dir);
    auto_free char *snapshot = text_dup(u->dir);
    auto_free char *project = text_fmt("%s/", dirname(dirname(snapshot)));
    struct stat st;
    return lstat(git, &st) == 0 && (st.st_uid == geteuid() || text_starts(git, project));
}

/* Returns the top of the innermost work tree that contains `path`, or NULL. Caller frees. */
static char *work_tree_of(const struct snapshot_use *u, const char *path)
{
    auto_free char *dir = text_dup(path);
    for (char *slash; (slash = strrchr(dir, '/'));) {
        *slash = '\0';
        if (is_work_tree(u, dir))
            return take_ptr(dir);
    }
    return NULL;
}

static char *comment_of(const struct snapshot_use *u)
{
    return text_fmt("# divvy: a temporary link into the snapshot %s\n", file_base_name(u->dir));
}

static void add_pattern(struct text *t, const char *name)
{
    for (; *name; name++) {
        if (strchr("\r\n", *name)) /* a pattern cannot contain these */
            text_add(t, "?");
        else
            text_addf(t, "%s%c", strchr("*?[\\ ", *name) ? "\\" : "", *name);
    }
    text_add(t, "\n");
}

/* Other snapshots change the same file, and replace it, so the lock is on its directory. */
static int lock_directory_of(const char *file)
{
    auto_free char *copy = text_dup(file);
    int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0)
        (void)flock(fd, LOCK_EX); /* not every file system has locks */
    return fd;
}

static bool remember(const struct snapshot_use *u, const char *file)
{
    auto_free char *name = text_fmt(EXCLUDES "/%" PRIx64, hash_add(HASH_INIT, file, strlen(file)));
    (void)mkdirat(u->fd, EXCLUDES, S_IRWXU); /* it usually exists */
    return symlinkat(file, u->fd, name) == 0 || errno == EEXIST;
}

static bool append(const struct snapshot_use *u, int fd, const char *name)
{
    AUTO(text) struct text lines = TEXT_INIT;
    auto_free char *comment = comment_of(u);
    off_t size = lseek(fd, 0, SEEK_END);
    char last = '\n';
    if (size > 0 && pread(fd, &last, 1, size - 1) < 0)
        return false;
    text_addf(&lines, "%s%s", last == '\n' ? "" : "\n", comment);
    add_pattern(&lines, name);
    if (file_write_all(fd, lines.buf, lines.len, NULL) == 0)
        return true;
    (void)!ftruncate(fd, size); /* half a pattern would hide another file */
    return false;
}

bool git_excludes_add(const struct snapshot_use *u, const char *path)
{
    auto_free char *top = work_tree_of(u, path);
    if (!top)
        return true;
    auto_free char *info = info_directory(top);
    auto_free char *file = text_fmt("%s/exclude", info);
    (void)mkdir(info, ACCESSPERMS); /* it usually exists */
    auto_close int lock = lock_directory_of(file);
    auto_close int fd = open(file, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, DEFFILEMODE);
    if (fd < 0)
        return access(dirname(info), W_OK) < 0; /* the user cannot commit there either */
    return remember(u, file) && append(u, fd, path + strlen(top));
}

/* Returns true if the file has no patterns of the snapshot any more. */
typedef bool exclude_file_fn(const struct snapshot_use *u, const char *file);

static void for_each_file(const struct snapshot_use *u, exclude_file_fn *visit)
{
    auto_free char *path = text_fmt("%s/" EXCLUDES, u->dir);
    DIR *dir = opendir(path);
    if (!dir)
        return;
    for (const struct dirent *entry; (entry = readdir(dir));) {
        auto_free char *file = mem_new(PATH_MAX + 1);
        if (readlinkat(dirfd(dir), entry->d_name, file, PATH_MAX) > 0 && visit(u, file))
            (void)unlinkat(dirfd(dir), entry->d_name, 0); /* or else the next time */
    }
    (void)closedir(dir); /* it was only read */
}

static bool flush_file(const struct snapshot_use *u, const char *file)
{
    (void)u;
    auto_close int fd = open(file, O_RDONLY | O_CLOEXEC);
    if (fd >= 0)
        (void)fsync(fd); /* the first job after a crash adds the patterns again */
    return false;
}

void git_excludes_flush(const struct snapshot_use *u)
{
    for_each_file(u, flush_file);
}

static const char *next_line(const char *line, const char *end)
{
    const char *newline = memchr(line, '\n', (size_t)(end - line));
    return newline ? newline + 1 : end;
}

static bool clear_file(const struct snapshot_use *u, const char *file)
{
    AUTO(text) struct text kept = TEXT_INIT;
    auto_free char *comment = comment_of(u);
    auto_free char *data = NULL;
    size_t len = 0;
    auto_close int lock = lock_directory_of(file);
    int r = file_read(AT_FDCWD, file, EXCLUDE_BYTES_MAX, &data, &len, NULL);
    if (r < 0)
        return r == -ENOENT;
    for (const char *line = data, *end = data + len, *next; line < end; line = next) {
        next = next_line(line, end);
        if (!text_starts(line, comment))
            text_addn(&kept, line, (size_t)(next - line));
        else if (*next == '/') /* unless the user has deleted the pattern */
            next = next_line(next, end);
    }
    return file_rewrite(file, kept.buf, kept.len, DEFFILEMODE, NULL) == 0;
}

void git_excludes_clear(const struct snapshot_use *u)
{
    for_each_file(u, clear_file);
}
