#include "host/driver/process_details.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/proc.h"
#include "base/text.h"
#include "host/driver/gpu_openers.h"

#define HOST_PID_NAMESPACE 0xEFFFFFFCu /* the kernel's PROC_PID_INIT_INO */
/* The driver samples one process at a time, so a short window would miss some. */
#define LOAD_WINDOW_US (10 * CLOCK_SECOND)
#define SAMPLES_FIRST 128u
#define SAMPLES_MAX 65536u

/* ---- identity ---- */

enum client { CLIENT_UNKNOWN, CLIENT_NO, CLIENT_YES };

/* /proc also answers for thread IDs, which NVML never lists. */
static bool is_thread(pid_t pid)
{
    auto_free char *status = proc_read(pid, "status", NULL);
    const char *leader = proc_status_value(status, "Tgid");
    return leader && strtol(leader, NULL, 10) != pid;
}

static bool has_device_open(pid_t pid)
{
    auto_free char *path = text_fmt("/proc/%d/fd", (int)pid);
    auto_dir DIR *dir = opendir(path);
    for (struct dirent *entry; dir && (entry = readdir(dir));) {
        char target[256] = "";
        if (readlinkat(dirfd(dir), entry->d_name, target, sizeof target - 1) > 0 &&
            strstr(target, "/dev/nvidia"))
            return true;
    }
    return false;
}

/* Unknown without permission, and for an exiting process, which has no mappings. */
static enum client check_mappings(pid_t pid)
{
    auto_free char *path = text_fmt("/proc/%d/maps", (int)pid);
    auto_file FILE *maps = fopen(path, "re");
    auto_free char *line = NULL;
    size_t size = 0;
    bool any = false;
    while (maps && getline(&line, &size, maps) > 0) {
        if (strstr(line, "/libcuda.so") || strstr(line, "/libnvidia-") ||
            strstr(line, "/dev/nvidia"))
            return CLIENT_YES;
        any = true;
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): auto_free frees the line */
    return any ? CLIENT_NO : CLIENT_UNKNOWN;
}

static enum client check_client(const struct gpu_process *p)
{
    if (!p->start_ticks || is_thread(p->pid))
        return CLIENT_NO;
    AUTO(proc_access) struct proc_access as_owner = proc_access_begin(p->pid);
    /* Mappings come last: they are long, and reading them waits for the process's memory lock. */
    if (opener_service_of(p->name) || text_starts(p->name, "nvidia-") || has_device_open(p->pid))
        return CLIENT_YES;
    return check_mappings(p->pid);
}

static bool in_host_namespace(void)
{
    struct stat st;
    return stat("/proc/self/ns/pid", &st) < 0 || st.st_ino == HOST_PID_NAMESPACE;
}

static void clear_identity(struct gpu_process *p)
{
    p->uid = (uid_t)-1;
    p->start_ticks = 0;
    p->name[0] = '\0';
}

void processes_verify(struct gpu *c)
{
    bool mismatch = false, container = c->process_count && !in_host_namespace();
    for (size_t i = 0; i < c->process_count; i++) {
        enum client client = check_client(&c->processes[i]);
        if (client == CLIENT_NO || (client == CLIENT_UNKNOWN && container))
            clear_identity(&c->processes[i]);
        mismatch = mismatch || client == CLIENT_NO;
    }
    /* In a container, one mismatch suggests host PIDs; then any match is a coincidence. */
    if (mismatch && container)
        for (size_t i = 0; i < c->process_count; i++)
            clear_identity(&c->processes[i]);
}

/* ---- utilization ---- */

/*
 * A process without a sample was idle (nvml.h). That is believed only if the samples account for
 * some of the load and are in range; some drivers return garbage (Syllo/nvtop#110).
 */
static void apply_samples(const nvmlProcessUtilizationSample_t *samples, size_t count,
                          struct gpu *c)
{
    bool any = false, valid = true;
    for (size_t i = 0; i < c->process_count; i++) {
        struct gpu_process *p = &c->processes[i];
        for (size_t k = 0; k < count; k++)
            if ((pid_t)samples[k].pid == p->pid && samples[k].smUtil > p->load_percent)
                p->load_percent = samples[k].smUtil;
        any = any || p->load_percent > 0;
        valid = valid && p->load_percent <= 100;
    }
    for (size_t i = 0; i < c->process_count; i++)
        c->processes[i].load_known = any && valid;
}

void processes_add_load(const struct library *lib, nvmlDevice_t dev, struct gpu *c)
{
    if (!lib->nvmlDeviceGetProcessUtilization || c->process_count < 2 || !c->load_percent)
        return;
    unsigned long long since_us = (unsigned long long)(clock_now().wall_us - LOAD_WINDOW_US);
    for (unsigned int size = SAMPLES_FIRST; size <= SAMPLES_MAX; size *= 8) {
        unsigned int count = size;
        auto_free nvmlProcessUtilizationSample_t *samples = mem_new(size * sizeof *samples);
        nvmlReturn_t r = lib->nvmlDeviceGetProcessUtilization(dev, samples, &count, since_us);
        if (r == NVML_SUCCESS)
            apply_samples(samples, count < size ? count : size, c);
        if (r != NVML_ERROR_INSUFFICIENT_SIZE)
            return;
    }
}
