#include "cmd/check-cuda/check.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/subprocess.h"
#include "cmd/check-cuda/pause_proof.h"
#include "core/health/cuda_start.h"
#include "host/cgroup/device_filter.h"
#include "host/driver/closed_nodes.h"
#include "host/driver/create_device_nodes.h"
#include "host/grant/grant.h"

#define LIBCUDA "libcuda.so.1"
#define MODPROBE_US (20 * CLOCK_SECOND)
#define UVM_POLLS 150
#define UVM_POLL_NS (20L * 1000 * 1000)

/* ---- what a job cannot do itself ---- */

static void load_uvm(const char *driver_root, bool await)
{
    static const char *const commands[][4] = {
        { "/usr/bin/nvidia-modprobe", "-c", "0", "-u" },
        { "/sbin/modprobe", "nvidia-uvm" },
        { "/usr/bin/modprobe", "nvidia-uvm" },
    };
    for (int i = 0; await && i < UVM_POLLS && !driver_uvm_is_loaded(driver_root); i++)
        (void)nanosleep(&(struct timespec){ .tv_nsec = UVM_POLL_NS }, NULL); /* may end early */
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (driver_uvm_is_loaded(driver_root))
            return;
        AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
        auto_free char *program = file_under(driver_root, commands[i][0]);
        char *const argv[] = { program, (char *)(uintptr_t)commands[i][1],
                               (char *)(uintptr_t)commands[i][2], (char *)(uintptr_t)commands[i][3],
                               NULL };
        struct subprocess run = { .argv = argv, .limit_us = MODPROBE_US, .tied = true };
        (void)subprocess_run(&run, &end, NULL); /* only the effect counts */
    }
}

static int prepare_nodes(const struct cuda_request *r, struct grant *g, struct err *e)
{
    AUTO(device_numbers) struct device_numbers n = {};
    bool slice = r->gi != NOT_AN_INSTANCE;
    struct gpu gpu = { .minor = r->minor, .mig_now = slice };
    struct allocation part = { .kind = slice ? ALLOCATION_SLICE : ALLOCATION_GPU,
                               .gi = r->gi,
                               .ci = r->ci };
    int code = device_numbers_read(r->driver_root, &n, e);
    if (code == 0)
        code = grant_allocation(&n, &gpu, &part, g, e);
    grant_common_nodes(&n, g);
    for (size_t i = 0; i < g->count; i++)
        (void)driver_node_make(r->driver_root, &g->nodes[i],
                               NULL);    /* cuInit then fails, as in a job */
    return r->cgroup_root[0] ? code : 0; /* only the filter needs the list */
}

/* ---- a job's restrictions ---- */

static int make_cgroup(const struct cuda_request *r, const struct grant *g, struct cgroup *ret,
                       struct err *e)
{
    AUTO(cgroup_host) struct cgroup_host host = { .kind = CGROUP_NONE };
    struct device_filter filter = {};
    auto_free char *name = text_fmt("cuda-%d", (int)getpid());
    cgroup_host_detect(NULL, NULL, &host);
    int code = device_filter_deny_driver(&filter, r->driver_root, e);
    for (size_t i = 0; code >= 0 && i < g->count; i++)
        code = device_filter_grant(&filter, g->nodes[i].major, g->nodes[i].minor, e);
    if (code >= 0)
        code = cgroup_create(&host, r->cgroup_root, name, 1, ret, e);
    if (code >= 0 && device_filter_attach(&filter, ret, 0, e) == ISOLATION_NONE)
        return -ENOTSUP;
    return code;
}

static int restrict_self(const struct cgroup *c, struct err *e)
{
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = { { 0 } };
    int procs[CGROUP_HIERARCHIES];
    int count = c->kind == CGROUP_NONE ? 0 : cgroup_procs_fds(c, 0, true, procs, e);
    for (int i = 0; i < count; i++)
        if (write(procs[i], "0", 1) < 0)
            return err_sys(e, "cannot enter its cgroup");
    if (count < 0)
        return count;
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 || syscall(SYS_capset, &header, none) < 0)
        return err_sys(e, "cannot drop its privileges");
    return 0;
}

/* ---- cuInit ---- */

static void *open_libcuda(const char *nvml)
{
    const char *slash = strrchr(nvml, '/');
    auto_free char *beside = slash ? text_fmt("%.*s/" LIBCUDA, (int)(slash - nvml), nvml) : NULL;
    void *library = beside ? dlopen(beside, RTLD_NOW | RTLD_LOCAL) : NULL;
    return library ? library : dlopen(LIBCUDA, RTLD_NOW | RTLD_LOCAL);
}

/* A job's user may have access that this process lacks, as through the group of the nodes. */
static int check_access(const char *driver_root, const struct grant *g, struct err *e)
{
    for (size_t i = 0; i < g->count; i++) {
        auto_free char *path = file_under(driver_root, g->nodes[i].path);
        int mode = g->nodes[i].mode & 0222 ? O_RDWR : O_RDONLY;
        auto_close int fd = open(path, mode | O_CLOEXEC | O_NONBLOCK);
        if (fd < 0 && (errno == EACCES || errno == EPERM))
            return err_sys(e, "cannot open %s", path);
    }
    return 0;
}

struct cuda_calls {
    int (*init)(unsigned int);
    int (*get_device)(int *, int);
    int (*create_context)(void **, unsigned int, int); /* NULL: none is created */
    int init_result, context_result;
};

