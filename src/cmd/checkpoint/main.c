/*
 * divvy-checkpoint: the child of host/checkpoint/checkpointer.h. It is a program of its own because
 * the supervisor is linked statically, and cannot load libcuda.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/proc.h"
#include "base/strv.h"
#include "base/text.h"
#include "cmd/checkpoint/moves.h"
#include "host/checkpoint/mappings.h"
#include "host/driver/closed_nodes.h"

#define MAPS_BYTES_MAX (64u << 20)

enum { ARG_DRIVER_ROOT = 1, ARG_MINOR, ARG_LIBRARY, ARG_PIDS };

static const char usage[] = "Usage: divvy-checkpoint DRIVER_ROOT MINOR LIBCUDA PID...\n"
                            "Moves the GPU memory of processes to RAM and back.\n"
                            "Divvy starts it; do not run it by hand.\n";

/* ---- the processes ---- */

static char *read_maps(pid_t pid)
{
    auto_free char *path = text_fmt("/proc/%d/maps", (int)pid);
    char *maps = NULL;
    return file_read(AT_FDCWD, path, MAPS_BYTES_MAX, &maps, NULL, NULL) < 0 ? NULL : maps;
}

static int check_apart(const struct moves *m, struct err *e)
{
    char **all = NULL;
    int r = 0;
    for (size_t i = 0; r == 0 && m->count > 1 && i < m->count; i++) {
        auto_free char *maps = read_maps(m->pids[i]);
        if (!maps)
            r = err_set(e, -EACCES, "its process %d cannot be examined", (int)m->pids[i]);
        for (size_t k = 0; r == 0 && k < i; k++)
            if (mappings_may_share_gpu_memory(maps, all[k]))
                r = err_set(e, -ENOTSUP, "its processes %d and %d may share GPU memory",
                            (int)m->pids[k], (int)m->pids[i]);
        strv_add(&all, maps ? maps : "");
    }
    strv_free(all);
    return r;
}

/* Its tracer is suspended, so it would never answer the driver. */
static int check_untraced(const struct moves *m, struct err *e)
{
    for (size_t i = 0; i < m->count; i++) {
        auto_free char *status = proc_read(m->pids[i], "status", NULL);
        const char *tracer = proc_status_value(status, "TracerPid");
        if (tracer && strtol(tracer, NULL, 10))
            return err_set(e, -EBUSY, "its process %d runs under a debugger", (int)m->pids[i]);
    }
    return 0;
}

static char *find_library(const struct moves *m)
{
    for (size_t i = 0; i < m->count; i++) {
        auto_free char *maps = read_maps(m->pids[i]);
        char *path = maps ? mappings_find_libcuda(maps) : NULL;
        if (path)
            return path;
    }
    return NULL;
}

/* ---- the driver ---- */

struct initialization {
    CUresult (*init)(unsigned int flags);
    CUresult result;
};

static void initialize(void *arg)
{
    struct initialization *i = arg;
    i->result = i->init(0);
}

static int find_functions(void *library, struct moves *m, struct initialization *i, struct err *e)
{
    const struct {
        const char *name;
        void *function;
    } wanted[] = {
        { "cuInit", (void *)&i->init },
        { "cuCheckpointProcessLock", (void *)&m->lock },
        { "cuCheckpointProcessCheckpoint", (void *)&m->checkpoint },
        { "cuCheckpointProcessRestore", (void *)&m->restore },
        { "cuCheckpointProcessUnlock", (void *)&m->unlock },
        { "cuCheckpointProcessGetState", (void *)&m->get_state },
    };
    for (size_t k = 0; k < ARRAY_LEN(wanted); k++) {
        void *symbol = dlsym(library, wanted[k].name);
        if (!symbol)
            return err_set(e, -ENOTSUP, "its libcuda has no %s", wanted[k].name);
        memcpy(wanted[k].function, (void *)&symbol, sizeof symbol);
    }
    return 0;
}

/* cuInit opens every GPU that it may, which would keep the others from changing their MIG mode. */
static int open_driver(char *const *argv, struct moves *m, struct err *e)
{
    struct initialization i = {};
    auto_free char *path = argv[ARG_LIBRARY][0] ? text_dup(argv[ARG_LIBRARY]) : find_library(m);
    if (!path)
        return err_set(e, -ENOENT,
                       "its libcuda has been replaced, or its processes cannot be examined");
    void *library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!library)
        return err_set(e, -ENOENT, "%s", dlerror());
    int r = find_functions(library, m, &i, e);
    if (r < 0)
        return r;
    auto_free char *node = text_fmt("nvidia%s", argv[ARG_MINOR]);
    if (!closed_nodes_run(argv[ARG_DRIVER_ROOT], (char *[]){ node, NULL }, initialize, &i))
        initialize(&i);
    return i.result == CUDA_SUCCESS ? 0 : err_set(e, -EIO, "cuInit returned %d", (int)i.result);
}

/* ---- requests ---- */

static void answer(enum checkpoint_result result, const struct err *e)
{
    /* The parent notices a failure. */
    (void)dprintf(STDOUT_FILENO, "%c%s\n", result, result == CHECKPOINT_DONE ? "" : e->text);
}

static void serve(const struct moves *m)
{
    for (enum checkpoint_request request; read(STDIN_FILENO, &request, sizeof request) > 0;) {
        struct err e = ERR_INIT;
        if (request == CHECKPOINT_BACK)
            answer(moves_back(m, &e), &e);
        else if (check_untraced(m, &e) < 0 || check_apart(m, &e) < 0)
            answer(CHECKPOINT_REFUSED, &e);
        else
            answer(moves_out(m, &e), &e);
    }
}

static bool parse_pids(char *const *words, pid_t *ret)
{
    for (uint64_t pid; *words; words++) {
        if (text_parse_u64(*words, 1, INT32_MAX, "PID", &pid, NULL) < 0)
            return false;
        *ret++ = (pid_t)pid;
    }
    return true;
}

int main(int argc, char **argv)
{
    struct err e = ERR_INIT;
    if (argc == 2 && text_same(argv[1], "--help"))
        return fputs(usage, stdout) < 0;
    if (argc == 2 && text_same(argv[1], "--version"))
        return printf("divvy-checkpoint %s\n", DIVVY_VERSION) < 0;
    auto_free pid_t *pids = mem_new((size_t)argc * sizeof *pids);
    if (argc <= ARG_PIDS || !parse_pids(argv + ARG_PIDS, pids)) {
        (void)fputs(usage, stderr); /* cannot report a failure */
        return 2;
    }
    struct moves m = { .pids = pids, .count = (size_t)(argc - ARG_PIDS) };
    int r = open_driver(argv, &m, &e);
    answer(r < 0 ? CHECKPOINT_REFUSED : CHECKPOINT_DONE, &e);
    if (r == 0)
        serve(&m);
    return r < 0;
}
