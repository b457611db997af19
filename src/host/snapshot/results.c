#include "host/snapshot/results.h"

#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "host/snapshot/damage.h"
#include "host/snapshot/git_excludes.h"
#include "host/snapshot/moved_links.h"

#define CONFLICT_MARK ".snapshot-"
#define DEPTH_MAX 128
#define SHOWN_FILE_NAMES 3 /* in the snapshot, in the project and among the anchors */

/* One walk over the snapshot. */
struct pass {
    const struct snapshot_use *use;
    bool moves;       /* no job is running */
    bool first;       /* a job starts, and no other is running */
    bool interrupted; /* earlier jobs may have left their changes in the snapshot */
    bool ended;       /* a job has ended */
    bool damaged;     /* not every changed copy is a result */
    bool excluded;    /* links were hidden from git */
    int64_t since_ns; /* the jobs could see the project's files that are not newer */
    int depth;
    struct map in_place; /* the links that nobody has moved */
    bool incomplete;     /* a result is still in the snapshot */
    size_t misplaced;    /* results that are not where the job wrote them */
    struct text message; /* about the first of them */
    char *removed;       /* an entry of the project whose link or copy a job has removed */
    char *copied_link;   /* a result that is a copy of a link */
    struct text added;   /* the new links to entries of the project, each with a NUL */
    struct err hidden;   /* why the snapshot lacks an entry of the project */
};

#define PASS_INIT(u)                                                                               \
    {                                                                                              \
        .use = (u), .message = TEXT_INIT, .added = TEXT_INIT                                       \
    }

/* One name, in the snapshot and in the project. */
struct pair {
    char *name; /* below tree/, as in the manifest; "" for tree/ */
    char *inner, *outer;
};

static struct pair pair_below(const struct pair *dir, const char *name)
{
    return (struct pair){ .name = text_fmt("%s%s%s", dir->name, dir->name[0] ? "/" : "", name),
                          .inner = text_fmt("%s/%s", dir->inner, name),
                          .outer = text_fmt("%s/%s", dir->outer, name) };
}

static void pair_done(struct pair *p)
{
    free(p->name);
    free(p->inner);
    free(p->outer);
}

/* Python's cache belongs to the sources beside it. */
static int is_shared(const struct dirent *entry)
{
    static const char *const unshared[] = { ".", "..", "__pycache__", SNAPSHOT_DIRECTORY, NULL };
    for (size_t i = 0; unshared[i]; i++)
        if (text_same(entry->d_name, unshared[i]))
            return 0;
    return 1;
}

struct listing {
    struct dirent **entries;
    int count; /* or a negative errno */
    struct map by_name;
};

static struct listing list(const char *dir)
{
    struct listing l = { .entries = NULL };
    auto_free char *path = text_fmt("%s/", dir);
    l.count = scandir(path, &l.entries, is_shared, NULL);
    if (l.count < 0)
        l.count = -errno;
    for (int i = 0; i < l.count; i++)
        map_put_name(&l.by_name, l.entries[i]->d_name, l.entries[i]);
    return l;
}

static void listing_done(struct listing *l)
{
    for (int i = 0; i < l->count; i++)
        free(l->entries[i]);
    free(l->entries);
    map_done(&l->by_name);
}

/* True if `path` is a link to `target`, or to the name that it got in a conflict. */
static bool links_to(const char *path, const char *target)
{
    auto_free char *found = mem_new(PATH_MAX + 1);
    if (readlink(path, found, PATH_MAX) < 0 || !text_starts(found, target))
        return false;
    const char *rest = found + strlen(target);
    return !rest[0] || text_starts(rest, CONFLICT_MARK);
}

/* Returns the entry of the project for which a link was made, or NULL. Caller frees. */
static char *linked_entry(const char *path)
{
    auto_free char *found = mem_new(PATH_MAX + 1);
    if (readlink(path, found, PATH_MAX) < 0 || !text_starts(found, LINK_MARK "/"))
        return NULL;
    return text_dup(found + strlen(LINK_MARK));
}

/* It is no failure if somebody has just taken the name, or removed the directory. */
static void record_hidden(struct pass *s, int error, const char *action, const char *entry)
{
    bool overtaken = error == EEXIST || error == ENOENT || error == ENOTDIR;
    if (!overtaken && !s->hidden.code)
        (void)err_set(&s->hidden, -error, "cannot %s %.60s: %s", action, file_base_name(entry),
                      strerror(error));
}

