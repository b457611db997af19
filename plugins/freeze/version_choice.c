#include "freeze/version_choice.h"

#include <stdatomic.h>

#include "base/cleanup.h"
#include "freeze/direct_calls.h"
#include "freeze/other_copies.h"
#include "freeze/unfreeze.h"

#define SECOND_NS UINT64_C(1000000000)
#define PIECE_BYTES 2048

enum state { UNCHANGED, EDITED, OTHER_TYPE, MISSING };

static enum state state_of(const char *path, const struct freeze_entry *entry)
{
    struct stat st;
    if (direct_lstat(path, &st) < 0)
        return MISSING;
    if (entry->kind == FREEZE_DIRECTORY)
        return UNCHANGED;
    uint64_t mtime_ns = (uint64_t)st.st_mtim.tv_sec * SECOND_NS + (uint64_t)st.st_mtim.tv_nsec;
    if (st.st_size == entry->size && (int64_t)mtime_ns == entry->mtime_ns)
        return UNCHANGED;
    return S_ISREG(st.st_mode) ? EDITED : OTHER_TYPE;
}

static bool differs_from_copy(const struct project_path *p)
{
    char copy[PATH_MAX], current[PIECE_BYTES], submitted[PIECE_BYTES];
    auto_close int project = direct_open(p->absolute, O_RDONLY);
    auto_close int snapshot = project_path_copy(p, copy) ? direct_open(copy, O_RDONLY) : -1;
    ssize_t n;
    while ((n = read(project, current, sizeof current)) > 0)
        if (read(snapshot, submitted, (size_t)n) != n || memcmp(current, submitted, (size_t)n) != 0)
            return true;
    return n < 0;
}

/* After cp -p, or on a file system that counts whole seconds, an edit can keep the size and time. */
static enum state state_by_contents(const struct project_path *p)
{
    enum state state = state_of(p->absolute, p->entry);
    if (state != UNCHANGED || !freeze_is_copied_file(p->entry))
        return state;
    if (is_unfrozen(p->entry)) /* closing a descriptor would release a writer's fcntl lock */
        return state;
    return differs_from_copy(p) ? EDITED : UNCHANGED;
}

static bool prepare_write(const struct project_path *p, unsigned use);

/* Renaming a directory renames all its files. */
static bool prepare_writes_below(const struct project_path *p)
{
    auto_dir DIR *copies = project_path_list_copies(p);
    struct project_path below;
    for (const struct dirent *entry; copies && (entry = readdir(copies));)
        if (project_path_below(p, entry->d_name, &below) && !prepare_write(&below, USE_MOVE_AWAY))
            return false;
    return true;
}

/* `mv file directory` first tries to rename the file over the directory, which changes nothing. */
static bool prepare_directory_write(const struct project_path *p, enum state state, unsigned use)
{
    bool is_renamed = use == USE_MOVE_AWAY || (use == USE_REPLACE && state == MISSING);
    if (is_renamed)
        return prepare_writes_below(p) && unfreeze(p, false);
    return use != USE_REMOVE || unfreeze(p, false);
}

static bool prepare_write(const struct project_path *p, unsigned use)
{
    if (!p->entry) {
        other_copies_unfreeze(p);
        return true;
    }
    enum state state = state_by_contents(p);
    if (p->entry->kind == FREEZE_DIRECTORY)
        return prepare_directory_write(p, state, use);
    bool allowed = p->entry->kind == FREEZE_WATCHED || unfreeze(p, state == EDITED);
    int error = errno;
    frozen_report(p->entry, allowed ? FREEZE_WROTE : FREEZE_REFUSED_WRITE);
    if (allowed)
        other_copies_unfreeze(p);
    errno = error;
    return allowed;
}

/* A shell reads this script while it runs, so an edit must not reach its descriptor. */
static bool is_first_script(const struct freeze_entry *entry)
{
    static atomic_flag seen = ATOMIC_FLAG_INIT;
    return entry->kind == FREEZE_SCRIPT && !atomic_flag_test_and_set(&seen);
}

