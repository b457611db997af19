#include "cmd/endpoint/exchange.h"

#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>

#include "base/cleanup.h"
#include "cmd/endpoint/own_responses.h"
#include "cmd/endpoint/response_filter.h"

#define BUFFER_BYTES ((size_t)65536)
#define ACCEPT_BATCH 32
#define HEAD_GRACE_US CLOCK_SECOND /* when its place is needed, or the endpoint is stopping */
#define LINGER_US (5 * CLOCK_SECOND)

enum stage {
    READING_HEAD,
    ROUTING, /* only until the next exchanges_advance */
    HELD,
    RELAYING,
    FLUSHING,  /* the rest of the response is in the client's buffer */
    LINGERING, /* closing with unread input would reset the connection and destroy the response */
    CLOSED,    /* freed once the reader has ended */
};

struct peer {
    struct exchange *exchange;
    int fd;
    uint32_t watched, ready; /* epoll events */
    struct text out;         /* to be sent to this peer */
    size_t sent;
    bool eof;  /* it will send nothing more */
    bool shut; /* it is sent nothing more */
};

struct exchange {
    struct request_reader reader; /* first: see exchange_of */
    struct exchanges *x;
    TAILQ_ENTRY(exchange) in_all, in_held, in_pending;
    bool pending;
    enum stage stage;
    struct peer client, replica;
    struct request request;
    struct response_filter response;
    char *credentials; /* of REQUEST_MODELS */
    uint64_t serial;   /* of the replica */
    int64_t held_since_us, relayed_since_us;
    int64_t progress_us; /* when the client last made progress, or the wait for it began */
    bool fetch;          /* the endpoint's own request for /v1/models, which has no client */
    bool request_complete;
    bool probed; /* the first byte of the response was sent in advance */
};

static struct exchange *exchange_of(struct request_reader *r)
{
    return (struct exchange *)r;
}

static void schedule(struct exchange *c)
{
    if (!c->pending)
        TAILQ_INSERT_TAIL(&c->x->pending, c, in_pending);
    c->pending = true;
}

static struct exchange *exchange_new(struct exchanges *x, int client)
{
    struct exchange *c = mem_new(sizeof *c);
    c->x = x;
    c->client = (struct peer){ .exchange = c, .fd = client, .out = TEXT_INIT };
    c->replica = (struct peer){ .exchange = c, .fd = -1, .out = TEXT_INIT };
    c->response = (struct response_filter)RESPONSE_FILTER_INIT;
    c->progress_us = x->now_us;
    TAILQ_INSERT_TAIL(&x->all, c, in_all);
    x->count++;
    return c;
}

static void exchange_free(struct exchange *c)
{
    TAILQ_REMOVE(&c->x->all, c, in_all);
    c->x->count--;
    c->x->fetches -= c->fetch;
    text_done(&c->client.out);
    text_done(&c->replica.out);
    response_filter_done(&c->response);
    free(c->credentials);
    free(c);
}

/* ---- sockets ---- */

/* Without events the socket leaves the set, where a hangup would be reported without end. */
static int watch(struct peer *p, uint32_t events)
{
    if (p->fd < 0 || events == p->watched)
        return 0;
    struct epoll_event event = { .events = events, .data.ptr = p };
    int op = !events ? EPOLL_CTL_DEL : p->watched ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
    if (epoll_ctl(p->exchange->x->epoll, op, p->fd, &event) < 0)
        return -errno;
    p->watched = events;
    return 0;
}

static void close_peer(struct peer *p)
{
    cleanup_close(&p->fd);
    p->fd = -1;
    p->watched = 0;
}

static bool has_output(const struct peer *p)
{
    return p->out.len > p->sent;
}

/* Returns the number of bytes sent, or a negative errno. */
static ssize_t flush(struct peer *p)
{
    if (!has_output(p))
        return 0;
    ssize_t n = send(p->fd, p->out.buf + p->sent, p->out.len - p->sent, MSG_NOSIGNAL);
    if (n < 0)
        return errno == EAGAIN ? 0 : -errno;
    p->sent += (size_t)n;
    if (!has_output(p)) {
        text_clear(&p->out);
        p->sent = 0;
    }
    return n;
}

static bool has_unread_input(const struct peer *p)
{
    int bytes = 0;
    return ioctl(p->fd, FIONREAD, &bytes) == 0 && bytes > 0;
}

/* ---- stages ---- */

