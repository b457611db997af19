#include "doctor/gather.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse/pci_address.h"
#include "base/proc.h"
#include "base/slurmd_name.h"
#include "base/strv.h"
#include "core/job/job.h"

#define FIRST_PID_NAMESPACE "pid:[4026531836]"

static void collect_caller(struct facts *f)
{
    char link[64] = "";
    ssize_t len = readlink("/proc/self/ns/pid", link, sizeof link - 1);
    f->root = geteuid() == 0;
    if (len > 0)
        f->contained = strcmp(link, FIRST_PID_NAMESPACE) == 0 ? FACT_NO : FACT_YES;
    f->session = (struct session_facts){
        .cuda_visible = getenv("CUDA_VISIBLE_DEVICES"),
        .cuda_order = getenv("CUDA_DEVICE_ORDER"),
        .library_path = getenv("LD_LIBRARY_PATH"),
        .in_job = getenv("DIVVY_ATTEMPT") || getenv("SLURM_JOB_ID"),
    };
}

static void collect_programs(struct facts *f)
{
    auto_dir DIR *d = opendir("/proc");
    for (pid_t pid; proc_next(d, &pid);) {
        auto_free char *comm = proc_read(pid, "comm", NULL);
        if (!comm)
            continue;
        comm[strcspn(comm, "\n")] = '\0';
        /* without PID 1, /proc hides processes */
        f->programs_known = f->programs_known || pid == 1;
        const char *program = slurmd_has_name(comm) ? "slurmd" : comm;
        if (!strv_has(f->programs, program))
            strv_add(&f->programs, program);
    }
    if (!f->programs_known)
        strv_add(&f->unseen, "the running programs");
}

static void collect_tools(struct facts *f)
{
    const char *path = getenv("PATH");
    auto_free char *all = text_fmt("%s:/usr/sbin:/usr/bin:/sbin:/bin", path ? path : "");
    for (size_t i = 0; facts_tools[i]; i++) {
        auto_free char *found = file_find_program(all, facts_tools[i]);
        if (found)
            strv_add(&f->tools, facts_tools[i]);
    }
}

/* It is no fault that the driver child does not list them, or that one has no driver. */
static void drop_ignored(const struct gather_options *o, struct facts *f)
{
    char **kept = NULL;
    for (char **address = f->bound; address && *address; address++)
        if (!pci_address_in(o->ignored, *address))
            strv_add(&kept, *address);
    strv_free(f->bound);
    f->bound = kept;
    size_t count = 0;
    for (size_t i = 0; i < f->device_count; i++)
        if (f->devices[i].driver[0] || !pci_address_in(o->ignored, f->devices[i].bus_id))
            f->devices[count++] = f->devices[i];
    f->device_count = count;
}

void gather(const struct gather_options *o, struct facts *ret)
{
    const char *root = o->driver_root ? o->driver_root : getenv("DIVVY_DRIVER_ROOT");
    root = root && root[0] ? root : "/";
    collect_caller(ret);
    collect_programs(ret);
    collect_tools(ret);
    gather_driver(o, ret);
    gather_gpu_clients(root, ret);
    gather_system(root, ret);
    drop_ignored(o, ret);
    gather_integrations(root, ret);
}