static bool needs_copy(const struct freeze_entry *entry, enum state state, unsigned use)
{
    if (!frozen.reads_copies || entry->kind == FREEZE_WATCHED)
        return false;
    /* If a removed checkpoint seemed to exist, a job that keeps the last two would delete a real one. */
    if (entry->kind == FREEZE_DIRECTORY && !entry->is_package)
        return false;
    if (entry->kind == FREEZE_SETTINGS && use & USE_LISTING)
        return false;
    if (!(use & USE_READ))
        return use & USE_STATUS ? state != UNCHANGED : state == MISSING;
    /* Through a descriptor of the snapshot's directory, a program could write to the snapshot. */
    if (entry->kind == FREEZE_DIRECTORY)
        return false;
    return is_first_script(entry) || state != UNCHANGED;
}

/* A damaged copy is not used. The supervisor reports the damage when the job ends. */
static bool find_copy(const struct project_path *p, char copy[PATH_MAX])
{
    if (is_unfrozen(p->entry) || !project_path_copy(p, copy))
        return false;
    return state_of(copy, p->entry) == UNCHANGED;
}

/*
 * Python asks for the status of a module, and then reads its .pyc file, perhaps instead of the source.
 * Another thread can overwrite this entry, and the module then counts as unread.
 */
static _Atomic(const struct freeze_entry *) last_status;

/* `path` may be __pycache__/model.cpython-312.pyc, and the last status that of the copy of model.py. */
static void report_cached_module(const char *path)
{
    const struct freeze_entry *entry = atomic_exchange(&last_status, NULL);
    if (!entry || !path)
        return;
    const char *name = freeze_last_component(path), *suffix = strrchr(name, '.');
    uint64_t stem = hash_add(HASH_INIT, name, strcspn(name, "."));
    if (suffix && strcmp(suffix, ".pyc") == 0 &&
        hash_add(stem, ".py", strlen(".py")) == entry->name_hash)
        frozen_report(entry, FREEZE_READ_SUBMITTED);
}

static void report_use_of_changed(const struct freeze_entry *entry, unsigned use, bool got_copy)
{
    if (got_copy && use & USE_STATUS)
        atomic_store(&last_status, entry);
    if (!(use & USE_READ))
        return;
    if (got_copy)
        frozen_report(entry, FREEZE_READ_SUBMITTED);
    else if (!frozen_was_reported(entry, FREEZE_WROTE))
        frozen_report(entry, FREEZE_READ_CURRENT);
}

/* Not inlined, so that calls for other files need little stack. */
__attribute__((noinline)) static bool choose(int at, const char **path, unsigned use,
                                             char copy[PATH_MAX])
{
    struct project_path p;
    bool follow = !(use & USE_NOFOLLOW);
    if (use & USE_WRITE)
        return !project_path_find_any(at, *path, follow, &p) || prepare_write(&p, use);
    if (!project_path_find(at, *path, follow, &p))
        return true;
    enum state state = use & USE_READ ? state_by_contents(&p) : state_of(p.absolute, p.entry);
    bool gets_copy = needs_copy(p.entry, state, use) && find_copy(&p, copy);
    if (gets_copy)
        *path = copy;
    if (state != UNCHANGED)
        report_use_of_changed(p.entry, use, gets_copy);
    return true;
}

static bool is_link(int at, const char *path)
{
    char first;
    return readlinkat(at, path, &first, 1) > 0;
}

/* Resolving a path takes a system call for each component, so most files are ruled out first. */
static bool may_have_entry(int at, const char *path, unsigned use)
{
    if (!path || !path[0])
        return false;
    if (!frozen.reads_copies && use & (USE_NAME | USE_STATUS))
        return false;
    if (frozen_has_name(freeze_last_component(path)))
        return true;
    if (use & USE_WRITE && freeze_may_be_setting(path)) /* another snapshot may have it */
        return true;
    return !(use & USE_NOFOLLOW) && is_link(at, path);
}

bool version_choose(int at, const char **path, unsigned use, char copy[PATH_MAX])
{
    int saved = errno;
    if (!frozen.entries)
        return true;
    if (use & (USE_READ | USE_STATUS))
        report_cached_module(*path);
    if (may_have_entry(at, *path, use) && !choose(at, path, use, copy))
        return false;
    errno = saved;
    return true;
}

bool version_is_only_copy(int at, const char *path, unsigned use)
{
    char copy[PATH_MAX];
    return version_choose(at, &path, use | USE_NAME | USE_NOFOLLOW, copy) && path == copy;
}