static void find_function(void *library, const char *name, void *ret_function)
{
    void *symbol = library ? dlsym(library, name) : NULL;
    memcpy(ret_function, &symbol, sizeof symbol);
}

/* The context ends with the process. */
static void run_calls(void *arg)
{
    struct cuda_calls *c = arg;
    void *context = NULL;
    int device = 0;
    c->init_result = c->init(0);
    if (c->init_result < 0) /* as old stubs answer */
        c->init_result = CUDA_STUB_LIBRARY;
    if (c->init_result == 0 && c->create_context && c->get_device && c->get_device(&device, 0) == 0)
        c->context_result = c->create_context(&context, 0, device);
}

/* cuInit opens every GPU that it may, so without a device filter the others are closed here. */
static void make_calls(const struct cuda_request *r, struct cuda_calls *c)
{
    auto_free char *node = text_fmt("nvidia%" PRIu32, r->minor);
    if (r->cgroup_root[0] ||
        !closed_nodes_run(r->driver_root, (char *[]){ node, NULL }, run_calls, c))
        run_calls(c);
}

/* If this cannot be written, the result is unknown. */
static void report(void *library, const struct cuda_calls *c)
{
    Dl_info info;
    bool found = dladdr(dlsym(library, "cuInit"), &info);
    auto_free char *path = found ? realpath(info.dli_fname, NULL) : NULL;
    if (path)
        (void)dprintf(STDOUT_FILENO, CUDA_LIBRARY_REPORT "%s\n", path);
    (void)dprintf(STDOUT_FILENO, CUDA_START_REPORT "%d\n", c->init_result);
    if (c->context_result != CUDA_NOT_CALLED)
        (void)dprintf(STDOUT_FILENO, CUDA_CONTEXT_REPORT "%d\n", c->context_result);
}

/* Root's jobs keep the capability that overrides a file's mode, but not a device cgroup. */
static bool jobs_are_denied_too(int access_error)
{
    if (access_error == -EACCES)
        return geteuid() != 0;
    return access_error == -EPERM;
}

static int call_cuda(const struct cuda_request *r, const struct grant *g, struct err *e)
{
    /* A site's own MPS daemon would start a server for this client, and that takes GPU memory. */
    if (setenv("CUDA_VISIBLE_DEVICES", r->uuid, 1) < 0 ||
        setenv("CUDA_MPS_PIPE_DIRECTORY", "/nonexistent", 1) < 0 ||
        setenv("CUDA_CACHE_DISABLE", "1", 1) < 0)
        return err_sys(e, "cannot set its environment");
    void *library = open_libcuda(r->nvml);
    struct cuda_calls c = { .context_result = CUDA_NOT_CALLED };
    find_function(library, "cuInit", (void *)&c.init);
    find_function(library, "cuDeviceGet", (void *)&c.get_device);
    if (r->context)
        find_function(library, "cuCtxCreate_v2", (void *)&c.create_context);
    if (!library || !c.init)
        return err_set(e, -ENOENT, "this host has no usable " LIBCUDA);
    if (r->pause)
        pause_proof_run(r, library);
    make_calls(r, &c);
    int code = c.init_result || c.context_result > 0 ? check_access(r->driver_root, g, e) : 0;
    if (code == 0)
        report(library, &c);
    if (jobs_are_denied_too(code) && c.init_result)
        (void)dprintf(STDOUT_FILENO, CUDA_DENIED_REPORT "%d\n", c.init_result);
    return code;
}

static int exit_status(int code, const struct err *e)
{
    if (code < 0)
        (void)dprintf(STDOUT_FILENO, "%s\n", e->text); /* there is no other way to report it */
    return code < 0;
}

/* SIGTERM ends only the inner process, so that this one can remove the cgroup. */
static int wait_for(pid_t pid, struct err *e)
{
    sigset_t pending;
    int status = 0;
    if (sigpending(&pending) == 0 && sigismember(&pending, SIGTERM))
        (void)kill(pid, SIGTERM); /* it may have arrived before the fork */
    if (waitpid(pid, &status, 0) < 0)
        return err_sys(e, "cannot wait for cuInit");
    if (WIFSIGNALED(status))
        return err_set(e, -EIO, "cuInit was ended by signal %d", WTERMSIG(status));
    return WEXITSTATUS(status);
}

int cuda_check_run(const struct cuda_request *r)
{
    AUTO(grant) struct grant g = {};
    AUTO(cgroup) struct cgroup c = CGROUP_INIT;
    struct err e = ERR_INIT;
    sigset_t term;
    load_uvm(r->driver_root, r->await_uvm);
    int code = prepare_nodes(r, &g, &e);
    (void)sigemptyset(&term); /* cannot fail, nor can the next two */
    (void)sigaddset(&term, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &term, NULL);
    if (code >= 0 && r->cgroup_root[0])
        code = make_cgroup(r, &g, &c, &e);
    pid_t pid = code < 0 ? -1 : fork();
    if (pid == 0) {
        (void)sigprocmask(SIG_UNBLOCK, &term, NULL); /* cannot fail */
        code = restrict_self(&c, &e);
        _exit(exit_status(code < 0 ? code : call_cuda(r, &g, &e), &e));
    }
    if (code >= 0)
        code = pid < 0 ? err_sys(&e, "cannot start a process") : wait_for(pid, &e);
    if (c.kind != CGROUP_NONE)
        (void)cgroup_remove(&c, NULL); /* an empty leftover is harmless */
    return code < 0 ? exit_status(code, &e) : code;
}
