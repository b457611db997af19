/*
 * The stand-in's entry points: the functions of the C library through which NVIDIA's libraries
 * reach the kernel module. They call the C library's own for everybody else (paths.h).
 */
#undef _FORTIFY_SOURCE /* it would define some of these functions */

#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>

#include "base/cleanup.h"

#include "events.h"
#include "gpus.h"
#include "ioctls.h"
#include "nodes.h"
#include "paths.h"
#include "pci.h"
#include "trace.h"

#define EXPORT __attribute__((visibility("default")))
#define CALLER __builtin_return_address(0)

/* For rare calls. The others make the system call, which is also safe after fork. */
#define NEXT(function) ((__typeof__(&(function)))dlsym(RTLD_NEXT, #function))

#define EXIT_REFUSED 126
#define EVENT_POLL_MS 20
#define LOADED_MODULES "nvidia_uvm 4096 0 - Live 0x0\nnvidia 4096 1 nvidia_uvm, Live 0x0\n"

/* NVIDIA's libraries were linked with a C library that still had these, and no header has them. */
int __xstat(int version, const char *path, struct stat *st);
int __xstat64(int version, const char *path, struct stat *st);
int __xmknod(int version, const char *path, mode_t mode, dev_t *device);
int iopl(int level);

/* Whatever the stand-in misses reaches the kernel, so it must never see the host's devices. */
__attribute__((constructor)) static void require_namespace(void)
{
    int saved = errno;
    if (syscall(SYS_faccessat, AT_FDCWD, INSTALLED "/version", F_OK) < 0) {
        dprintf(STDERR_FILENO, "The stand-in for NVIDIA's kernel module runs only in the private "
                               "mount namespace of tests/nvidia/host.\n");
        _exit(EXIT_REFUSED);
    }
    errno = saved;
}

static int with_errno(int rc)
{
    if (rc < 0)
        errno = -rc;
    return rc < 0 ? -1 : rc;
}

/* ---- paths ---- */

static int open_for(const void *caller, const char *path, int flags, va_list more)
{
    bool has_mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
    mode_t mode = has_mode ? va_arg(more, mode_t) : 0;
    auto_free char *moved = paths_move(path, caller);
    if (moved && gpus_enter()) {
        bool is_node = nodes_is_path(path);
        int fd = is_node ? nodes_open(path, flags, paths_caller(caller) == CALLER_CUDA)
                         : pci_open_config(path);
        gpus_leave();
        if (is_node || fd >= 0)
            return with_errno(fd);
    }
    return (int)syscall(SYS_openat, AT_FDCWD, moved ? moved : path, flags, mode);
}

EXPORT int open(const char *path, int flags, ...)
{
    va_list more;
    va_start(more, flags);
    int fd = open_for(CALLER, path, flags, more);
    va_end(more);
    return fd;
}

EXPORT int open64(const char *path, int flags, ...) __attribute__((alias("open")));

EXPORT FILE *fopen(const char *path, const char *mode)
{
    auto_free char *moved = paths_move(path, CALLER);
    if (!moved || !gpus_enter())
        return NEXT(fopen)(moved ? moved : path, mode);
    FILE *stream;
    if (text_same(path, "/proc/modules")) {
        stream = fmemopen(LOADED_MODULES, strlen(LOADED_MODULES), "r");
    } else if (pci_is_control_file(path)) {
        stream = pci_open_control_file(path);
    } else if (nodes_is_path(path)) {
        int fd = with_errno(nodes_open(path, O_RDONLY, paths_caller(CALLER) == CALLER_CUDA));
        stream = fd < 0 ? NULL : fdopen(fd, "r");
    } else {
        stream = NEXT(fopen)(moved, mode);
    }
    gpus_leave();
    return stream;
}

EXPORT FILE *fopen64(const char *path, const char *mode) __attribute__((alias("fopen")));

EXPORT int access(const char *path, int mode)
{
    auto_free char *moved = paths_move(path, CALLER);
    if (moved && gpus_enter()) {
        /* Without initstate, the library would run modprobe. */
        bool exists = pci_is_control_file(path) || text_ends(path, "/initstate");
        gpus_leave();
        if (exists)
            return 0;
    }
    return (int)syscall(SYS_faccessat, AT_FDCWD, moved ? moved : path, mode);
}

EXPORT int __xstat(int version, const char *path, struct stat *st)
{
    (void)version;
    auto_free char *moved = paths_move(path, CALLER);
    int rc = stat(moved ? moved : path, st);
    if (rc == 0 && moved && nodes_is_path(path) && gpus_enter()) {
        nodes_disguise(path, st);
        gpus_leave();
    }
    return rc;
}

EXPORT int __xstat64(int version, const char *path, struct stat *st)
    __attribute__((alias("__xstat")));

EXPORT char *realpath(const char *path, char *ret_path)
{
    auto_free char *moved = paths_move(path, CALLER);
    if (moved && gpus_enter()) {
        const char *driver = pci_driver_link(path);
        gpus_leave();
        if (driver)
            return ret_path ? strcpy(ret_path, driver) : text_dup(driver);
    }
    return NEXT(realpath)(moved ? moved : path, ret_path);
}

EXPORT DIR *opendir(const char *path)
{
    auto_free char *moved = paths_move(path, CALLER);
    return NEXT(opendir)(moved ? moved : path);
}

