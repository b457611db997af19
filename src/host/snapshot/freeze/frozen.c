#include "host/snapshot/freeze/frozen.h"

#include <fcntl.h>
#include <libgen.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/text.h"
#include "host/snapshot/file_kind.h"
#include "host/snapshot/freeze/table.h"

#define CHECKSUM "checksum"
#define CHECKSUM_BYTES_MAX 4096
#define COMMIT "commit"
#define MODIFIED "modified"
#define COMMIT_BYTES_MAX 256

char *frozen_project_of(const char *dir)
{
    auto_free char *copy = text_dup(dir);
    return text_dup(dirname(dirname(copy)));
}

static char *real_path(const char *path)
{
    char *real = realpath(path, NULL);
    if (real)
        return real;
    auto_free char *copy = text_dup(path);
    auto_free char *parent = realpath(dirname(copy), NULL);
    return parent ? text_fmt("%s/%s", parent, file_base_name(path)) : text_dup(path);
}

char *frozen_relative_path(const char *dir, const char *path)
{
    auto_free char *project = frozen_project_of(dir);
    auto_free char *real = real_path(path);
    if (text_same(real, project))
        return text_dup("");
    size_t len = strlen(project);
    return text_starts(real, project) && real[len] == '/' ? text_dup(real + len + 1) : NULL;
}

char *frozen_copy_of(const char *dir, const char *path)
{
    auto_free char *relative = dir ? frozen_relative_path(dir, path) : NULL;
    if (!relative)
        return NULL;
    auto_free char *copy = text_fmt("%s/tree/%s", dir, relative);
    auto_free char *mark = text_fmt(FREEZE_MARK_FORMAT, dir, freeze_hash(relative));
    return access(copy, F_OK) == 0 && access(mark, F_OK) < 0 ? take_ptr(copy) : NULL;
}

/* ---- verification ---- */

static int hash_copy(const char *dir, const struct manifest_entry *entry, uint64_t *hash,
                     struct err *e)
{
    auto_free char *path = text_fmt("%s/tree/%s", dir, entry->path);
    auto_free char *data = NULL;
    struct stat st;
    size_t len = 0;
    bool exists = lstat(path, &st) == 0;
    if (!exists && errno != ENOENT)
        return err_sys(e, "cannot read the copy of %.80s", entry->path);
    if (!exists || !manifest_matches(entry, &st))
        return err_set(e, -EBADMSG, "the copy of %.80s was %s", entry->path,
                       exists ? "changed" : "removed");
    if (entry->size == MANIFEST_DIRECTORY)
        return 0;
    int r = file_read(AT_FDCWD, path, (size_t)entry->size, &data, &len, e);
    if (r == 0)
        *hash = hash_add(*hash, data, len);
    return r;
}

static int checksum_of(const char *dir, const struct manifest *copies, char **ret, struct err *e)
{
    uint64_t hash = HASH_INIT;
    for (size_t i = 0; i < copies->count; i++) {
        int r = hash_copy(dir, copies->entries[i], &hash, e);
        if (r < 0)
            return r;
    }
    *ret = text_fmt("%zu %016" PRIx64 "\n", copies->count, hash);
    return 0;
}

int frozen_write_checksum(const char *dir, const struct manifest *copies, struct err *e)
{
    auto_free char *path = text_fmt("%s/" CHECKSUM, dir);
    auto_free char *checksum = NULL;
    int r = checksum_of(dir, copies, &checksum, e);
    return checksum ? file_rewrite(path, checksum, strlen(checksum), 0600, e) : r;
}

int frozen_snapshot_verify(const struct frozen_snapshot *s, struct err *e)
{
    auto_free char *path = text_fmt("%s/" CHECKSUM, s->dir);
    auto_free char *recorded = NULL;
    auto_free char *actual = NULL;
    int r = checksum_of(s->dir, &s->copies, &actual, e);
    if (r == 0)
        r = file_read(AT_FDCWD, path, CHECKSUM_BYTES_MAX, &recorded, NULL, e);
    if (r == 0 && !text_same(recorded, actual))
        return err_set(e, -EBADMSG, "its copies do not match their checksum");
    return r;
}

int frozen_write_git_state(int dir, const struct git_state *state, struct err *e)
{
    const char *modified = state->changes == GIT_MODIFIED ? "yes" : "no";
    if (!state->commit[0])
        return 0;
    int r = file_replace(dir, COMMIT, state->commit, strlen(state->commit), 0600, e);
    if (r < 0 || state->changes == GIT_CHANGES_UNKNOWN)
        return r;
    return file_replace(dir, MODIFIED, modified, strlen(modified), 0600, e);
}

