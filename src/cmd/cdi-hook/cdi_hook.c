/*
 * divvy-cdi-hook LIBRARY... - OCI createContainer hook that adds the driver's libraries to the
 * container's linker cache. The runtime passes the container's state on standard input.
 *
 * --print: runs inside the container instead, and writes the new cache to standard output.
 * --compat=DRIVER: prefers the image's CUDA compatibility libraries if their branch is newer.
 * With this option, LIBRARY is optional.
 *
 * It runs as root on an untrusted image, before any process of the container. So it executes
 * nothing, follows no link out of the image and writes to no volume. A failure is only a warning:
 * the libraries are also mounted where the linker finds them without a cache.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/strv.h"
#include "host/grant/cdi.h"
#include "host/grant/ldcache_update.h"
#include "base/parse/json_fields.h"

#define CACHE "ld.so.cache"
#define COMPAT "/usr/local/cuda/compat"
#define COMPAT_FILES_MAX 256

/* Returns a descriptor of the container's root directory. */
static int open_root(struct err *e)
{
    auto_json json_t *state = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL);
    const char *bundle = json_string_value(json_object_get(state, "bundle"));
    if (!bundle)
        return err_set(e, -EINVAL, "standard input is not the state of an OCI container");
    auto_free char *file = text_fmt("%s/config.json", bundle);
    /* Resource limits can exceed a signed 64-bit integer. */
    auto_json json_t *config = json_load_file(file, JSON_DECODE_INT_AS_REAL, NULL);
    const char *path = json_string_value(json_object_get(json_object_get(config, "root"), "path"));
    if (!path)
        return err_set(e, -EINVAL, "cannot read root.path from %s", file);
    auto_free char *root = path[0] == '/' ? text_dup(path) : text_fmt("%s/%s", bundle, path);
    int fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? err_sys(e, "cannot open %s", root) : fd;
}

/* Device numbers miss a bind mount within one file system, but a rename never crosses mounts. */
static bool is_same_mount(int a, int b)
{
    return renameat(a, ".", b, ".") < 0 && errno != EXDEV; /* "." is never renamed */
}

/* Lists the image's compatibility libraries, or returns NULL if the driver is as new. */
static char **newer_libraries(int root, long driver_branch)
{
    bool newer = false;
    char **found = NULL;
    auto_dir DIR *d = fdopendir(cdi_open_in_root(root, COMPAT, O_RDONLY | O_DIRECTORY));
    for (struct dirent *entry; d && strv_count(found) < COMPAT_FILES_MAX && (entry = readdir(d));) {
        if (text_starts(entry->d_name, "lib") && strstr(entry->d_name, ".so"))
            strv_add_take(&found, file_under(COMPAT, entry->d_name));
        if (text_starts(entry->d_name, "libcuda.so."))
            newer |= strtol(entry->d_name + strlen("libcuda.so."), NULL, 10) > driver_branch;
    }
    if (!newer)
        strv_free(take_ptr(found));
    return found;
}

static bool has_newer_libraries(int root, long driver_branch)
{
    char **found = newer_libraries(root, driver_branch);
    bool has = found != NULL;
    strv_free(found);
    return has;
}

static int update_cache(char *const *driver, bool print, long branch, struct err *e)
{
    AUTO(text) struct text cache = TEXT_INIT;
    auto_free char *old = NULL;
    size_t len = 0;
    struct stat st;
    auto_close int root = print ? open("/", O_RDONLY | O_CLOEXEC) : open_root(e);
    if (root < 0)
        return root;
    if (!*driver && !has_newer_libraries(root, branch))
        return 0;
    auto_close int etc = openat(root, "etc", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (etc < 0)
        return err_sys(e, "cannot open the container's /etc");
    if (!is_same_mount(root, etc))
        return err_set(e, -EXDEV, "the container's /etc is a volume");
    bool exists = fstatat(etc, CACHE, &st, AT_SYMLINK_NOFOLLOW) == 0;
    if (exists && !S_ISREG(st.st_mode))
        return err_set(e, -EINVAL, "/etc/" CACHE " is not a regular file");
    int r = exists ? file_read(etc, CACHE, LDCACHE_MAX_BYTES, &old, &len, e) : 0;
    char **libraries = branch ? newer_libraries(root, branch) : NULL;
    for (; *driver; driver++) /* the linker takes the first of a name */
        strv_add(&libraries, *driver);
    if (r == 0)
        r = ldcache_add(old, len, libraries, &cache, e);
    strv_free(libraries);
    if (r == 0 && print)
        return file_write_all(STDOUT_FILENO, cache.buf, cache.len, e);
    return r < 0 ? r : file_replace(etc, CACHE, cache.buf, cache.len, 0644, e);
}

int main(int argc, char **argv)
{
    struct err e = ERR_INIT;
    bool print = argc > 1 && text_same(argv[1], "--print");
    bool compat = argc > 1 + print && text_starts(argv[1 + print], "--compat=");
    long branch = compat ? strtol(argv[1 + print] + strlen("--compat="), NULL, 10) : 0;
    int first = 1 + print + compat;
    bool is_valid = argc > first ? argv[first][0] == '/' : compat && !print;
    if (!is_valid) {
        fputs("usage: divvy-cdi-hook LIBRARY... (container runtimes call it; see divvy cdi)\n",
              stderr);
        return 2;
    }
    (void)umask(022); /* containers of any user read the cache */
    int r = update_cache(argv + first, print, branch, &e);
    if (r < 0)
        fprintf(stderr, "divvy-cdi-hook: the linker cache was not updated: %s\n", e.text);
    return print && r < 0;
}