static void link_to_project(struct pass *s, const char *entry, const char *path)
{
    auto_free char *target = text_fmt(LINK_MARK "%s", entry);
    if (symlink(target, path) < 0) {
        record_hidden(s, errno, "link", entry);
        return;
    }
    anchor_add(s->use, path);
    text_addn(&s->added, path, strlen(path) + 1);
}

static bool is_linked(const struct pair *p)
{
    auto_free char *target = text_fmt(LINK_MARK "%s", p->outer);
    return links_to(p->inner, target) || links_to(p->inner, p->outer);
}

/* True if an entry of the project has been there, unchanged, since the first job started. */
static bool was_visible(const struct pass *s, const char *entry)
{
    struct stat st;
    return lstat(entry, &st) == 0 && manifest_time_ns(st.st_ctim) < s->since_ns;
}

static bool is_missing(const char *path)
{
    struct stat st;
    return lstat(path, &st) < 0 && errno == ENOENT;
}

static bool is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

static bool hide_from_git(struct pass *s, const struct pair *p)
{
    s->excluded = true;
    return git_excludes_add(s->use, p->outer);
}

/* Does nothing if the name is taken. After a failure, the next pass tries again. */
static void link_to_result(struct pass *s, const struct pair *p)
{
    if (is_missing(p->outer) && hide_from_git(s, p) && symlink(p->inner, p->outer) == 0)
        anchor_add(s->use, p->outer);
}

/* True if the project's file is the hard link that show_new_version has made. */
static bool is_shown(const struct pass *s, const struct pair *p)
{
    return anchor_is_file(s->use, p->outer, p->outer);
}

/* True if that hard link was made to the version that the snapshot still has. */
static bool was_shown(const struct pass *s, const struct pair *p)
{
    return anchor_is_file(s->use, p->outer, p->inner);
}

/* Without `replace`, it has just been seen that the target is missing. NFS has no atomic form. */
static int move(const char *from, const char *to, bool replace)
{
    if (replace)
        return rename(from, to);
    int r = renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);
    return r < 0 && errno != EEXIST ? rename(from, to) : r;
}

/* Moves a result, and leaves a link, since the job may have recorded its absolute path. */
static bool deliver(struct pass *s, const struct pair *p, const char *target, bool replace)
{
    auto_free char *copy = text_dup(target);
    (void)file_mkdirs(dirname(copy), 0777, NULL); /* a checkout may have removed it */
    if (move(p->inner, target, replace) == 0) {
        link_to_project(s, target, p->inner);
        return true;
    }
    int error = errno;
    s->incomplete = true;
    link_to_result(s, p);
    if (!s->misplaced++)
        text_addf(&s->message, "%s cannot be moved to the project (%s), and stays in the snapshot",
                  p->inner, strerror(error));
    return false;
}

static void deliver_beside(struct pass *s, const struct pair *p)
{
    const char *id = file_base_name(s->use->dir);
    auto_free char *target = text_fmt("%s" CONFLICT_MARK "%s", p->outer, id);
    struct stat st;
    for (unsigned number = 2; lstat(target, &st) == 0; number++) {
        free(target);
        target = text_fmt("%s" CONFLICT_MARK "%s.%u", p->outer, id, number);
    }
    if (deliver(s, p, target, false) && !s->misplaced++)
        text_addf(&s->message,
                  "%s was also changed outside the snapshot, so the job's version is %s", p->outer,
                  target);
}

/* True if the job has replaced the very version of the file that the project still has. */
static bool may_replace(const struct pass *s, const struct pair *p, const struct stat *inner)
{
    const struct manifest_entry *copy = manifest_find(&s->use->copies, p->name);
    struct stat outer;
    if (lstat(p->outer, &outer) < 0 || S_ISDIR(outer.st_mode) || S_ISDIR(inner->st_mode))
        return false;
    if (is_shown(s, p))
        return true;
    auto_free char *seen = anchor_entry(s->use, p->inner);
    if (seen && !text_same(seen, p->outer)) /* the job had its own version, from a conflict */
        return false;
    if (copy && !seen) /* with a link, an earlier job has already replaced the copied version */
        return manifest_matches(copy, &outer);
    /* The change time also shows a file that another snapshot has moved here since. */
    return manifest_time_ns(outer.st_ctim) <= s->since_ns;
}