static void tally(struct exchange *c, int change)
{
    struct exchanges *x = c->x;
    if (c->stage != HELD && c->stage != RELAYING)
        return;
    if (c->request.kind != REQUEST_ORDINARY) {
        x->monitoring += (unsigned)change;
        return;
    }
    *(c->stage == HELD ? &x->status.held : &x->status.open) += (unsigned)change;
    x->status.idle_since_us = x->status.held || x->status.open ? 0 : x->now_us;
}

/* Keeps the counts and the list of held requests, and closes what the stage does not need. */
static void enter(struct exchange *c, enum stage stage)
{
    tally(c, -1);
    if (c->stage == HELD)
        TAILQ_REMOVE(&c->x->held, c, in_held);
    if (c->stage == RELAYING) {
        close_peer(&c->replica);
        balancer_release(&c->x->balancer, c->serial);
    }
    c->stage = stage;
    tally(c, 1);
    if (stage == HELD)
        TAILQ_INSERT_TAIL(&c->x->held, c, in_held);
    if (stage >= FLUSHING)
        request_reader_cancel(&c->reader);
    schedule(c);
}

static void close_exchange(struct exchange *c)
{
    if (c->reader.active) {
        /* Its duplicate keeps the socket open, and in the epoll set. */
        (void)watch(&c->client, 0);
        (void)shutdown(c->client.fd, SHUT_RDWR);
    }
    close_peer(&c->client);
    enter(c, CLOSED);
}

