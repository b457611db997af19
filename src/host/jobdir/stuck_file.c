#include "host/jobdir/stuck_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/parse/json_fields.h"
#include "base/parse/json_writer.h"
#include "base/proc.h"
#include "host/jobdir/jobdir.h"

#define NAME "stuck"
#define TEMPORARY ".stuck.new"
#define FILE_BYTES_MAX 4096

/* Only for files that need no lock of the process: reading `cmdline` could hang as it does. */
static void put_proc_file(json_t *j, const char *key, pid_t pid, const char *file)
{
    auto_free char *text = pid ? proc_read(pid, file, NULL) : NULL;
    if (!text || text_same(text, "0")) /* the kernel hides the function */
        return;
    text[strcspn(text, "\n")] = '\0';
    text_make_printable(text);
    json_put_text(j, key, text);
}

int jobdir_write_stuck(int dir, const struct jobdir_stuck *s, struct err *e)
{
    struct jobdir_stuck old;
    if (jobdir_read_stuck(dir, &old) && old.pid == s->pid)
        return 0;
    auto_json json_t *j = json_object();
    json_put_u64(j, "v", JOBDIR_VERSION);
    json_put_i64(j, "killed_boot_us", s->killed_boot_us);
    json_put_text(j, "verdict", job_state_name(s->verdict));
    json_put_i64(j, "pid", s->pid);
    put_proc_file(j, "name", s->pid, "comm");
    put_proc_file(j, "blocked_in", s->pid, "wchan");
    auto_free char *data = json_write_compact(j);
    if (!data)
        return err_set(e, -ENOMEM, "cannot write " NAME ": no memory");
    auto_close int fd =
        openat(dir, TEMPORARY, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    int r = fd < 0 ? err_sys(e, "cannot create " NAME) : file_write_all(fd, data, strlen(data), e);
    if (r == 0 && renameat(dir, TEMPORARY, dir, NAME) < 0)
        return err_sys(e, "cannot rename to " NAME);
    return r;
}

static void copy_text(char *to, size_t size, const json_t *j, const char *key)
{
    const char *text = json_string_value(json_object_get(j, key));
    text_fit(to, size, text ? text : "");
    text_make_printable(to);
}

static enum job_state verdict_of(const json_t *j)
{
    const char *word = json_string_value(json_object_get(j, "verdict"));
    for (int state = JOB_COMPLETED; state < JOB_STATES; state++)
        if (text_same(word, job_state_name((enum job_state)state)))
            return (enum job_state)state;
    return JOB_FAILED;
}

bool jobdir_read_stuck(int dir, struct jobdir_stuck *ret)
{
    auto_free char *data = NULL;
    auto_json json_t *j = NULL;
    size_t len = 0;
    if (file_read(dir, NAME, FILE_BYTES_MAX, &data, &len, NULL) < 0 ||
        json_parse(data, len, NAME, &j, NULL) < 0 || json_get_integer(j, "killed_boot_us") <= 0)
        return false;
    *ret = (struct jobdir_stuck){ .killed_boot_us = json_get_integer(j, "killed_boot_us"),
                                  .verdict = verdict_of(j),
                                  .pid = (pid_t)json_get_integer(j, "pid") };
    copy_text(ret->name, sizeof ret->name, j, "name");
    copy_text(ret->blocked_in, sizeof ret->blocked_in, j, "blocked_in");
    return true;
}
