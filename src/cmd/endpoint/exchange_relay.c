/* Moves the request to the replica, and the response to the client. */
#include "cmd/endpoint/exchange_internal.h"

#include <errno.h>
#include <sys/epoll.h>

#include "cmd/endpoint/own_responses.h"

static void replica_failed(struct exchange *c, const char *why)
{
    c->replica_failed = true;
    if (c->fetch) {
        exchange_close(c);
    } else if (c->response.state != RESPONSE_HEAD) {
        exchange_finish(c); /* the client sees that the body is short */
    } else if (!exchange_answer_monitoring(c, c->x->balancer.ready > 0)) {
        own_response_error(&c->client.out, &c->request, 502, why);
        c->x->status.refused += c->request.kind == REQUEST_ORDINARY;
        exchange_finish(c);
    }
}

static void response_ended(struct exchange *c)
{
    c->response_complete = true;
    exchange_note_response(c, NULL, 0);
    if (!c->fetch) {
        exchange_finish(c);
        return;
    }
    if (!c->trial && !c->asks_capacity)
        exchange_save_copy(c);
    exchange_close(c);
}

/* The server has no such path, but it answers, and its own checks pass. */
static void answer_health(struct exchange *c)
{
    text_clear(&c->client.out);
    own_response_health(&c->client.out, &c->request, "ready");
    exchange_finish(c);
}

static size_t fetch_bytes_max(const struct exchange *c)
{
    return c->asks_capacity ? LOAD_PAGE_BYTES_MAX : SAVED_MODELS_BYTES_MAX;
}

static void read_response(struct exchange *c)
{
    char data[BUFFER_BYTES];
    ssize_t n = recv(c->replica.fd, data, sizeof data, 0);
    if (n < 0 && errno == EAGAIN)
        return;
    if (c->scrape) {
        exchange_scrape_read(c, data, n > 0 ? (size_t)n : 0);
        return;
    }
    if (n <= 0) {
        if (c->response.state == RESPONSE_UNTIL_CLOSE)
            response_ended(c);
        else
            replica_failed(c, "The replica closed the connection without a response.");
        return;
    }
    if (!c->fetch)
        c->progress_us = c->x->now_us;
    if (c->response.state != RESPONSE_HEAD)
        exchange_note_response(c, data, (size_t)n);
    if (response_filter_feed(&c->response, &c->request, data, (size_t)n, &c->client.out) < 0)
        replica_failed(c, "The replica's response is not valid HTTP.");
    else if (c->request.kind == REQUEST_HEALTH && c->response.status == 404 &&
             c->response.state != RESPONSE_HEAD)
        answer_health(c);
    else if (c->fetch && c->client.out.len > fetch_bytes_max(c))
        exchange_close(c);
    else if (c->response.state == RESPONSE_COMPLETE)
        response_ended(c);
}

static bool reads_upgraded_client(const struct exchange *c)
{
    return c->response.state == RESPONSE_UPGRADED && !c->reader.active && !c->client.eof &&
           !peer_has_output(&c->replica);
}

static void read_upgraded_client(struct exchange *c)
{
    char data[BUFFER_BYTES];
    ssize_t n = recv(c->client.fd, data, sizeof data, 0);
    if (n < 0 && errno == EAGAIN)
        return;
    if (n > 0)
        text_addn(&c->replica.out, data, (size_t)n);
    else
        c->client.eof = true;
    c->progress_us = c->x->now_us;
}

static void write_request(struct exchange *c)
{
    struct peer *replica = &c->replica;
    if (peer_has_output(replica))
        exchange_note_request(c);
    if (replica->shut || peer_flush(replica) < 0) {
        /* It may have responded without reading the body. */
        replica->shut = true;
        replica->sent = 0;
        text_clear(&replica->out);
    }
    if (peer_has_output(replica))
        return;
    if (c->reader.paused) {
        c->progress_us = c->x->now_us;
        request_reader_resume(&c->reader);
    }
    /* Not for plain HTTP: many servers cancel a request whose connection is half-closed. */
    if (c->response.state == RESPONSE_UPGRADED && c->client.eof && !replica->shut) {
        (void)shutdown(replica->fd, SHUT_WR);
        replica->shut = true;
    }
}

static bool reads_replica(const struct exchange *c)
{
    return c->fetch || !peer_has_output(&c->client);
}

void exchange_relay(struct exchange *c)
{
    if ((c->client.ready & EPOLLIN) && reads_upgraded_client(c))
        read_upgraded_client(c);
    write_request(c);
    if ((c->replica.ready & (EPOLLIN | EPOLLHUP | EPOLLERR)) && reads_replica(c))
        read_response(c);
}

void exchange_write_response(struct exchange *c)
{
    ssize_t n = peer_flush(&c->client);
    if (n < 0) {
        exchange_close(c);
        return;
    }
    if (n > 0)
        c->progress_us = c->x->now_us;
    if (c->stage != FLUSHING || peer_has_output(&c->client))
        return;
    if (c->request_complete && !c->request.upgrade && !peer_has_unread_input(&c->client)) {
        exchange_close(c);
        return;
    }
    (void)shutdown(c->client.fd, SHUT_WR);
    exchange_enter(c, LINGERING);
}

void exchange_linger(struct exchange *c)
{
    char data[BUFFER_BYTES];
    ssize_t n = recv(c->client.fd, data, sizeof data, 0);
    if (n == 0 || (n < 0 && errno != EAGAIN))
        exchange_close(c);
}

uint32_t exchange_client_events(const struct exchange *c)
{
    if (c->stage == LINGERING)
        return EPOLLIN;
    uint32_t events = EPOLLERR | (peer_has_output(&c->client) ? EPOLLOUT : 0);
    if (c->stage == FLUSHING || c->client.eof)
        return events;
    if (c->response.state != RESPONSE_UPGRADED)
        return events | EPOLLRDHUP;
    return events | (reads_upgraded_client(c) ? EPOLLIN : 0);
}

uint32_t exchange_replica_events(const struct exchange *c)
{
    return (reads_replica(c) ? EPOLLIN : 0u) | (peer_has_output(&c->replica) ? EPOLLOUT : 0u);
}
