/* Sends and parses packets of the supervisor's socket. */
#include "client/rpc/supervisor_packet.h"

#include "base/cleanup.h"
#include "base/net/unix_socket.h"
#include "base/text.h"
#include "core/job/job_json.h"

int packet_send(int sock, enum attach_type type, const void *body, size_t len, const int streams[3])
{
    struct attach_header head = { .type = type };
    AUTO(text) struct text packet = TEXT_INIT;
    text_addn(&packet, &head, sizeof head);
    text_addn(&packet, body, len);
    return unix_socket_send(sock, packet.buf, packet.len, streams, streams ? 3 : 0, 0);
}

int packet_parse_exit(const char *text, size_t len, struct job_exit *ret, struct err *e)
{
    auto_json json_t *j = NULL;
    int r = json_parse(text, len, "the job's exit status", &j, e);
    return r < 0 ? r : exit_from_json(j, ret, e);
}