/*
 * The job may believe that it has saved this file, with cp -r or with mv to another file system,
 * and have only a link. To limit the space, only the first version is kept.
 */
static void keep_replaced(const struct pass *s, const struct pair *p)
{
    auto_free char *kept = text_fmt("%s/replaced/%s", s->use->dir, p->name);
    auto_free char *copy = text_dup(kept);
    if (file_mkdirs(dirname(copy), S_IRWXU, NULL) == 0)
        (void)!link(p->outer, kept);
}

/* A job in another snapshot may be writing through the project's link, so the name must not vanish. */
static bool exchange_with_link(struct pass *s, const struct pair *p)
{
    if (renameat2(AT_FDCWD, p->inner, AT_FDCWD, p->outer, RENAME_EXCHANGE) < 0)
        return false;
    (void)unlink(p->inner); /* or else visit_entry does */
    link_to_project(s, p->outer, p->inner);
    return true;
}

static void move_result(struct pass *s, const struct pair *p, const struct stat *inner)
{
    auto_free char *original = linked_entry(p->inner);
    if (original && !s->copied_link)
        s->copied_link = text_dup(p->outer);
    if (links_to(p->outer, p->inner)) {
        if (exchange_with_link(s, p))
            return;
        (void)unlink(p->outer); /* a directory cannot replace a link */
    }
    if (is_shown(s, p) && was_shown(s, p)) {
        anchor_remove(s->use, p->outer); /* first, or a crash would look like a job's removal */
        s->incomplete |= unlink(p->inner) < 0;
        link_to_project(s, p->outer, p->inner);
    } else if (is_missing(p->outer)) {
        (void)deliver(s, p, p->outer, false);
    } else if (may_replace(s, p, inner)) {
        keep_replaced(s, p);
        (void)deliver(s, p, p->outer, true);
    } else {
        deliver_beside(s, p);
    }
}

/*
 * The jobs that depend on the one that has ended must not read the version that it has replaced.
 * After a failure, the last job moves the file.
 */
static void show_new_version(struct pass *s, const struct pair *p, const struct stat *inner)
{
    auto_free char *name = text_fmt("%s/link", s->use->dir);
    (void)unlink(name); /* left by a crash */
    keep_replaced(s, p);
    bool linked = S_ISREG(inner->st_mode) && link(p->inner, name) == 0;
    if (!linked)
        linked = hide_from_git(s, p) && symlink(p->inner, name) == 0;
    if (linked && rename(name, p->outer) == 0)
        anchor_add(s->use, p->outer);
    (void)unlink(name); /* gone after a success */
}

static void show_result(struct pass *s, const struct pair *p, const struct stat *inner)
{
    if (links_to(p->outer, p->inner)) {
        if (s->interrupted)
            (void)hide_from_git(s, p); /* the link exists either way */
    } else if (is_shown(s, p)) {
        if (!was_shown(s, p) && may_replace(s, p, inner))
            show_new_version(s, p, inner);
    } else if (anchor_has_link(s->use, p->outer)) {
        return; /* the next pass follows a moved link */
    } else if (s->ended && may_replace(s, p, inner)) {
        show_new_version(s, p, inner);
    } else if (!manifest_find(&s->use->copies, p->name)) {
        link_to_result(s, p);
    }
}

/*
 * After `mv best.pt good.pt` in the project, the next job must not write to good.pt. Returns true if
 * the file has therefore left the snapshot.
 */
static bool follow_hard_link(struct pass *s, const struct pair *p, const struct stat *inner)
{
    if (!was_shown(s, p) || is_shown(s, p))
        return false;
    anchor_remove(s->use, p->outer);
    if (inner->st_nlink < SHOWN_FILE_NAMES || unlink(p->inner) < 0)
        return false;
    if (!is_missing(p->outer))
        link_to_project(s, p->outer, p->inner);
    return true;
}

static void visit_directory(struct pass *s, const struct pair *dir, bool copied);

