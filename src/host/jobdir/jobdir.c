#include "host/jobdir/jobdir.h"

#include <assert.h>
#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>

#include "base/disk_space.h"
#include "base/file.h"
#include "base/killpoint.h"
#include "base/parse/json_writer.h"
#include "base/proc.h"
#include "host/jobdir/git_file.h"
#include "host/jobdir/fsync_policy.h"
#include "host/jobdir/status_json.h"
#include "host/jobdir/disk_full_reserve.h"
#include "host/jobdir/spec_json.h"

#define FILE_BYTES_MAX (4u << 20)
#define TEMPORARY ".new-"
#define TRASH_PREFIX TEMPORARY "gone-"
#define SPEC "spec.json"
#define NOTE "note"
#define NOTES "notes"
#define SIGNAL "signal-" /* followed by a timestamp, so that names sort by age */

static const char *const stop_names[] = { "none",    "cancel", "preempt",
                                          "timeout", "memory", "outside" };

char *jobdir_path(const char *jobs, uint64_t job_id, uint32_t attempt)
{
    return text_fmt("%s/%" PRIu64 ".%" PRIu32, jobs, job_id, attempt);
}

bool jobdir_parse_name(const char *name, uint64_t *ret_job_id, uint32_t *ret_attempt)
{
    uint64_t id, attempt;
    const char *dot = strchr(name, '.');
    if (!dot || dot == name || strlen(name) > 31)
        return false;
    auto_free char *first = text_fmt("%.*s", (int)(dot - name), name);
    if (text_parse_u64(first, 1, INT64_MAX, "job", &id, NULL) < 0 ||
        text_parse_u64(dot + 1, 1, UINT32_MAX, "attempt", &attempt, NULL) < 0)
        return false;
    auto_free char *again = text_fmt("%" PRIu64 ".%" PRIu64, id, attempt);
    if (!text_same(again, name)) /* reject non-canonical names such as "041.1" */
        return false;
    *ret_job_id = id;
    *ret_attempt = (uint32_t)attempt;
    return true;
}

static int write_line(int fd, const char *data, struct err *e)
{
    AUTO(text) struct text line = TEXT_INIT;
    text_add(&line, data);
    text_add(&line, "\n");
    return file_write_all(fd, line.buf, line.len, e);
}

/* Returns the open file, or -1. New attempts get no spare file. */
static int write_spare(int dir, const char *name, const char *temporary, const char *data)
{
    size_t len = strlen(data) + 1;
    bool state = text_same(name, "started") || text_same(name, "stop") || text_same(name, "exit");
    if (len > SPARE_BYTES || text_same(name, SPEC))
        return -1;
    /* These are rewritten any number of times, so their last version serves as the spare. */
    bool reused = (text_same(name, "limit") || text_same(name, NOTE)) &&
                  renameat(dir, name, dir, temporary) == 0;
    auto_close int fd = reused
                            ? openat(dir, temporary, O_WRONLY | O_NOFOLLOW | O_CLOEXEC)
                            : spare_files_take(dir, state ? SPARE_STATE : SPARE_MESSAGE, temporary);
    if (fd < 0 || write_line(fd, data, NULL) < 0 || ftruncate(fd, (off_t)len) < 0)
        return -1;
    return take_fd(fd);
}

/*
 * Writes a temporary file and renames it. Returns the descriptor so that the caller can sync last,
 * when one journal commit covers everything.
 */
