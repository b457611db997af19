#include "host/cgroup/env_tracking.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/file_probe.h"
#include "base/proc.h"
#include "base/text.h"

#define ENVIRON_BYTES_MAX (4u << 20)

static bool has_entry(const char *environ_bytes, size_t len, const char *entry)
{
    for (size_t at = 0; at < len; at += strlen(environ_bytes + at) + 1)
        if (strcmp(environ_bytes + at, entry) == 0)
            return true;
    return false;
}

static bool is_marked(int proc, pid_t pid, const char *attempt, const char *root)
{
    if (!process_memory_responds(pid))
        return false;
    AUTO(proc_access) struct proc_access as_owner = proc_access_begin(pid);
    auto_free char *path = text_fmt("%d/environ", (int)pid);
    auto_free char *bytes = NULL;
    size_t len = 0;
    if (file_read(proc, path, ENVIRON_BYTES_MAX, &bytes, &len, NULL) < 0)
        return false; /* it exited, or is not readable */
    return has_entry(bytes, len, attempt) && has_entry(bytes, len, root);
}

int env_tracking_signal(const char *root, const char *attempt, int sig, struct err *e)
{
    auto_dir DIR *proc = opendir("/proc");
    if (!proc)
        return err_sys(e, "cannot list /proc");
    auto_free char *attempt_entry = text_fmt("DIVVY_ATTEMPT=%s", attempt);
    auto_free char *root_entry = text_fmt("DIVVY_ROOT=%s", root);
    int count = 0;
    for (pid_t pid; proc_next(proc, &pid);) {
        if (pid == getpid() || !is_marked(dirfd(proc), pid, attempt_entry, root_entry))
            continue;
        if (sig)
            (void)kill(pid, sig); /* it may have exited already */
        count++;
    }
    return count;
}
