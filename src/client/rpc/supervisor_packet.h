/*
 * supervisor_packet.h - one message to or from a job's supervisor. Inside client.
 *
 * The wire format stands in core/proto/attach_protocol.h; what is said in which order
 * is told by those who say it (attach.h).
 */
#ifndef DIVVY_CLIENT_RPC_SUPERVISOR_PACKET_H
#define DIVVY_CLIENT_RPC_SUPERVISOR_PACKET_H

#include "core/proto/attach_protocol.h"
#include "core/job/job.h"

struct packet {
    struct attach_header head;
    char body[ATTACH_BODY_MAX];
};

/* `streams`: three descriptors to pass along (borrowed), or NULL. Negative errno, as sendmsg. */
int packet_send(int sock, enum attach_type type, const void *body, size_t len,
                const int streams[3]);

/* The body of an ATTACH_EXIT. -EINVAL. */
int packet_parse_exit(const char *text, size_t len, struct job_exit *ret, struct err *e);

#endif
