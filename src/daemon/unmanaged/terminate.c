/* Warns users on their terminals, like write(1), and terminates their unmanaged processes. */
#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "daemon/unmanaged/process_origin.h"
#include "daemon/unmanaged/internal.h"
#include "core/messages/timestamp.h"

#define TERMINALS_MAX 256u

/* ---- terminal messages ---- */

static void add_heading(struct text *t, const struct tracked_process *v)
{
    char host[65] = "this server";
    (void)gethostname(host, sizeof host - 1); /* on failure the default stays */
    text_addf(t, "\r\n\aMessage from Divvy on %s:\r\n\r\nYour program %s (pid %d) ", host, v->name,
              (int)v->pid);
}

static void add_command(struct text *t, const struct tracked_process *v)
{
    text_add(t, "\r\n\r\n    divvy run ");
    if (v->part.kind == ALLOCATION_SLICE)
        text_addf(t, "--slice %s", v->part.profile);
    else
        text_add(t, "--gpus 1");
    text_addf(t, " -- %s ...\r\n\r\n", v->name);
}

static void add_message(struct text *t, const struct tracked_process *v, int64_t left_us)
{
    struct now now = clock_now();
    add_heading(t, v);
    text_add(t, "runs on ");
    allocation_add_text(t, &v->part);
    text_add(t,
             " without a job.\r\nThe GPUs here are shared by a queue, so it will be stopped in ");
    text_add_duration(t, left_us);
    text_add(t, " (at ");
    format_date(t, now.wall_us + left_us, now);
    text_add(t, ").\r\nSave your work, and start it with Divvy:");
    add_command(t, v);
}

/* Skips a terminal that would block, such as one stopped with Ctrl-S. */
static bool write_terminal(int dir, const char *name, uid_t uid, const struct text *message)
{
    struct stat st;
    auto_close int fd =
        openat(dir, name, O_WRONLY | O_NOCTTY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    return fd >= 0 && fstat(fd, &st) == 0 && S_ISCHR(st.st_mode) && st.st_uid == uid &&
           isatty(fd) && write(fd, message->buf, message->len) > 0;
}

/* Writes to the user's terminals named `prefix` plus a number, such as /dev/pts/7 or /dev/tty2. */
static unsigned write_terminals(const char *directory, const char *prefix, uid_t uid,
                                const struct text *message)
{
    unsigned written = 0;
    auto_dir DIR *dir = opendir(directory);
    for (struct dirent *entry; dir && written < TERMINALS_MAX && (entry = readdir(dir));) {
        struct stat st;
        const char *name = entry->d_name;
        bool is_one = text_starts(name, prefix) && isdigit((unsigned char)name[strlen(prefix)]);
        if (is_one && fstatat(dirfd(dir), name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_uid == uid)
            written += write_terminal(dirfd(dir), name, uid, message);
    }
    return written;
}

static unsigned write_to_user(uid_t uid, const struct text *message)
{
    return write_terminals("/dev/pts", "", uid, message) +
           write_terminals("/dev", "tty", uid, message);
}

unsigned unmanaged_warn(const struct tracked_process *v, int64_t left_us)
{
    AUTO(text) struct text message = TEXT_INIT;
    add_message(&message, v, left_us);
    return write_to_user(v->uid, &message);
}

void unmanaged_report_termination(const struct tracked_process *v)
{
    AUTO(text) struct text message = TEXT_INIT;
    add_heading(&message, v);
    text_add(&message, "was terminated: it used ");
    allocation_add_text(&message, &v->part);
    text_add(&message, " without a job.\r\nRestarting it does not renew the grace period. "
                       "Start it with Divvy:");
    add_command(&message, v);
    (void)write_to_user(v->uid, &message); /* the user may have no terminal */
}

/* ---- signals ---- */

bool unmanaged_terminate(const struct tracked_process *v, int signal)
{
    AUTO(process_origin) struct process_origin o = PROCESS_ORIGIN_INIT;
    auto_close int fd = (int)syscall(SYS_pidfd_open, v->pid, 0);
    /* Check after opening the pidfd, so that the result is about the process that it refers to. */
    if (fd < 0 || !process_origin_read(v->pid, v->start_ticks, NULL, &o))
        return false;
    bool may_signal = o.uid == v->uid && uid_is_regular_user(o.uid) && !o.container &&
                      !cgroup_is_container(o.cgroups) && !cgroup_is_service(o.cgroups);
    return may_signal && syscall(SYS_pidfd_send_signal, fd, signal, NULL, 0) == 0;
}
