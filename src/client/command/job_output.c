#include "client/command/job_output.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file_probe.h"
#include "base/location/id_prefix.h"
#include "client/render/job_status_message.h"
#include "core/job/job_array.h"

/* A file server or a Slurm node has its own clock, and may write a file late. */
#define LATE_WRITE_US (2 * CLOCK_SECOND)
#define LATE_CLUSTER_WRITE_US CLOCK_MINUTE

#define RESPONSE_WAIT_MS 5000
#define HUNG_MEMORY_US (30 * CLOCK_SECOND) /* so that a sweep costs one wait, not one per task */

bool job_output_responds(uid_t owner, const char *path)
{
    static uid_t hung_owner;
    static int64_t hung_until_boot_us;
    if (geteuid() == owner)
        return true;
    if (owner == hung_owner && clock_now().boot_us < hung_until_boot_us)
        return false;
    if (file_responds(path, RESPONSE_WAIT_MS))
        return true;
    hung_owner = owner;
    hung_until_boot_us = clock_now().boot_us + HUNG_MEMORY_US;
    return false;
}

/* The job's owner controls the path, and must not choose what is read with another user's rights. */
static bool is_log_of_owner(const struct job_view *v, const char *path, const struct stat *st)
{
    return st->st_uid == v->uid || text_same(path, "/dev/null");
}

/* As open. It fails with EXDEV if another user's log leads to a file that is not theirs. */
static int open_log(const struct job_view *v, const char *path)
{
    const int flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    struct stat st;
    if (geteuid() == v->uid)
        return open(path, flags);
    if (stat(path, &st) < 0)
        return -1;
    if (is_log_of_owner(v, path, &st)) { /* Merely opening a device can have an effect. */
        auto_close int fd = open(path, flags);
        if (fd < 0)
            return -1;
        if (fstat(fd, &st) == 0 && is_log_of_owner(v, path, &st))
            return take_fd(fd);
    }
    errno = EXDEV;
    return -1;
}

int job_output_open(const struct job_view *v, uint32_t task, bool errors, char **ret_path,
                    struct err *e)
{
    const char *pattern = errors && v->error ? v->error : v->output;
    if (v->attached)
        return err_set(
            e, -EINVAL,
            "%s%s was started with divvy run: its output went to that terminal and was not saved",
            id_prefix("#"), job_label(&v->facts).text);
    if (!v->output && v->nodes && v->cwd)
        return err_set(e, -ENOENT, "Slurm no longer knows the output file of #%s, which ran in %s",
                       job_label(&v->facts).text, v->cwd);
    if (!v->output)
        return err_set(e, -EACCES,
                       "%s%s belongs to %s; only its owner and operators may see the output",
                       id_prefix("#"), job_label(&v->facts).text, v->user);
    if (task >= v->tasks || (task && !job_output_by_task(pattern)))
        return err_set(e, -EINVAL, "%s%s has no separate output file for task %u", id_prefix("#"),
                       job_label(&v->facts).text, task);
    auto_free char *of_array =
        job_array_output(pattern, v->array_id ? v->array_id : v->id, v->array_index);
    auto_free char *path = job_output_path(of_array, v->id, task);
    /* Before the first start, an existing file belongs to another job. */
    bool is_requeued = v->attempt > (v->state == JOB_PENDING ? 0 : 1);
    bool own = v->start_wall_us || is_requeued;
    if (own && !job_output_responds(v->uid, path))
        return err_set(e, -ETIMEDOUT, "the file system of %s does not respond", path);
    int fd = own ? open_log(v, path) : -1;
    if (fd >= 0 && ret_path)
        *ret_path = take_ptr(path);
    if (fd >= 0)
        return fd;
    errno = own ? errno : ENOENT;
    if (errno == EXDEV)
        return err_set(e, -EACCES,
                       "the output %s is not shown, because that file does not belong to %s", path,
                       v->user);
    if (errno == ENOENT && !v->start_wall_us && job_state_ended(v->state)) {
        AUTO(text) struct text end = TEXT_INIT;
        job_format_end(&end, v);
        return err_set(e, -ESRCH, "%s; it had not started and wrote nothing", end.buf);
    }
    if (errno == ENOENT && !v->start_wall_us)
        return err_set(e, -EAGAIN,
                       "%s%s has not started, so there is no output yet; logs -f "
                       "waits for it",
                       id_prefix("#"), job_label(&v->facts).text);
    int number = errno;
    AUTO(text) struct text end = TEXT_INIT;
    job_format_end(&end, v);
    return err_set(e, -number, "cannot open %s, where #%s %s: %s%s%s", path,
                   job_label(&v->facts).text, job_state_ended(v->state) ? "wrote" : "writes",
                   strerror(number), end.len ? "; " : "", end.buf);
}

uint64_t job_output_start_bytes(const struct job_view *v, uint32_t task, bool errors)
{
    bool separate = errors && v->error && !text_same(v->error, v->output);
    if (task && job_output_by_task(separate ? v->error : v->output))
        return 0;
    return separate ? v->output_start.error_bytes : v->output_start.output_bytes;
}

bool job_output_changed_later(const struct job_view *v, int fd)
{
    struct stat st;
    if (!job_state_ended(v->state) || !v->end_wall_us)
        return false;
    if (fd < 0 || fstat(fd, &st) < 0)
        return false;
    int64_t last_us = v->end_wall_us + (v->nodes ? LATE_CLUSTER_WRITE_US : LATE_WRITE_US);
    return S_ISREG(st.st_mode) && st.st_mtime > last_us / CLOCK_SECOND;
}