void frozen_read_git_state(const char *dir, struct git_state *ret)
{
    auto_free char *commit = NULL, *modified = NULL;
    auto_close int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    *ret = (struct git_state){ .changes = GIT_CHANGES_UNKNOWN };
    if (fd < 0 || file_read(fd, COMMIT, COMMIT_BYTES_MAX, &commit, NULL, NULL) < 0)
        return;
    text_fit(ret->commit, sizeof ret->commit, commit);
    if (file_read(fd, MODIFIED, COMMIT_BYTES_MAX, &modified, NULL, NULL) >= 0)
        ret->changes = text_same(modified, "no") ? GIT_UNMODIFIED : GIT_MODIFIED;
}

int frozen_snapshot_read(const char *dir, struct frozen_snapshot *ret, struct err *e)
{
    ret->dir = text_dup(dir);
    ret->project = frozen_project_of(dir);
    auto_close int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT)
        return err_set(e, -ENOENT, "there is no %s", dir);
    if (fd < 0)
        return err_sys(e, "cannot open %s", dir);
    (void)file_read(fd, COMMIT, COMMIT_BYTES_MAX, &ret->commit, NULL, NULL); /* optional */
    int r = manifest_read(fd, MANIFEST_NAME, &ret->copies, e);
    if (r == 0)
        r = manifest_read(fd, FROZEN_PACKAGE_LIST, &ret->packages, e);
    return r < 0 ? r : manifest_read(fd, FROZEN_WATCHED_LIST, &ret->watched, e);
}

bool frozen_snapshot_differs(const struct frozen_snapshot *s, const struct manifest_entry *entry)
{
    auto_free char *path = text_fmt("%s/%s", s->project, entry->path);
    struct stat st;
    if (entry->size == MANIFEST_DIRECTORY)
        return false;
    return lstat(path, &st) < 0 || !manifest_matches(entry, &st);
}

void frozen_snapshot_done(struct frozen_snapshot *s)
{
    free(take_ptr(s->dir));
    free(take_ptr(s->project));
    free(take_ptr(s->commit));
    manifest_done(&s->copies);
    manifest_done(&s->watched);
    manifest_done(&s->packages);
}

/* ---- a job's table ---- */

static void add_entry(const struct frozen_snapshot *s, struct text *table, const char *path,
                      enum freeze_kind kind, const struct manifest_entry *file)
{
    struct freeze_entry entry = freeze_key(path);
    entry.kind = (uint8_t)kind;
    entry.is_package = manifest_find(&s->packages, path) != NULL;
    if (file) {
        entry.size = file->size;
        entry.mtime_ns = file->mtime_ns;
    }
    text_addn(table, &entry, sizeof entry);
}

static enum freeze_kind kind_of_copy(const struct manifest_entry *file)
{
    if (file->size == MANIFEST_DIRECTORY)
        return FREEZE_DIRECTORY;
    return file_kind_of(file->path) == FILE_SCRIPT ? FREEZE_SCRIPT : FREEZE_SETTINGS;
}

static void build_table(const struct frozen_snapshot *s, struct text *table)
{
    /* The project itself, and the last components with which a path can name any directory. */
    static const char *const directories[] = { "", ".", ".." };
    for (size_t i = 0; i < ARRAY_LEN(directories); i++)
        add_entry(s, table, directories[i], FREEZE_DIRECTORY, NULL);
    for (size_t i = 0; i < s->copies.count; i++) {
        const struct manifest_entry *file = s->copies.entries[i];
        add_entry(s, table, file->path, kind_of_copy(file), file);
    }
    for (size_t i = 0; i < s->watched.count; i++) {
        const struct manifest_entry *file = s->watched.entries[i];
        if (file->size != MANIFEST_DIRECTORY)
            add_entry(s, table, file->path, FREEZE_WATCHED, file);
    }
    size_t size = sizeof(struct freeze_entry);
    qsort(table->buf, table->len / size, size, freeze_compare);
}

int frozen_snapshot_write_table(const struct frozen_snapshot *s, const char *path, struct err *e)
{
    AUTO(text) struct text table = TEXT_INIT;
    build_table(s, &table);
    auto_close int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_sys(e, "cannot write to it");
    int r = file_write_all(fd, table.buf, table.len, e);
    if (r == 0 && close(take_fd(fd)) < 0) /* NFS reports a full quota here */
        r = err_sys(e, "cannot write to it");
    if (r < 0)
        (void)unlink(path); /* nothing reads a leftover */
    return r;
}