/* NOLINTNEXTLINE(misc-no-recursion): limited by DEPTH_MAX */
static void visit_entry(struct pass *s, const struct pair *p)
{
    const struct manifest_entry *copy = manifest_find(&s->use->copies, p->name);
    struct stat st;
    if (is_linked(p)) {
        if (is_missing(p->outer)) /* or a job could not create that directory again */
            (void)unlink(p->inner);
        return;
    }
    if (lstat(p->inner, &st) < 0)
        return;
    if (S_ISLNK(st.st_mode) && links_to(p->inner, p->inner)) { /* an interrupted exchange */
        (void)unlink(p->inner);
        link_to_project(s, p->outer, p->inner);
        return;
    }
    if (copy && manifest_matches(copy, &st)) {
        if (S_ISDIR(st.st_mode))
            visit_directory(s, p, true);
        return;
    }
    if (copy && s->damaged && damage_affects(s->use, copy, &st))
        return;
    if (follow_hard_link(s, p, &st))
        return;
    if (S_ISDIR(st.st_mode) && is_directory(p->outer) && !links_to(p->outer, p->inner)) {
        visit_directory(s, p, false);
        if (s->moves && rmdir(p->inner) == 0)
            link_to_project(s, p->outer, p->inner);
    } else if (s->moves) {
        move_result(s, p, &st);
    } else {
        show_result(s, p, &st);
    }
}

/* For an entry that only the project has. */
static void link_entry(struct pass *s, const struct pair *p, bool copied)
{
    /* A submodule's .git is a file with a relative path, which git would fail to follow. */
    bool git_file = text_same(file_base_name(p->outer), ".git") && !is_directory(p->outer);
    if (links_to(p->outer, p->inner) || is_shown(s, p)) {
        (void)unlink(p->outer); /* the job has removed that result */
        anchor_remove(s->use, p->outer);
        return;
    }
    if (git_file || anchor_has_link(s->use, p->inner)) /* the next pass follows a moved link */
        return;
    /* After `rm scores.csv`, a new link would make the job append to the old rows. */
    bool removed = !s->first && was_visible(s, p->outer);
    if (removed && !s->removed)
        s->removed = text_dup(p->outer);
    if (copied && !s->moves && !removed)
        link_to_project(s, p->outer, p->inner);
}

/*
 * While no job runs, scp -r of the project must not follow links to its neighbours. The links that
 * were left in a merged directory would keep that from becoming a link itself.
 */
