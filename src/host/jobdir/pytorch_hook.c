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
#define EMPTY_MARK "/."
#define SUFFIX ".python"
#define PEAKS_NAME "peaks-%zu"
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

char *pytorch_hook_search_path(const char *directory, const char *own)
{
    return own[0] ? text_fmt("%s:%s", directory, own) : text_fmt(EMPTY_MARK "%s", directory);
}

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
    bool found = false, has_several = path && strchr(path, ':');
    for (char *rest = path, *entry; (entry = strsep(&rest, ":"));) {
        bool is_hook = is_hook_directory(entry);
        found = found || is_hook;
        if (!is_hook)
            text_addf(&kept, ":%s", entry);
        else if (has_several && text_starts(entry, EMPTY_MARK "/"))
            text_add(&kept, ":");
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
    return !s->job.replica;
}

/* Under the shim, as on a slice, an allocation fails at the limit, and PyTorch frees its cache. */
static bool needs_trimming(const struct jobdir_spec *s)
{
    if (!s->place.count)
        return false;
    const struct allocation *part = &s->place.items[0].part;
    return part->kind == ALLOCATION_SHARE && !part->shim;
}

static int add_file(int dir, const char *name, const char *text, struct err *e)
{
    auto_close int fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || fchmod(fd, 0644) < 0)
        return err_sys(e, "cannot create %s", name);
    return file_write_all(fd, text, strlen(text), e);
}

static int add_fifo(int dir, const char *name, mode_t mode, uid_t owner, struct err *e)
{
    static const struct timespec unclaimed[2];
    if (mkfifoat(dir, name, mode) < 0 || utimensat(dir, name, unclaimed, 0) < 0 ||
        fchownat(dir, name, owner, (gid_t)-1, 0) < 0)
        return err_sys(e, "cannot create %s", name);
    return 0;
}

static int add_peaks(int dir, uid_t owner, struct err *e)
{
    int r = 0;
    for (size_t i = 0; r == 0 && i < PYTORCH_PEAKS_MAX; i++) {
        auto_free char *name = text_fmt(PEAKS_NAME, i);
        r = add_fifo(dir, name, S_IRUSR, owner, e);
    }
    return r;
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
    r = add_file(dir, "sitecustomize.py", source, e);
    if (r == 0 && needs_trimming(s))
        r = add_fifo(dir, PYTORCH_HOOK_TRIM, S_IRUSR | S_IWUSR, s->uid, e);
    if (r == 0 && s->job.request.auto_mem)
        r = add_peaks(dir, s->uid, e);
    return r;
}

static bool is_needed(const struct jobdir_spec *s)
{
    return needs_trimming(s) || s->job.request.auto_mem;
}

int pytorch_hook_add(const char *parent, const char *jobs, struct jobdir_spec *s, struct err *e)
{
    if (!is_allowed(s) || !is_needed(s))
        return 0;
    auto_free char *path = directory_of(parent, s->job_id, s->attempt);
    auto_free char *jobdir = jobdir_path(jobs, s->job_id, s->attempt);
    bool may_be_in_use = access(jobdir, F_OK) == 0; /* a launch is repeated after a restart */
    int r = may_be_in_use ? 0 : create_directory(path, s, e);
    if (r < 0)
        return r;
    auto_free char *joined = pytorch_hook_search_path(path, own_search_path(s));
    environment_remove_prefix(s->job.env, SEARCH_PATH "=");
    environment_add(&s->job.env, SEARCH_PATH, joined);
    return 0;
}

/* The path is derived, because the environment is the user's, and Docker mounts as root. */
char *pytorch_hook_directory(const struct jobdir_spec *s)
{
    auto_free char *parent = file_under(s->root ? s->root : "/", PATH_ATTACH_DIR);
    auto_free char *path = directory_of(parent, s->job_id, s->attempt);
    bool is_used = strstr(own_search_path(s), path) && access(path, F_OK) == 0;
    return is_used ? take_ptr(path) : NULL;
}

bool pytorch_hook_fills_empty_path(const struct jobdir_spec *s)
{
    const char *path = own_search_path(s);
    return text_starts(path, EMPTY_MARK "/") && is_hook_directory(path);
}

/* ---- the report ---- */

size_t pytorch_hook_read_peaks(const char *parent, uint64_t job_id, uint32_t attempt,
                               struct pytorch_peak ret[PYTORCH_PEAKS_MAX])
{
    auto_free char *directory = directory_of(parent, job_id, attempt);
    size_t count = 0;
    for (size_t i = 0; i < PYTORCH_PEAKS_MAX; i++) {
        auto_free char *path = text_fmt("%s/" PEAKS_NAME, directory, i);
        struct stat st;
        if (lstat(path, &st) == 0 && st.st_mtime)
            ret[count++] = (struct pytorch_peak){ (uint64_t)st.st_atime, (uint64_t)st.st_mtime };
    }
    return count;
}
