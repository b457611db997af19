#include "host/cgroup/device_program_cache.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/net/unix_socket.h"
#include "base/text.h"

#define PROGRAM_BYTES_MAX 4096 /* larger programs are not cached */

struct entry {
    void *insns; /* NULL: unused */
    size_t bytes;
    int fd;
};

static struct entry entries[DEVICE_PROGRAM_CACHE_ENTRIES];
static size_t oldest;
static int sockets[2] = { -1, -1 }; /* the parent reads [0], and children write [1] */

static const struct entry *find(const void *insns, size_t bytes)
{
    for (const struct entry *x = entries; x < entries + DEVICE_PROGRAM_CACHE_ENTRIES; x++)
        if (x->insns && x->bytes == bytes && memcmp(x->insns, insns, bytes) == 0)
            return x;
    return NULL;
}

static void add(const void *insns, size_t bytes, int fd)
{
    struct entry *x = &entries[oldest];
    oldest = (oldest + 1) % DEVICE_PROGRAM_CACHE_ENTRIES;
    if (x->insns)
        cleanup_close(&x->fd);
    free(x->insns);
    *x = (struct entry){ .insns = memcpy(mem_new(bytes), insns, bytes), .bytes = bytes, .fd = fd };
}

/* Returns false if no program is waiting. */
static bool receive_program(void)
{
    char insns[PROGRAM_BYTES_MAX];
    auto_close int fd = -1;
    ssize_t n = unix_socket_receive(sockets[0], insns, sizeof insns, MSG_TRUNC, &fd, 1);
    if (n <= 0 || fd < 0)
        return false;
    if ((size_t)n <= sizeof insns && !find(insns, (size_t)n))
        add(insns, (size_t)n, take_fd(fd));
    return true;
}

void device_program_cache_update(void)
{
    if (sockets[0] < 0 &&
        socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, sockets) < 0)
        return;
    while (receive_program())
        continue;
}

int device_program_cache_load(const char *name, const struct bpf_insn *insns, size_t count,
                              int *ret_fd, struct err *e)
{
    size_t bytes = count * sizeof *insns;
    const struct entry *known = find(insns, bytes);
    int fd = known ? fcntl(known->fd, F_DUPFD_CLOEXEC, 0) : -1;
    if (fd >= 0) {
        *ret_fd = fd;
        return 0;
    }
    int r = device_program_load(name, insns, count, ret_fd, e);
    if (r == 0 && sockets[1] >= 0) /* on failure the next child loads it again */
        (void)unix_socket_send(sockets[1], insns, bytes, ret_fd, 1, 0);
    return r;
}