static void remove_links(const struct pair *dir)
{
    AUTO(listing) struct listing inner = list(dir->inner);
    for (int i = 0; i < inner.count; i++) {
        AUTO(pair) struct pair p = pair_below(dir, inner.entries[i]->d_name);
        if (is_linked(&p))
            (void)unlink(p.inner); /* the next job adds it again */
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): limited by DEPTH_MAX */
static void visit_directory(struct pass *s, const struct pair *dir, bool copied)
{
    if (s->depth == DEPTH_MAX)
        return;
    AUTO(listing) struct listing inner = list(dir->inner);
    AUTO(listing) struct listing outer = list(dir->outer);
    if (copied && inner.count < 0)
        record_hidden(s, -inner.count, "list", dir->inner);
    if (copied && outer.count < 0 && outer.count != -EACCES) /* as /home often is */
        record_hidden(s, -outer.count, "list", dir->outer);
    s->depth++;
    for (int i = 0; i < inner.count; i++) {
        const struct dirent *entry = inner.entries[i];
        /* The logs of a large sweep are thousands of links, which need no system call. */
        bool linked = entry->d_type == DT_LNK && map_get_name(&outer.by_name, entry->d_name);
        if (linked && !s->ended && !s->interrupted)
            continue;
        AUTO(pair) struct pair p = pair_below(dir, entry->d_name);
        visit_entry(s, &p);
    }
    for (int i = 0; inner.count >= 0 && i < outer.count; i++) {
        if (map_get_name(&inner.by_name, outer.entries[i]->d_name))
            continue;
        AUTO(pair) struct pair p = pair_below(dir, outer.entries[i]->d_name);
        link_entry(s, &p, copied);
    }
    s->depth--;
    if (s->moves && (!copied || !dir->name[0]))
        remove_links(dir);
}

static bool is_beside_copies(const struct pass *s, const char *name)
{
    const char *slash = strrchr(name, '/');
    auto_free char *dir = slash ? text_fmt("%.*s", (int)(slash - name), name) : NULL;
    return !dir || manifest_find(&s->use->copies, dir);
}

/*
 * After `mv best.pt previous.pt`, the link would come to show the next best.pt. The project's entry
 * takes the link's place, and returns under its new name like any result. Unlike moved_links.h, this
 * needs neither hard links nor a search.
 */
static void follow_rename(struct pass *s, const struct pair *p)
{
    auto_free char *entry = linked_entry(p->inner);
    if (!entry)
        return;
    if (text_same(entry, p->outer) || is_linked(p)) {
        anchor_mark_in_place(&s->in_place, p->inner);
        return;
    }
    auto_free char *parent = text_fmt("%s/", s->use->parent);
    if (!text_starts(entry, parent))
        return;
    const char *name = entry + strlen(parent);
    if (!is_beside_copies(s, name)) /* the job has built its own link from the target of one */
        return;
    auto_free char *old_name = text_fmt("%s/tree/%s", s->use->dir, name);
    auto_free char *still_linked = linked_entry(old_name);
    if (text_same(still_linked, entry) || is_missing(entry)) /* the link was copied */
        return;
    if (is_directory(entry))
        (void)unlink(p->inner); /* a directory cannot replace a link */
    if (rename(entry, p->inner) < 0)
        link_to_project(s, entry, p->inner);
}

/* New directories can be huge, so only their own entries count: `mv best.pt old/`. */
/* NOLINTNEXTLINE(misc-no-recursion): limited by the depth of the copies */
static void follow_renames(struct pass *s, const struct pair *dir, bool copied)
{
    AUTO(listing) struct listing inner = list(dir->inner);
    for (int i = 0; i < inner.count; i++) {
        if (inner.entries[i]->d_type == DT_REG)
            continue;
        AUTO(pair) struct pair p = pair_below(dir, inner.entries[i]->d_name);
        struct stat st;
        bool directory =
            inner.entries[i]->d_type != DT_LNK && lstat(p.inner, &st) == 0 && S_ISDIR(st.st_mode);
        if (!directory)
            follow_rename(s, &p);
        else if (copied)
            follow_renames(s, &p, manifest_find(&s->use->copies, p.name) != NULL);
    }
}

static void pass_done(struct pass *s)
{
    text_done(&s->message);
    text_done(&s->added);
    map_done(&s->in_place);
    free(s->removed);
    free(s->copied_link);
}

static void walk(struct pass *s)
{
    struct stat since;
    if (fstatat(s->use->fd, "since", &since, 0) == 0)
        s->since_ns = manifest_time_ns(since.st_mtim);
    AUTO(pair)
    struct pair top = { .name = text_dup(""),
                        .inner = text_fmt("%s/tree", s->use->dir),
                        .outer = text_dup(s->use->parent) };
    if (!s->first || s->interrupted) {
        follow_renames(s, &top, true);
        moved_links_follow(s->use, &s->in_place);
    }
    visit_directory(s, &top, true);
    if (s->excluded)
        git_excludes_flush(s->use);
    if (s->moves)
        anchors_prune(s->use);
    if (s->moves && !s->incomplete) {
        git_excludes_clear(s->use);
        (void)unlinkat(s->use->fd, "since", 0); /* an older time only keeps more files */
    }
}

/* On a file system without locks, no job counts as the last one, so results are only linked. */
static int open_locked(const struct snapshot_use *u, const char *name, int operation)
{
    int fd = openat(u->fd, name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, DEFFILEMODE);
    if (fd >= 0)
        (void)flock(fd, operation);
    return fd;
}

static int damage_error(const struct manifest_entry *copy, struct err *e)
{
    return err_set(e, -EBADMSG, "its copy of %.60s is not as submitted",
                   file_base_name(copy->path));
}

/* No job will end in a damaged snapshot, so the results that a crash has left are moved now. */
static void rescue_results(const struct snapshot_use *u)
{
    AUTO(pass) struct pass s = PASS_INIT(u);
    s.moves = s.ended = s.damaged = true;
    if (faccessat(u->fd, "since", F_OK, 0) == 0 && flock(u->in_use, LOCK_EX | LOCK_NB) == 0)
        walk(&s);
}

/* The links may have taken the last space on the disk. */
static void undo_first_pass(const struct pass *s)
{
    for (size_t at = 0; at < s->added.len; at += strlen(s->added.buf + at) + 1) {
        (void)unlink(s->added.buf + at); /* a link that stays does no harm */
        anchor_remove(s->use, s->added.buf + at);
    }
    if (!s->interrupted)
        (void)unlinkat(s->use->fd, "since", 0); /* an older time only keeps more files */
}

static int connect_to_project(const struct snapshot_use *u, struct err *e)
{
    AUTO(pass) struct pass s = PASS_INIT(u);
    s.first = flock(u->in_use, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK;
    (void)flock(u->in_use, LOCK_SH); /* as in open_locked; a failed change drops the lock */
    const struct manifest_entry *damaged = s.first ? damage_find(u) : NULL;
    if (damaged) {
        rescue_results(u);
        return damage_error(damaged, e);
    }
    auto_close int since = openat(u->fd, "since", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (since < 0 && errno != EEXIST)
        return err_sys(e, "cannot write to it");
    s.interrupted = s.first && since < 0;
    walk(&s);
    if (!s.hidden.code)
        return 0;
    if (s.first)
        undo_first_pass(&s);
    return err_set(e, s.hidden.code, "%s", s.hidden.text);
}

int snapshot_enter(const char *dir, struct snapshot_use *ret, struct err *e)
{
    ret->dir = text_dup(dir);
    ret->parent = text_dup(dir);
    *strstr(ret->parent, "/" SNAPSHOT_DIRECTORY "/") = '\0';
    char *project = strrchr(ret->parent, '/');
    if (!project)
        return err_set(e, -EINVAL, "it has no project");
    *project = '\0';
    ret->fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (ret->fd < 0)
        return err_sys(e, "cannot open it");
    int r = manifest_read(ret->fd, MANIFEST_NAME, &ret->copies, e);
    if (r < 0)
        return r;
    const struct manifest_entry *missing = damage_find_missing(ret);
    if (missing)
        return damage_error(missing, e);
    auto_close int busy = open_locked(ret, "busy", LOCK_EX);
    if (busy >= 0)
        ret->in_use = open_locked(ret, "in-use", LOCK_SH);
    if (ret->in_use < 0)
        return err_sys(e, "cannot lock it");
    r = connect_to_project(ret, e);
    if (r < 0)
        (void)close(
            take_fd(ret->in_use)); /* before `busy`, or the next job would skip the checks */
    return r;
}

void snapshot_refresh(struct snapshot_use *u)
{
    auto_close int busy = open_locked(u, "busy", LOCK_EX);
    AUTO(pass) struct pass s = PASS_INIT(u);
    walk(&s);
    if (s.hidden.code)
        u->hidden = s.hidden;
}

void snapshot_leave(struct snapshot_use *u, struct text *message)
{
    auto_close int busy = open_locked(u, "busy", LOCK_EX);
    auto_close int in_use = take_fd(u->in_use); /* closed before `busy` */
    AUTO(pass) struct pass s = PASS_INIT(u);
    s.ended = true;
    s.moves = flock(in_use, LOCK_EX | LOCK_NB) == 0;
    walk(&s);
    text_add(message, s.message.buf);
    if (s.misplaced > 1)
        text_addf(message, "; %zu more results were renamed or stay in the snapshot",
                  s.misplaced - 1);
    if (s.moves && s.removed)
        text_addf(message,
                  "%swhat a job removes from its snapshot stays in the project, such as %s",
                  message->len ? "; " : "", s.removed);
    if (s.copied_link)
        text_addf(message,
                  "%s%s is only a link, because a job copied one; cp -L copies the contents",
                  message->len ? "; " : "", s.copied_link);
    if (u->hidden.code)
        text_addf(message, "%sthe job may have missed new files of the project (%s)",
                  message->len ? "; " : "", u->hidden.text);
    auto_free char *stranded = moved_links_take_stranded(u);
    if (stranded)
        text_addf(message,
                  "%sonly a link to %s was moved; if a job has replaced files there, their earlier "
                  "versions are in %s/replaced",
                  message->len ? "; " : "", stranded, u->dir);
}

void snapshot_use_done(struct snapshot_use *u)
{
    free(u->dir);
    free(u->parent);
    manifest_done(&u->copies);
    cleanup_close(&u->fd);
    cleanup_close(&u->in_use);
    *u = (struct snapshot_use)SNAPSHOT_USE_INIT;
}