static int publish(int dir, const char *name, json_t *take_json, int *ret_fd, struct err *e)
{
    auto_json json_t *j = take_json;
    auto_free char *data = json_write_compact(j);
    if (!data)
        return err_set(e, -ENOMEM, "cannot write %s: no memory", name);
    auto_free char *temporary = text_fmt(".%s.%d", name, (int)getpid());
    auto_close int fd =
        openat(dir, temporary, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    int r = fd < 0 ? err_sys(e, "cannot create %s", name) : write_line(fd, data, e);
    if (disk_is_full_error(r)) {
        cleanup_close(&fd);
        fd = write_spare(dir, name, temporary, data);
        r = fd < 0 ? r : 0;
    }
    if (r == 0 && renameat(dir, temporary, dir, name) < 0)
        r = err_sys(e, "cannot rename to %s", name);
    if (r < 0) {
        (void)unlinkat(dir, temporary, 0); /* keep the first error */
        return r;
    }
    if (ret_fd)
        *ret_fd = take_fd(fd);
    return 0;
}

int jobdir_replace_json(int dir, const char *name, json_t *take_json, struct err *e)
{
    return publish(dir, name, take_json, NULL, e);
}

static bool file_exists_at(int dir, const char *name)
{
    return faccessat(dir, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Syncs the directory and, with `entry`, its entry in jobs/. */
static int sync_names(int dir, bool entry, struct err *e)
{
    auto_close int jobs = entry ? openat(dir, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (fsync(dir) < 0 || (entry && (jobs < 0 || fsync(jobs) < 0)))
        return err_sys(e, "cannot sync the folder");
    return 0;
}

static int publish_synced(int dir, const char *name, json_t *take_json, bool entry, struct err *e)
{
    auto_close int fd = -1;
    int r = publish(dir, name, take_json, &fd, e);
    if (r < 0)
        return r;
    if (fsync(fd) < 0)
        return err_sys(e, "cannot sync %s", name);
    return fsync_covers_parent_dirs(fd) ? 0 : sync_names(dir, entry, e);
}

static int populate_new_dir(int parent, const char *temporary, const struct jobdir_spec *spec,
                            struct err *e)
{
    if (mkdirat(parent, temporary, 0700) < 0 && errno != EEXIST)
        return err_sys(e, "cannot create the folder");
    auto_close int dir = openat(parent, temporary, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (dir < 0)
        return err_sys(e, "cannot open the new folder");
    return publish(dir, SPEC, jobdir_spec_to_json(spec), NULL, e);
}

static int open_jobs(const char *jobs, int *ret_fd, struct err *e)
{
    *ret_fd = open(jobs, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return *ret_fd < 0 ? err_sys(e, "cannot open %s", jobs) : 0;
}

int jobdir_create(const char *jobs, const struct jobdir_spec *spec, struct err *e)
{
    auto_close int parent = -1;
    int r = open_jobs(jobs, &parent, e);
    if (r < 0)
        return r;
    auto_free char *path = jobdir_path(jobs, spec->job_id, spec->attempt);
    const char *name = path + strlen(jobs) + 1;
    auto_free char *temporary = text_fmt(TEMPORARY "%s", name);
    r = populate_new_dir(parent, temporary, spec, e);
    KILLPOINT(FOLDER_FILLED);
    if (r == 0 && renameat2(parent, temporary, parent, name, RENAME_NOREPLACE) < 0)
        r = err_sys(e, "cannot rename the new folder");
    if (r < 0) {
        (void)file_remove_tree(parent, temporary, NULL); /* jobdir_scan reports any leftover */
        return err_wrap(e, r, "%s", path);
    }
    return 0;
}

int jobdir_open(const char *jobs, uint64_t job_id, uint32_t attempt, int *ret_dir, struct err *e)
{
    auto_free char *path = jobdir_path(jobs, job_id, attempt);
    int dir = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (dir < 0)
        return err_sys(e, "cannot open %s", path);
    *ret_dir = dir;
    return 0;
}

/*
 * F_OFD_GETLK tests the lock without taking it, so this never makes jobdir_claim fail. The file is
 * opened read-only because watchers take IN_CLOSE_WRITE to mean that the supervisor exited.
 */
static int lock_is_held(int dir, struct err *e)
{
    auto_close int fd = openat(dir, SPEC, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? 0 : err_sys(e, "cannot open lock");
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
    if (fcntl(fd, F_OFD_GETLK, &lock) < 0)
        return err_sys(e, "cannot ask for the lock");
    return lock.l_type != F_UNLCK;
}

int jobdir_state(int dir, struct err *e)
{
    /*
     * Check the files both before and after the lock, because a supervisor may be making progress.
     * Its order is always: lock, `started`, `exit`, unlock.
     */
    if (file_exists_at(dir, "exit"))
        return JOBDIR_ENDED;
    bool started = file_exists_at(dir, "started");
    int held = lock_is_held(dir, e);
    if (held < 0)
        return held;
    if (held)
        return started ? JOBDIR_STARTED_ALIVE : JOBDIR_STARTING;
    if (file_exists_at(dir, "exit"))
        return JOBDIR_ENDED;
    if (started)
        return JOBDIR_STARTED_DEAD;
    /* A supervisor may have taken the lock since it was tested. */
    return file_exists_at(dir, "started") ? jobdir_state(dir, e) : JOBDIR_NEW;
}

int jobdir_claim(int dir, int *ret_lock, struct err *e)
{
    /* O_CREAT: a spec.json lost in a power failure is then reported as empty. */
    auto_close int fd = openat(dir, SPEC, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_sys(e, "cannot open " SPEC);
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
    if (fcntl(fd, F_OFD_SETLK, &lock) < 0)
        return errno == EAGAIN || errno == EACCES
                   ? err_set(e, -EBUSY, "another supervisor has this attempt")
                   : err_sys(e, "cannot lock");
    if (file_exists_at(dir, "started") || file_exists_at(dir, "exit"))
        return err_set(e, -EALREADY, "this attempt has started before; it is never started again");
    *ret_lock = take_fd(fd);
    return 0;
}

bool jobdir_lock_closed(const struct inotify_event *ev)
{
    return (ev->mask & IN_CLOSE_WRITE) && ev->len && strcmp(ev->name, SPEC) == 0;
}

static int read_json(int dir, const char *name, json_t **ret, struct err *e)
{
    auto_free char *data = NULL;
    size_t len = 0;
    int r = file_read(dir, name, FILE_BYTES_MAX, &data, &len, e);
    return r < 0 ? r : json_parse(data, len, name, ret, e);
}

int jobdir_read_spec(int dir, struct jobdir_spec *ret, struct err *e)
{
    auto_json json_t *j = NULL;
    int r = read_json(dir, SPEC, &j, e);
    return r < 0 ? r : jobdir_spec_from_json(j, ret, e);
}

int jobdir_read_started(int dir, struct jobdir_started *ret, struct err *e)
{
    auto_json json_t *j = NULL;
    int r = read_json(dir, "started", &j, e);
    return r < 0 ? r : jobdir_started_from_json(j, ret, e);
}

int jobdir_read_exit(int dir, struct jobdir_exit *ret, struct err *e)
{
    auto_json json_t *j = NULL;
    int r = read_json(dir, "exit", &j, e);
    return r < 0 ? r : jobdir_exit_from_json(j, ret, e);
}

static bool is_within(json_int_t value, json_int_t max)
{
    return value >= 0 && value <= max;
}

/* An incomplete or invalid notice is treated as absent. */
static void read_notice(json_t *j, struct jobdir_notice *ret)
{
    json_int_t signal = json_integer_value(json_object_get(j, "signal"));
    json_int_t grace = json_integer_value(json_object_get(j, "grace_us"));
    const char *note = json_string_value(json_object_get(j, "note"));
    *ret = (struct jobdir_notice){};
    if (is_within(signal, NSIG - 1) && is_within(grace, JOBDIR_GRACE_MAX_US))
        *ret = (struct jobdir_notice){ .signal = (int)signal, .grace_us = grace };
    if (note)
        text_fit(ret->note, sizeof ret->note, note);
    ret->job_cancelled = json_is_true(json_object_get(j, "job_cancelled"));
}

enum jobdir_stop jobdir_read_stop(int dir, struct jobdir_notice *ret)
{
    auto_json json_t *j = NULL;
    int r = read_json(dir, "stop", &j, NULL);
    if (ret)
        read_notice(r == 0 ? j : NULL, ret);
    if (r == -ENOENT)
        return JOBDIR_STOP_NONE;
    const char *word = r == 0 ? json_string_value(json_object_get(j, "reason")) : NULL;
    for (int i = JOBDIR_STOP_CANCEL; word && i <= JOBDIR_STOP_MEMORY; i++)
        if (strcmp(word, stop_names[i]) == 0)
            return (enum jobdir_stop)i;
    return JOBDIR_STOP_CANCEL;
}

static int publish_started(int dir, json_t *take_json, bool durable, struct err *e)
{
    return durable ? publish_synced(dir, "started", take_json, true, e)
                   : publish(dir, "started", take_json, NULL, e);
}

int jobdir_write_started(int dir, const struct jobdir_started *s, bool durable, struct err *e)
{
    return publish_started(dir, jobdir_started_to_json(s), durable, e);
}

int jobdir_write_started_with_git(int dir, const struct jobdir_started *s, json_t *git,
                                  bool durable, struct err *e)
{
    json_t *j = jobdir_started_to_json(s);
    json_put(j, "git", json_incref(git));
    return publish_started(dir, j, durable, e);
}

int jobdir_write_exit(int dir, const struct jobdir_exit *x, bool first, struct err *e)
{
    return publish_synced(dir, "exit", jobdir_exit_to_json(x), first, e);
}

static void put_notice(json_t *j, const struct jobdir_notice *n)
{
    if (n->signal)
        json_put_u64(j, "signal", (uint64_t)n->signal);
    if (n->signal || n->grace_us)
        json_put_i64(j, "grace_us", n->grace_us);
    if (n->note[0])
        json_put_text(j, "note", n->note);
    if (n->job_cancelled)
        json_put_bool(j, "job_cancelled", true);
}

int jobdir_stop(int dir, enum jobdir_stop reason, const struct jobdir_notice *n, struct err *e)
{
    json_t *j = json_object();
    json_put_u64(j, "v", JOBDIR_VERSION);
    json_put_text(j, "reason", stop_names[reason]);
    if (n)
        put_notice(j, n);
    return publish(dir, "stop", j, NULL, e);
}

static int write_note(int dir, const char *text, bool advice, struct err *e)
{
    json_t *j = json_object();
    json_put_u64(j, "v", JOBDIR_VERSION);
    json_put_i64(j, "at_us", clock_now().boot_us);
    json_put_text(j, "text", text);
    if (advice)
        json_put_bool(j, "advice", true);
    return publish(dir, NOTE, j, NULL, e);
}

int jobdir_write_note(int dir, const char *text, struct err *e)
{
    return write_note(dir, text, false, e);
}

int jobdir_write_advice(int dir, const char *text, struct err *e)
{
    return write_note(dir, text, true, e);
}

bool jobdir_has_note(int dir)
{
    return file_exists_at(dir, NOTE);
}

void jobdir_drop_note(int dir)
{
    (void)unlinkat(dir, NOTE, 0); /* there may be no note */
}

char *jobdir_read_note(int dir, int64_t *last_us, bool *ret_advice)
{
    auto_json json_t *j = NULL;
    if (read_json(dir, NOTE, &j, NULL) < 0)
        return NULL;
    const char *text = json_string_value(json_object_get(j, "text"));
    int64_t at_us = json_integer_value(json_object_get(j, "at_us"));
    if (!text || at_us == *last_us)
        return NULL;
    *last_us = at_us;
    if (ret_advice)
        *ret_advice = json_is_true(json_object_get(j, "advice"));
    return text_dup(text);
}

int jobdir_write_notes(int dir, json_t *notes, struct err *e)
{
    json_t *j = json_object();
    json_put_u64(j, "v", JOBDIR_VERSION);
    json_put(j, "notes", json_incref(notes));
    return publish(dir, NOTES, j, NULL, e);
}

json_t *jobdir_read_notes(int dir)
{
    auto_json json_t *j = NULL;
    if (read_json(dir, NOTES, &j, NULL) < 0)
        return NULL;
    return json_incref(json_object_get(j, "notes"));
}

int jobdir_write_limit(int dir, int64_t limit_us, int64_t lost_us, struct err *e)
{
    json_t *j = json_object();
    json_put_u64(j, "v", JOBDIR_VERSION);
    json_put_i64(j, "limit_us", limit_us);
    json_put_i64(j, "lost_us", lost_us);
    return publish(dir, "limit", j, NULL, e);
}

bool jobdir_read_limit(int dir, int64_t *ret, int64_t *ret_lost_us)
{
    auto_json json_t *j = NULL;
    const json_t *limit =
        read_json(dir, "limit", &j, NULL) == 0 ? json_object_get(j, "limit_us") : NULL;
    if (!json_is_integer(limit) || json_integer_value(limit) < 0)
        return false;
    *ret = json_integer_value(limit);
    int64_t lost_us = json_get_integer(j, "lost_us");
    if (ret_lost_us)
        *ret_lost_us = lost_us > 0 && lost_us < *ret ? lost_us : 0;
    return true;
}

int jobdir_write_signal(int dir, const struct job_signal *s, struct err *e)
{
    int64_t at_us = clock_now().boot_us;
    auto_free char *name = text_fmt(SIGNAL "%020" PRId64, at_us);
    while (file_exists_at(dir, name)) {
        free(name);
        name = text_fmt(SIGNAL "%020" PRId64, ++at_us);
    }
    json_t *j = json_object();
    json_put_u64(j, "v", JOBDIR_VERSION);
    job_signal_put(j, s);
    return publish(dir, name, j, NULL, e);
}

static char *oldest_signal(int dir)
{
    char *found = NULL;
    auto_close int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    auto_dir DIR *d = fd < 0 ? NULL : fdopendir(fd);
    if (d)
        (void)take_fd(fd); /* closed with the stream */
    for (struct dirent *entry; d && (entry = readdir(d));)
        if (text_starts(entry->d_name, SIGNAL) && (!found || strcmp(entry->d_name, found) < 0)) {
            free(found);
            found = text_dup(entry->d_name);
        }
    return found;
}

bool jobdir_take_signal(int dir, struct job_signal *ret)
{
    for (;;) {
        auto_json json_t *j = NULL;
        auto_free char *name = oldest_signal(dir);
        struct fields f;
        if (!name)
            return false;
        int r = read_json(dir, name, &j, NULL);
        if (unlinkat(dir, name, 0) < 0)
            return false; /* otherwise it would be sent repeatedly */
        if (r < 0)
            continue;
        fields_open(&f, j, "signal", NULL);
        job_signal_get(&f, ret);
        if (fields_close(&f, FIELDS_LENIENT) == 0)
            return true;
    }
}

int jobdir_move_to_trash(const char *jobs, uint64_t job_id, uint32_t attempt, char **ret_name,
                         struct err *e)
{
    auto_close int parent = -1;
    int r = open_jobs(jobs, &parent, e);
    if (r < 0)
        return r;
    auto_free char *path = jobdir_path(jobs, job_id, attempt);
    const char *name = path + strlen(jobs) + 1;
    auto_free char *gone = text_fmt(TRASH_PREFIX "%s", name);
    r = renameat(parent, name, parent, gone);
    if (r < 0 && (errno == ENOTEMPTY || errno == EEXIST)) { /* the attempt was recreated */
        r = file_remove_tree(parent, gone, e);
        if (r < 0)
            return r;
        r = renameat(parent, name, parent, gone);
    }
    if (r < 0)
        return err_sys(e, "cannot rename %s", path);
    KILLPOINT(FOLDER_RENAMED);
    *ret_name = take_ptr(gone);
    return 0;
}

bool jobdir_parse_trash_name(const char *name, uint64_t *ret_job_id, uint32_t *ret_attempt)
{
    return text_starts(name, TRASH_PREFIX) &&
           jobdir_parse_name(name + strlen(TRASH_PREFIX), ret_job_id, ret_attempt);
}

int jobdir_remove(const char *jobs, uint64_t job_id, uint32_t attempt, struct err *e)
{
    auto_free char *gone = NULL;
    int r = jobdir_move_to_trash(jobs, job_id, attempt, &gone, e);
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    assert(gone);
    return jobdir_remove_leftover(jobs, gone, e);
}

int jobdir_remove_leftover(const char *jobs, const char *name, struct err *e)
{
    auto_close int parent = -1;
    if (!text_starts(name, TEMPORARY) || strchr(name, '/'))
        return err_set(e, -EINVAL, "%s/%s is not a leftover job directory", jobs, name);
    int r = open_jobs(jobs, &parent, e);
    return r < 0 ? r : file_remove_tree(parent, name, e);
}

int jobdir_scan(const char *jobs, jobdir_each_fn each, jobdir_garbage_fn garbage, void *user,
                struct err *e)
{
    auto_dir DIR *d = opendir(jobs);
    if (!d)
        return err_sys(e, "cannot list %s", jobs);
    for (struct dirent *entry; (entry = readdir(d));) {
        uint64_t id;
        uint32_t attempt;
        if (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, ".."))
            continue;
        if (!jobdir_parse_name(entry->d_name, &id, &attempt)) {
            if (garbage)
                garbage(user, entry->d_name);
            continue;
        }
        int r = each(user, id, attempt, e);
        if (r < 0)
            return r;
    }
    return 0;
}

uint64_t jobdir_start_ticks(pid_t pid)
{
    struct proc_stat st;
    return proc_stat_of(pid, &st) ? st.start_ticks : 0;
}

bool jobdir_process_is_alive(const struct jobdir_process *p)
{
    uint64_t now = jobdir_start_ticks(p->pid);
    return now != 0 && now == p->start_ticks;
}