/* A response without a length must not look complete. */
static void reset_exchange(struct exchange *c)
{
    struct linger at_once = { .l_onoff = 1 };
    (void)setsockopt(c->client.fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    close_exchange(c);
}

static void finish(struct exchange *c)
{
    c->progress_us = c->x->now_us;
    enter(c, FLUSHING);
}

static void refuse(struct exchange *c, const char *what)
{
    struct exchanges *x = c->x;
    own_response_unavailable(&c->client.out, &c->request, what, &x->control, x->now_us);
    x->status.refused += c->request.kind == REQUEST_ORDINARY;
    finish(c);
}

/* ---- reading the request ---- */

static void on_head(struct request_reader *r, const struct request_head *head)
{
    struct exchange *c = exchange_of(r);
    const char *why = NULL;
    unsigned status = request_head_rewrite(head, &c->replica.out, &c->request, &why);
    if (status) {
        own_response_error(&c->client.out, &c->request, status, why);
        finish(c);
        return;
    }
    if (c->request.kind == REQUEST_MODELS)
        c->credentials = request_head_credentials(head);
    c->progress_us = c->x->now_us;
    enter(c, ROUTING);
}

static bool on_body(struct request_reader *r, const char *data, size_t len)
{
    struct exchange *c = exchange_of(r);
    struct text *out = &c->replica.out;
    if (c->request.chunked)
        text_addf(out, "%zx\r\n", len);
    text_addn(out, data, len);
    if (c->request.chunked)
        text_add(out, "\r\n");
    c->progress_us = c->x->now_us;
    schedule(c);
    /*
     * A resumed reader reads before it looks at what it has. If these were the last bytes of a
     * half-closed client, it would find the end of the input and report an incomplete request.
     */
    return out->len >= 2 * BUFFER_BYTES ||
           (out->len >= BUFFER_BYTES && has_unread_input(&c->client));
}

static void on_request_end(struct request_reader *r, bool complete)
{
    struct exchange *c = exchange_of(r);
    c->request_complete = complete;
    if (complete && c->request.chunked)
        text_add(&c->replica.out, "0\r\n\r\n");
    if (!complete && c->stage < FLUSHING)
        finish(c);
    schedule(c);
}

/*
 * A client that has closed its connection looks like one that has only shut down its sending side
 * and still waits. Only the first answers data with a reset, and every response starts with "H".
 */
static bool probe_client(struct exchange *c)
{
    if (c->response.state != RESPONSE_HEAD || c->probed)
        return true;
    c->probed = true;
    c->client.sent = 1;
    struct pollfd reset = { .fd = c->client.fd };
    return send(c->client.fd, "H", 1, MSG_NOSIGNAL) == 1 && poll(&reset, 1, 0) <= 0;
}

static bool client_is_gone(struct exchange *c)
{
    struct peer *client = &c->client;
    if (client->ready & (EPOLLERR | EPOLLHUP))
        return true;
    if (c->response.state == RESPONSE_UPGRADED)
        return false; /* its end of input is passed on, after its data */
    if (client->ready & EPOLLRDHUP)
        client->eof = true;
    if (!client->eof)
        return false;
    if (c->reader.active && !c->reader.paused) /* it may miss an end that comes with data */
        return !c->x->readers.runnable && !has_unread_input(client);
    return !probe_client(c);
}

/* ---- finding a replica ---- */

static int connect_replica(struct exchange *c)
{
    int fd = balancer_connect(&c->x->balancer, &c->serial);
    if (fd < 0)
        return fd;
    c->replica.fd = fd;
    c->relayed_since_us = c->x->now_us;
    enter(c, RELAYING);
    return 0;
}

static void fetch_models(struct exchanges *x, const char *credentials)
{
    if (x->fetches >= SAVED_MODELS_MAX)
        return;
    struct exchange *c = exchange_new(x, -1);
    x->fetches++;
    c->fetch = true;
    c->request.kind = REQUEST_MODELS;
    c->credentials = text_dup(credentials);
    saved_models_add_request(&c->replica.out, credentials);
    if (connect_replica(c) < 0)
        close_exchange(c);
}

void exchanges_fetch_models(struct exchanges *x)
{
    (void)saved_models_want(&x->models, "", x->now_us);
    for (size_t i = 0; i < SAVED_MODELS_MAX; i++)
        if (x->models.copies[i].credentials)
            fetch_models(x, x->models.copies[i].credentials);
}

/* Returns false for an ordinary request, and for /v1/models without a saved copy. */
static bool answer_monitoring(struct exchange *c, bool replicas_fail)
{
    struct exchanges *x = c->x;
    struct text *out = &c->client.out;
    switch (c->request.kind) {
    case REQUEST_ORDINARY:
        return false;
    case REQUEST_HEALTH:
        if (replicas_fail || !x->control.sleeps || x->control.refuse)
            own_response_unavailable(out, &c->request, "No replica is ready", &x->control,
                                     x->now_us);
        else
            own_response_health(out, &c->request, &x->status);
        break;
    case REQUEST_METRICS:
        own_response_metrics(out, &c->request, &x->status);
        break;
    case REQUEST_MODELS:
        if (!saved_models_answer(&x->models, c->credentials, c->request.head_only, out))
            return false;
        break;
    }
    finish(c);
    return true;
}

/* Why a held request can wait no longer, or NULL. */
static const char *hold_ends(const struct exchange *c)
{
    const struct exchanges *x = c->x;
    int64_t until_us = c->held_since_us + x->limits.hold_us;
    if (x->stopping)
        return "The endpoint is shutting down";
    if (x->now_us >= until_us)
        return "No replica became ready in time";
    if (x->balancer.ready)
        return NULL; /* the control file is about to change */
    if (x->control.refuse)
        return "No replica is ready";
    return x->control.expected_start_us > until_us ? "No replica can start in time" : NULL;
}

static void hold(struct exchange *c)
{
    struct exchanges *x = c->x;
    c->held_since_us = x->now_us;
    enter(c, HELD); /* even if it is refused, it ends the idle time */
    const char *why = x->status.held > x->limits.held
                          ? "Too many requests are waiting for a replica"
                          : hold_ends(c);
    if (why)
        refuse(c, why);
}

static void want_models(struct exchange *c)
{
    if (c->credentials && saved_models_want(&c->x->models, c->credentials, c->x->now_us))
        fetch_models(c->x, c->credentials);
}

static void route(struct exchange *c)
{
    int r = connect_replica(c);
    if (r < 0 && answer_monitoring(c, r == -EAGAIN))
        return;
    want_models(c);
    if (r < 0) {
        /* Refusing /v1/models would lock out clients that list the models first. */
        c->request.kind = REQUEST_ORDINARY;
        hold(c);
    }
    c->x->status.requests += c->request.kind == REQUEST_ORDINARY;
}

void exchanges_retry_held(struct exchanges *x)
{
    while (!TAILQ_EMPTY(&x->held) && connect_replica(TAILQ_FIRST(&x->held)) >= 0)
        continue;
}

/* ---- relaying ---- */

static void replica_failed(struct exchange *c, const char *why)
{
    if (c->fetch) {
        close_exchange(c);
    } else if (c->response.state != RESPONSE_HEAD) {
        finish(c); /* the client sees that the body is short */
    } else if (!answer_monitoring(c, c->x->balancer.ready > 0)) {
        own_response_error(&c->client.out, &c->request, 502, why);
        c->x->status.refused += c->request.kind == REQUEST_ORDINARY;
        finish(c);
    }
}

static void response_ended(struct exchange *c)
{
    if (!c->fetch) {
        finish(c);
        return;
    }
    saved_models_store(&c->x->models, c->credentials, c->response.status, &c->client.out);
    close_exchange(c);
}

static void read_response(struct exchange *c)
{
    char data[BUFFER_BYTES];
    ssize_t n = recv(c->replica.fd, data, sizeof data, 0);
    if (n < 0 && errno == EAGAIN)
        return;
    if (n <= 0) {
        if (c->response.state == RESPONSE_UNTIL_CLOSE)
            response_ended(c);
        else
            replica_failed(c, "The replica closed the connection without a response.");
        return;
    }
    if (!c->fetch)
        c->progress_us = c->x->now_us;
    if (response_filter_feed(&c->response, &c->request, data, (size_t)n, &c->client.out) < 0)
        replica_failed(c, "The replica's response is not valid HTTP.");
    else if (c->fetch && c->client.out.len > SAVED_MODELS_BYTES_MAX)
        close_exchange(c);
    else if (c->response.state == RESPONSE_COMPLETE)
        response_ended(c);
}

static bool reads_upgraded_client(const struct exchange *c)
{
    return c->response.state == RESPONSE_UPGRADED && !c->reader.active && !c->client.eof &&
           !has_output(&c->replica);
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
    if (replica->shut || flush(replica) < 0) {
        /* It may have responded without reading the body. */
        replica->shut = true;
        replica->sent = 0;
        text_clear(&replica->out);
    }
    if (has_output(replica))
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
    return c->fetch || !has_output(&c->client);
}

static void relay(struct exchange *c)
{
    if ((c->client.ready & EPOLLIN) && reads_upgraded_client(c))
        read_upgraded_client(c);
    write_request(c);
    if ((c->replica.ready & (EPOLLIN | EPOLLHUP | EPOLLERR)) && reads_replica(c))
        read_response(c);
}

static void write_response(struct exchange *c)
{
    ssize_t n = flush(&c->client);
    if (n < 0) {
        close_exchange(c);
        return;
    }
    if (n > 0)
        c->progress_us = c->x->now_us;
    if (c->stage != FLUSHING || has_output(&c->client))
        return;
    if (c->request_complete && !c->request.upgrade && !has_unread_input(&c->client)) {
        close_exchange(c);
        return;
    }
    (void)shutdown(c->client.fd, SHUT_WR);
    enter(c, LINGERING);
}

static void linger(struct exchange *c)
{
    char data[BUFFER_BYTES];
    ssize_t n = recv(c->client.fd, data, sizeof data, 0);
    if (n == 0 || (n < 0 && errno != EAGAIN))
        close_exchange(c);
}

/* ---- one step ---- */

static uint32_t client_events(const struct exchange *c)
{
    if (c->stage == LINGERING)
        return EPOLLIN;
    uint32_t events = EPOLLERR | (has_output(&c->client) ? EPOLLOUT : 0);
    if (c->stage == FLUSHING || c->client.eof)
        return events;
    if (c->response.state != RESPONSE_UPGRADED)
        return events | EPOLLRDHUP;
    return events | (reads_upgraded_client(c) ? EPOLLIN : 0);
}

static uint32_t replica_events(const struct exchange *c)
{
    return (reads_replica(c) ? EPOLLIN : 0u) | (has_output(&c->replica) ? EPOLLOUT : 0u);
}

static void step(struct exchange *c)
{
    if (c->stage == ROUTING)
        route(c);
    if ((c->stage == HELD || c->stage == RELAYING) && client_is_gone(c))
        close_exchange(c);
    if (c->stage == RELAYING)
        relay(c);
    if ((c->stage == RELAYING || c->stage == FLUSHING) && !c->fetch)
        write_response(c);
    if (c->stage == LINGERING)
        linger(c);
    c->client.ready = c->replica.ready = 0;
    if (c->stage != CLOSED &&
        (watch(&c->client, client_events(c)) < 0 || watch(&c->replica, replica_events(c)) < 0))
        reset_exchange(c);
}

void exchanges_note_event(void *source, uint32_t events)
{
    struct peer *p = source;
    p->ready |= events;
    schedule(p->exchange);
}

void exchanges_advance(struct exchanges *x)
{
    if (x->readers.runnable)
        request_readers_run(&x->readers);
    for (struct exchange *c; (c = TAILQ_FIRST(&x->pending));) {
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a freed exchange has left the queue */
        step(c); /* while it is still pending, so that it does not schedule itself */
        TAILQ_REMOVE(&x->pending, c, in_pending);
        c->pending = false;
        if (c->stage == CLOSED && !c->reader.active)
            exchange_free(c);
    }
}

bool exchanges_runnable(const struct exchanges *x)
{
    return x->readers.runnable || !TAILQ_EMPTY(&x->pending);
}

/* ---- limits ---- */

static void expire_relaying(struct exchange *c)
{
    bool upgraded = c->response.state == RESPONSE_UPGRADED;
    bool awaits_body = c->reader.active && !c->reader.paused;
    if (awaits_body && c->response.state == RESPONSE_HEAD) {
        own_response_error(&c->client.out, &c->request, 408,
                           "The rest of the request's body did not arrive in time.");
        finish(c);
    } else if (c->fetch || awaits_body || has_output(&c->client) || (upgraded && c->client.eof)) {
        reset_exchange(c);
    }
}

static void expire(struct exchange *c)
{
    struct exchanges *x = c->x;
    int64_t waited_us = x->now_us - c->progress_us;
    bool slow = waited_us >= x->limits.client_timeout_us;
    const char *why = c->stage == HELD ? hold_ends(c) : NULL;
    /* A hung server may still send the head of each response, so early progress does not count. */
    bool flows = !slow && c->progress_us - c->relayed_since_us >= x->limits.client_timeout_us;
    if (c->stage == RELAYING && (flows || c->response.state == RESPONSE_UPGRADED))
        endpoint_flows_add(x->status.flows, c->serial, 1);
    if (c->client.eof && c->reader.active)
        schedule(c); /* client_is_gone could not tell yet */
    if (why)
        refuse(c, why);
    else if ((c->stage == READING_HEAD && (slow || (x->stopping && waited_us >= HEAD_GRACE_US))) ||
             (c->stage == LINGERING && waited_us >= LINGER_US))
        close_exchange(c);
    else if (slow && (c->stage == HELD || c->stage == RELAYING))
        expire_relaying(c);
    else if (slow && c->stage == FLUSHING)
        reset_exchange(c);
}

void exchanges_expire(struct exchanges *x)
{
    memset(x->status.flows, 0, sizeof x->status.flows);
    for (struct exchange *c = TAILQ_FIRST(&x->all); c; c = TAILQ_NEXT(c, in_all))
        expire(c);
}

/* Its descriptors are free after the next exchanges_advance. */
static bool evict_silent_client(struct exchanges *x)
{
    for (struct exchange *c = TAILQ_FIRST(&x->all); c; c = TAILQ_NEXT(c, in_all))
        if (c->stage == READING_HEAD && x->now_us - c->progress_us >= HEAD_GRACE_US) {
            close_exchange(c);
            return true;
        }
    return false;
}

int exchanges_accept(struct exchanges *x, int listener)
{
    if (x->count - x->fetches >= x->limits.connections)
        return evict_silent_client(x) ? 0 : -EMFILE;
    int accepted = 0;
    while (accepted < ACCEPT_BATCH && x->count - x->fetches < x->limits.connections) {
        struct sockaddr_storage peer;
        socklen_t len = sizeof peer;
        int fd = accept4(listener, (struct sockaddr *)&peer, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0)
            return errno == EAGAIN || errno == ECONNABORTED ? accepted : -errno;
        struct exchange *c = exchange_new(x, fd);
        int r = request_reader_start(&x->readers, &c->reader, fd, (struct sockaddr *)&peer, len);
        if (r < 0) {
            own_response_error(&c->client.out, &c->request, 503,
                               "The endpoint has run out of file descriptors or memory.");
            finish(c);
            return r;
        }
        accepted++;
    }
    return accepted;
}

int exchanges_init(struct exchanges *x, struct err *e)
{
    static const struct request_reader_ops ops = { on_head, on_body, on_request_end };
    TAILQ_INIT(&x->all);
    TAILQ_INIT(&x->held);
    TAILQ_INIT(&x->pending);
    x->status.idle_since_us = x->now_us;
    return request_readers_init(&x->readers, &ops, x->limits.connections, e);
}

void exchanges_done(struct exchanges *x)
{
    for (struct exchange *c = TAILQ_FIRST(&x->all); c; c = TAILQ_NEXT(c, in_all))
        close_exchange(c);
    request_readers_done(&x->readers);
    x->readers.runnable = false;
    exchanges_advance(x);
    balancer_done(&x->balancer);
    saved_models_done(&x->models);
}
