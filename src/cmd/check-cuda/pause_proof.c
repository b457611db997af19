#include "cmd/check-cuda/pause_proof.h"

#include <dlfcn.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/text.h"
#include "core/health/cuda_start.h"
#include "core/job/pause/pause_rules.h"
#include "host/checkpoint/checkpointer.h"
#include "host/cuda/memory.h"
#include "host/driver/closed_nodes.h"

#define PATTERN_WORDS 65536
#define PROBE_WAIT_MS 15000

/* ---- the probe ---- */

struct probe {
    CUresult (*init)(unsigned int flags);
    CUresult (*get_device)(int *ret_device, int ordinal);
    CUresult (*create_context)(void **ret_context, unsigned int flags, int device);
    CUresult (*allocate)(CUdeviceptr *ret_memory, size_t bytes);
    CUresult (*write)(CUdeviceptr to, const void *from, size_t bytes);
    CUresult (*read)(void *to, CUdeviceptr from, size_t bytes);
    bool is_initialized;
};

static bool find_functions(void *library, struct probe *p)
{
    const struct {
        const char *name;
        void *function;
    } wanted[] = {
        { "cuInit", (void *)&p->init },
        { "cuDeviceGet", (void *)&p->get_device },
        { "cuCtxCreate_v2", (void *)&p->create_context },
        { "cuMemAlloc_v2", (void *)&p->allocate },
        { "cuMemcpyHtoD_v2", (void *)&p->write },
        { "cuMemcpyDtoH_v2", (void *)&p->read },
    };
    for (size_t i = 0; i < ARRAY_LEN(wanted); i++) {
        void *symbol = dlsym(library, wanted[i].name);
        if (!symbol)
            return false;
        memcpy(wanted[i].function, (void *)&symbol, sizeof symbol);
    }
    return true;
}

static void initialize(void *arg)
{
    struct probe *p = arg;
    p->is_initialized = p->init(0) == CUDA_SUCCESS;
}

static bool open_gpu(const struct cuda_request *r, struct probe *p)
{
    auto_free char *node = text_fmt("nvidia%" PRIu32, r->minor);
    void *context = NULL;
    int device = 0;
    if (r->cgroup_root[0] ||
        !closed_nodes_run(r->driver_root, (char *[]){ node, NULL }, initialize, p))
        initialize(p);
    return p->is_initialized && p->get_device(&device, 0) == CUDA_SUCCESS &&
           p->create_context(&context, 0, device) == CUDA_SUCCESS;
}

/* Sends a byte when the pattern is on the GPU, and checks that after it has received one. */
static bool run_probe(const struct cuda_request *r, void *library, int socket)
{
    static uint32_t pattern[PATTERN_WORDS], found[PATTERN_WORDS];
    struct probe p = {};
    CUdeviceptr memory = 0;
    char byte = 0;
    for (uint32_t i = 0; i < PATTERN_WORDS; i++)
        pattern[i] = ~i * i;
    if (!find_functions(library, &p) || !open_gpu(r, &p))
        return false;
    if (p.allocate(&memory, sizeof pattern) || p.write(memory, pattern, sizeof pattern))
        return false;
    if (write(socket, &byte, 1) != 1 || TEMP_FAILURE_RETRY(read(socket, &byte, 1)) != 1)
        return false;
    return p.read(found, memory, sizeof found) == CUDA_SUCCESS &&
           memcmp(found, pattern, sizeof pattern) == 0;
}

/* ---- the cycle ---- */

static int try_cycle(const struct cuda_request *r, struct timed_child *probe, struct err *e)
{
    AUTO(checkpointer)
    struct checkpointer c = { .pids = &probe->pid,
                              .pid_count = 1,
                              .driver_root = r->driver_root,
                              .gpu_uuid = r->uuid,
                              .gpu_minor = r->minor,
                              .env = environ,
                              .limit_us = pause_copy_limit_us(0) / 2, /* within the check's own */
                              .child = TIMED_CHILD_INIT };
    if (checkpointer_move_out(&c, e) != CHECKPOINT_DONE)
        return -EIO;
    (void)kill(probe->pid, SIGSTOP); /* as for a job; its result shows if it has died */
    if (checkpointer_move_back(&c, e) != CHECKPOINT_DONE)
        return -EIO;
    if (write(probe->fd, "", 1) != 1 || timed_child_wait(probe, PROBE_WAIT_MS) != 0)
        return err_set(e, -EIO, "the probe's GPU memory did not come back unchanged");
    return 0;
}

void pause_proof_run(const struct cuda_request *r, void *library)
{
    AUTO(timed_child) struct timed_child probe = TIMED_CHILD_INIT;
    struct err e = ERR_INIT;
    char byte = 0;
    if (timed_child_fork(&probe, NULL) == 0)
        _exit(!run_probe(r, library, probe.fd));
    if (!timed_child_responds(&probe, PROBE_WAIT_MS) || !timed_child_read(&probe, &byte, 1))
        return;
    (void)signal(SIGPIPE, SIG_IGN); /* cannot fail */
    int code = try_cycle(r, &probe, &e);
    (void)dprintf(STDOUT_FILENO, CUDA_PAUSE_REPORT "%s\n", code < 0 ? e.text : CUDA_PAUSE_WORKS);
}