EXPORT int scandir(const char *path, struct dirent ***ret_list,
                   int (*filter)(const struct dirent *),
                   int (*compare)(const struct dirent **, const struct dirent **))
{
    auto_free char *moved = paths_move(path, CALLER);
    return NEXT(scandir)(moved ? moved : path, ret_list, filter, compare);
}

EXPORT int scandir64(const char *path, struct dirent64 ***ret_list,
                     int (*filter)(const struct dirent64 *),
                     int (*compare)(const struct dirent64 **, const struct dirent64 **))
{
    auto_free char *moved = paths_move(path, CALLER);
    return NEXT(scandir64)(moved ? moved : path, ret_list, filter, compare);
}

/* ---- the library's repairs of device nodes, which are dropped: the simulator owns them ---- */

static bool is_repair(const char *path, const void *caller)
{
    auto_free char *moved = paths_move(path, caller);
    return moved != NULL;
}

EXPORT int __xmknod(int version, const char *path, mode_t mode, dev_t *device)
{
    (void)version;
    return is_repair(path, CALLER) ? 0 : mknod(path, mode, *device);
}

EXPORT int chmod(const char *path, mode_t mode)
{
    return is_repair(path, CALLER) ? 0 : fchmodat(AT_FDCWD, path, mode, 0);
}

EXPORT int chown(const char *path, uid_t user, gid_t group)
{
    return is_repair(path, CALLER) ? 0 : fchownat(AT_FDCWD, path, user, group, 0);
}

EXPORT int mkdir(const char *path, mode_t mode)
{
    return is_repair(path, CALLER) ? 0 : mkdirat(AT_FDCWD, path, mode);
}

EXPORT int symlink(const char *target, const char *path)
{
    return is_repair(path, CALLER) ? 0 : symlinkat(target, AT_FDCWD, path);
}

EXPORT int remove(const char *path)
{
    return is_repair(path, CALLER) ? 0 : NEXT(remove)(path);
}

/* ---- descriptors ---- */

EXPORT int ioctl(int fd, unsigned long request, ...)
{
    va_list more;
    va_start(more, request);
    void *argument = va_arg(more, void *);
    va_end(more);
    if (!nodes_find(fd) || !gpus_enter())
        return (int)syscall(SYS_ioctl, fd, request, argument);
    int rc = ioctls_serve(fd, request, argument);
    gpus_leave();
    trace_delay_request();
    return with_errno(rc);
}

/* A child's copy of the descriptor is not the last one. */
static void release(int fd)
{
    const struct node *node = nodes_find(fd);
    if (!node || node->opener != getpid() || !gpus_enter())
        return;
    objects_free_descriptor(fd);
    nodes_forget(fd);
    gpus_leave();
}

EXPORT int close(int fd)
{
    release(fd);
    return (int)syscall(SYS_close, fd);
}

EXPORT int fclose(FILE *stream)
{
    int saved = errno;
    release(fileno(stream));
    errno = saved;
    return NEXT(fclose)(stream);
}

/* Registers and shared buffers read as zeros. */
EXPORT void *mmap(void *address, size_t size, int protection, int flags, int fd, off_t offset)
{
    if (nodes_find(fd)) {
        flags = (flags & MAP_FIXED) | MAP_PRIVATE | MAP_ANONYMOUS;
        fd = -1;
        offset = 0;
    }
    return (void *)syscall(SYS_mmap, address, size, protection, flags, fd, offset);
}

EXPORT void *mmap64(void *address, size_t size, int protection, int flags, int fd, off64_t offset)
    __attribute__((alias("mmap")));

static int poll_kernel(struct pollfd *list, nfds_t count, int timeout_ms)
{
    struct timespec timeout = { timeout_ms / 1000, timeout_ms % 1000 * 1000000L };
    return ppoll(list, count, timeout_ms < 0 ? NULL : &timeout, NULL);
}

/* nvidia_poll */
static int poll_nodes(struct pollfd *list, nfds_t count)
{
    int ready = 0;
    gpus_enter();
    for (nfds_t i = 0; i < count; i++) {
        list[i].revents = events_are_pending(list[i].fd) ? POLLIN | POLLPRI : 0;
        ready += list[i].revents != 0;
    }
    gpus_leave();
    return ready;
}

/* glibc 2.36 declares that poll only writes to the list. */
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif

/* NVML polls nodes only together with other nodes. */
EXPORT int poll(struct pollfd *list, nfds_t count, int timeout_ms)
{
    if (count == 0 || !nodes_find(list[0].fd))
        return poll_kernel(list, count, timeout_ms);
    for (;;) {
        int ready = poll_nodes(list, count);
        if (ready > 0 || timeout_ms == 0)
            return ready;
        int step_ms = timeout_ms > 0 && timeout_ms < EVENT_POLL_MS ? timeout_ms : EVENT_POLL_MS;
        if (poll_kernel(NULL, 0, step_ms) < 0)
            return -1;
        if (timeout_ms > 0)
            timeout_ms -= step_ms;
    }
}

/* ---- privileges ---- */

/* NVML resets a GPU only for root. Without root, the machine's owner takes that part. */
EXPORT uid_t geteuid(void)
{
    uid_t user = (uid_t)syscall(SYS_geteuid);
    if (user == 0 || !gpus_machine() || paths_caller(CALLER) != CALLER_NVML)
        return user;
    return machine_is_writable(gpus_machine()) ? 0 : user;
}

/* Where sysfs lacks a PCI device, the library would look for it through the host's I/O ports. */
EXPORT int iopl(int level)
{
    (void)level;
    return with_errno(-EPERM);
}
