#include "cmd/replica/open_connections.h"

#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/cleanup.h"

#define REPLY_BYTES 32768 /* the most that the kernel sends at once */
/* A server that never closes such connections must not fill the sample with them. */
#define ABANDONED_MAX (OPEN_SAMPLE_MAX / 2)

struct count {
    const char *path;
    uint32_t own[2]; /* inodes; 0: none */
    bool listening;
    int clients;
    struct open_sample before, now;
    size_t remaining; /* of `before` */
    size_t abandoned; /* in `now`: without a client */
};

/* `peers` has inodes, with 0 for a client that has closed its end. */
static int count_peers(const struct count *c, const char *peers, size_t bytes)
{
    int clients = 0;
    for (uint32_t inode; bytes >= sizeof inode; bytes -= sizeof inode, peers += sizeof inode) {
        memcpy(&inode, peers, sizeof inode);
        clients += inode && inode != c->own[0] && inode != c->own[1];
    }
    return clients;
}

static bool was_sampled(const struct count *c, uint32_t inode)
{
    for (size_t i = 0; i < c->before.count; i++)
        if (c->before.inodes[i] == inode)
            return true;
    return false;
}

/*
 * A connection whose client has left remains, unless the server is alive enough to close it. It
 * stays in the sample, because the server may close it only after this count.
 */
static void sample_connection(struct count *c, uint32_t inode, bool has_client)
{
    bool known = was_sampled(c, inode);
    c->remaining += known;
    if (!inode || c->now.count == OPEN_SAMPLE_MAX)
        return;
    if (!has_client) {
        if (!known || c->abandoned == ABANDONED_MAX)
            return;
        c->abandoned++;
    }
    c->now.inodes[c->now.count++] = inode;
}

/* An accepted socket has its listener's name. */
static void add_socket(struct count *c, const char *message, size_t bytes)
{
    struct unix_diag_msg socket;
    struct rtattr a;
    bool named = false;
    int clients = 0;
    if (bytes < sizeof socket)
        return;
    memcpy(&socket, message, sizeof socket);
    for (size_t at = sizeof socket; at + sizeof a <= bytes; at += RTA_ALIGN(a.rta_len)) {
        memcpy(&a, message + at, sizeof a);
        if (a.rta_len < sizeof a || at + a.rta_len > bytes)
            break;
        const char *data = message + at + sizeof a;
        size_t len = a.rta_len - sizeof a;
        if (a.rta_type == UNIX_DIAG_NAME)
            named = strnlen(data, len) == strlen(c->path) && !strncmp(data, c->path, len);
        if (a.rta_type == UNIX_DIAG_PEER || a.rta_type == UNIX_DIAG_ICONS)
            clients += count_peers(c, data, len);
    }
    c->listening = c->listening || (named && socket.udiag_state == TCP_LISTEN);
    c->clients += named ? clients : 0;
    if (named && socket.udiag_state != TCP_LISTEN)
        sample_connection(c, socket.udiag_ino, clients > 0);
}

/* Returns 1 if more replies follow. */
static int add_reply(struct count *c, const char *reply, size_t bytes)
{
    struct nlmsghdr head;
    for (size_t at = 0; at + sizeof head <= bytes; at += NLMSG_ALIGN(head.nlmsg_len)) {
        memcpy(&head, reply + at, sizeof head);
        if (head.nlmsg_type == NLMSG_DONE)
            return 0;
        if (head.nlmsg_type != SOCK_DIAG_BY_FAMILY || head.nlmsg_len < sizeof head ||
            at + head.nlmsg_len > bytes)
            return -EPROTO;
        add_socket(c, reply + at + sizeof head, head.nlmsg_len - sizeof head);
    }
    return 1;
}

static int list_sockets(struct count *c)
{
    struct {
        struct nlmsghdr head;
        struct unix_diag_req body;
    } request = {
        .head = { .nlmsg_len = sizeof request,
                  .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                  .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP },
        .body = { .sdiag_family = AF_UNIX,
                  .udiag_states = 1 << TCP_LISTEN | 1 << TCP_ESTABLISHED,
                  .udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_PEER | UDIAG_SHOW_ICONS },
    };
    auto_close int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (fd < 0 || send(fd, &request, sizeof request, 0) < 0)
        return -errno;
    int r = 1;
    while (r > 0) {
        char reply[REPLY_BYTES];
        ssize_t n = recv(fd, reply, sizeof reply, 0);
        r = n > 0 ? add_reply(c, reply, (size_t)n) : -EIO;
    }
    return r;
}

bool open_connections_supported(void)
{
    return list_sockets(&(struct count){ .path = "" }) == 0;
}

int open_connections_count(const char *path, const int own_fds[2], struct open_sample *sample)
{
    struct count c = { .path = path, .before = *sample };
    for (int i = 0; i < 2; i++) {
        struct stat st;
        if (own_fds[i] >= 0 && fstat(own_fds[i], &st) == 0)
            c.own[i] = (uint32_t)st.st_ino;
    }
    int r = list_sockets(&c);
    if (r < 0)
        return r;
    *sample = c.now;
    sample->completed = c.remaining < c.before.count;
    return c.listening ? c.clients : -ENOENT;
}
