#include "host/jobdir/pytorch_hook.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/location/installation.h"
#include "base/paths.h"
#include "base/text.h"

#define SWITCH "DIVVY_PYTORCH_HOOK"
#define SEARCH_PATH "PYTHONPATH"
#define SUFFIX ".python"
#define SOURCE_MAX_BYTES (1u << 20)

static char *directory_of(const char *parent, uint64_t job_id, uint32_t attempt)
{
    return text_fmt("%s/%" PRIu64 ".%" PRIu32 SUFFIX, parent, job_id, attempt);
}

void pytorch_hook_remove(const char *parent, uint64_t job_id, uint32_t attempt)
{
    auto_free char *path = directory_of(parent, job_id, attempt);
    (void)file_remove_tree(AT_FDCWD, path, NULL); /* a leftover is small, and nothing reads it */
}

/* ---- the search path ---- */

/* Also true for the directory of a job in another queue. */
static bool is_hook_directory(const char *entry)
{
    const char *name = strstr(entry, PATH_ATTACH_DIR "/");
    if (!name)
        return false;
    name += strlen(PATH_ATTACH_DIR "/");
    return text_same(strrchr(name, '.'), SUFFIX);
}

/* An empty entry stands for the working directory, so it is kept. */
void pytorch_hook_drop_inherited(char ***env)
{
    AUTO(text) struct text kept = TEXT_INIT;
    auto_free char *path = text_dup(environment_find(*env, SEARCH_PATH));
    bool found = false;
    for (char *rest = path, *entry; (entry = strsep(&rest, ":"));) {
        if (is_hook_directory(entry))
            found = true;
        else
            text_addf(&kept, ":%s", entry);
    }
    if (!found)
        return;
    environment_remove_prefix(*env, SEARCH_PATH "=");
    if (kept.len)
        environment_add(env, SEARCH_PATH, kept.len > 1 ? kept.buf + 1 : ".");
}

static const char *own_search_path(const struct jobdir_spec *s)
{
    const char *path = environment_find(s->job.env, SEARCH_PATH);
    return path ? path : "";
}

/* ---- the directory ---- */

static bool is_off(const char *value)
{
    return text_same(value, "off") || text_same(value, "0");
}

static bool is_allowed(const struct jobdir_spec *s)
{
    if (is_off(getenv(SWITCH)) || is_off(environment_find(s->job.env, SWITCH)))
        return false;
    /* In a container, the variable would replace the image's own. */
    return !s->job.replica && !s->job.container.image;
}

/* Under the shim, as on a slice, an allocation fails at the limit, and PyTorch frees its cache. */
static bool needs_trimming(const struct jobdir_spec *s)
{
    const struct allocation *part = s->place.count ? &s->place.items[0].part : NULL;
    return part && part->kind == ALLOCATION_SHARE && !part->shim;
}

static int add_file(int dir, const char *name, const char *text, uid_t owner, struct err *e)
{
    auto_close int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || fchmod(fd, 0644) < 0 || fchown(fd, owner, (gid_t)-1) < 0)
        return err_sys(e, "cannot create %s", name);
    return file_write_all(fd, text, strlen(text), e);
}

static int create_directory(const char *path, const struct jobdir_spec *s, struct err *e)
{
    auto_free char *installed = installation_path(INSTALLED_LIBEXEC, "pytorch_hook.py");
    auto_free char *source = NULL;
    if (strchr(path, ':'))
        return err_set(e, -EINVAL, "%.150s has a colon in its name", path);
    int r = file_read(AT_FDCWD, installed, SOURCE_MAX_BYTES, &source, NULL, e);
    if (r == 0)
        r = file_remove_tree(AT_FDCWD, path, e); /* of a launch that was interrupted */
    if (r == 0)
        r = file_mkdirs(path, 0755, e);
    if (r < 0)
        return r;
    auto_close int dir = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (dir < 0 || fchmod(dir, 0755) < 0) /* whatever the umask is */
        return err_sys(e, "cannot open %.150s", path);
    r = add_file(dir, "sitecustomize.py", source, geteuid(), e);
    if (r == 0 && needs_trimming(s))
        r = add_file(dir, "trim", "", s->uid, e);
    if (r == 0 && s->job.request.auto_mem)
        r = add_file(dir, "peaks", "", s->uid, e);
    if (r == 0 && !own_search_path(s)[0])
        r = add_file(dir, "path-was-empty", "", geteuid(), e);
    return r;
}

int pytorch_hook_add(const char *parent, const char *jobs, struct jobdir_spec *s, struct err *e)
{
    if (!is_allowed(s) || !(needs_trimming(s) || s->job.request.auto_mem))
        return 0;
    auto_free char *path = directory_of(parent, s->job_id, s->attempt);
    auto_free char *jobdir = jobdir_path(jobs, s->job_id, s->attempt);
    bool may_be_in_use = access(jobdir, F_OK) == 0; /* a launch is repeated after a restart */
    int r = may_be_in_use ? 0 : create_directory(path, s, e);
    if (r < 0)
        return r;
    const char *own = own_search_path(s);
    auto_free char *joined = text_fmt("%s%s%s", path, own[0] ? ":" : "", own);
    environment_remove_prefix(s->job.env, SEARCH_PATH "=");
    environment_add(&s->job.env, SEARCH_PATH, joined);
    return 0;
}

/* ---- the report ---- */

/* The job may hold a lease on the file, so nothing here may block. */
size_t pytorch_hook_read_peaks(const char *parent, uint64_t job_id, uint32_t attempt, char *buffer,
                               size_t size)
{
    auto_free char *directory = directory_of(parent, job_id, attempt);
    auto_free char *path = file_under(directory, "/peaks");
    auto_close int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    ssize_t len = fd < 0 ? 0 : pread(fd, buffer, size, 0);
    return len > 0 ? (size_t)len : 0;
}
