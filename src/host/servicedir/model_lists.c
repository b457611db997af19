#include "host/servicedir/model_lists.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/text.h"
#include "host/servicedir/endpoint_files.h"

#define LIST_BYTES_MAX 262144 /* the endpoint reads no larger one */
#define TEMPORARY ".list.new"

static const char *const names[] = { "models", "public-models" };

char *model_lists_path(const char *state_dir, const char *service, uid_t uid)
{
    return text_fmt("%s/models/%s.%u", state_dir, service, uid);
}

static int open_dir(int at, const char *path)
{
    return openat(at, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* NULL for anything but a small file of `owner`: a hard link could lead to another user's. */
static char *read_list(int dir, const char *name, uid_t owner)
{
    auto_close int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct stat st;
    if (fd < 0 || fstat(fd, &st) < 0)
        return NULL;
    if (!S_ISREG(st.st_mode) || st.st_uid != owner || st.st_size > LIST_BYTES_MAX)
        return NULL;
    auto_free char *list = mem_new((size_t)st.st_size + 1);
    return read(fd, list, (size_t)st.st_size) == st.st_size ? take_ptr(list) : NULL;
}

static int write_list(int dir, const char *name, uid_t owner, const char *list, struct err *e)
{
    (void)unlinkat(dir, TEMPORARY, 0); /* left by a killed writer */
    auto_close int fd = openat(dir, TEMPORARY, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || fchown(fd, owner, (gid_t)-1) < 0)
        return err_sys(e, "cannot create a list of models");
    int r = file_write_all(fd, list, strlen(list), e);
    if (r < 0)
        return err_wrap(e, r, "a list of models");
    return renameat(dir, TEMPORARY, dir, name) < 0 ? err_sys(e, "cannot replace %s", name) : 0;
}

/* Returns 1 if the copy has changed. */
static int keep_list(const char *kept, const char *name, const char *list, struct err *e)
{
    int r = file_mkdirs(kept, 0700, e);
    if (r < 0)
        return r;
    auto_close int copies = open_dir(AT_FDCWD, kept);
    if (copies < 0)
        return err_sys(e, "cannot open %s", kept);
    auto_free char *old = read_list(copies, name, geteuid());
    if (text_same(list, old))
        return 0;
    r = write_list(copies, name, geteuid(), list, e);
    return r < 0 ? r : 1;
}

int model_lists_keep(int dir, uid_t uid, const char *kept, struct err *e)
{
    auto_close int own = open_dir(dir, ENDPOINT_DIR);
    int count = 0;
    for (size_t i = 0; own >= 0 && i < ARRAY_LEN(names); i++) {
        auto_free char *list = read_list(own, names[i], endpoint_uid(uid));
        int r = list ? keep_list(kept, names[i], list, e) : 0;
        if (r < 0)
            return r;
        count += r;
    }
    return count;
}

int model_lists_restore(int dir, uid_t uid, const char *kept, struct err *e)
{
    auto_close int copies = open_dir(AT_FDCWD, kept), own = open_dir(dir, ENDPOINT_DIR);
    for (size_t i = 0; copies >= 0 && own >= 0 && i < ARRAY_LEN(names); i++) {
        auto_free char *list = read_list(copies, names[i], geteuid());
        if (!list || fstatat(own, names[i], &(struct stat){ 0 }, AT_SYMLINK_NOFOLLOW) == 0)
            continue;
        int r = write_list(own, names[i], endpoint_uid(uid), list, e);
        if (r < 0)
            return r;
    }
    return 0;
}
