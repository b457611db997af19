#include "trace.h"

#include <fcntl.h>

#include "base/cleanup.h"

#include "gpus.h"

#define HOLD_POLL_MS 10

static int open_control(const char *name, int flags)
{
    auto_free char *path = text_fmt("%s/standin.%s", machine_dir(gpus_machine()), name);
    return open(path, flags | O_CLOEXEC);
}

void trace_add(const char *kind, const char *name, uint32_t gpu, uint32_t status)
{
    auto_close int fd = open_control("trace", O_WRONLY | O_APPEND);
    if (fd < 0)
        return;
    auto_free char *where = gpu == NO_GPU ? text_dup("-") : text_fmt("gpu%u", gpu);
    dprintf(fd, "%d %s %s %s %x\n", getpid(), kind, name, where, status);
}

void trace_add_number(const char *kind, uint32_t number, uint32_t gpu, uint32_t status)
{
    auto_free char *name = text_fmt("0x%x", number);
    trace_add(kind, name, gpu, status);
}

void trace_delay_request(void)
{
    char digits[16] = "";
    auto_close int fd = open_control("delay", O_RDONLY);
    if (fd >= 0 && read(fd, digits, sizeof digits - 1) > 0)
        usleep((useconds_t)strtoul(digits, NULL, 10));
}

static bool reset_is_held(void)
{
    auto_close int fd = open_control("hold-reset", O_PATH);
    return fd >= 0 && !machine_is_gone(gpus_machine());
}

void trace_hold_reset(void)
{
    while (reset_is_held())
        machine_sleep(HOLD_POLL_MS);
}
