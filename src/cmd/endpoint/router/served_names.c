#include "cmd/endpoint/router/served_names.h"

#include <string.h>
#include <sys/epoll.h>

#include "base/net/unix_socket.h"
#include "base/parse/json_fields.h"
#include "cmd/endpoint/saved_models.h"
#include "host/servicedir/servicedir.h"

#define TIMEOUT_US (5 * CLOCK_SECOND)
#define REFRESH_US (5 * CLOCK_SECOND)

struct served_name {
    uint64_t serial;
    char *name; /* NULL: not known yet */
    int fd;     /* -1: no question is open */
    int64_t asked_us;
    bool for_request; /* so it is not worth repeating for the next one */
    struct response_filter filter;
    struct text response;
};

/* ---- choosing ---- */

static bool is_listed(const json_t *models, const char *name)
{
    auto_free char *tagged = text_fmt("%s:latest", name); /* Ollama's default tag */
    for (size_t i = 0; i < json_array_size(models); i++) {
        const char *id = json_get_text(json_array_get(models, i), "id");
        if (text_same(id, name) || text_same(id, tagged))
            return true;
    }
    return false;
}

/* vLLM gives a LoRA adapter a `parent`, and all names of one model the same `root`. */
static const char *only_model(const json_t *models)
{
    const json_t *first = NULL;
    for (size_t i = 0; i < json_array_size(models); i++) {
        const json_t *model = json_array_get(models, i);
        const char *root = json_get_text(model, "root");
        if (json_get_text(model, "parent"))
            continue;
        if (first && (!root || !text_same(root, json_get_text(first, "root"))))
            return NULL;
        first = first ? first : model;
    }
    const char *id = json_get_text(first, "id");
    return id && id[0] && text_is_printable(id) ? id : NULL;
}

char *served_name_choose(const char *list, const char *model, const char *previous)
{
    auto_json json_t *json = json_loads(list, 0, NULL);
    const json_t *models = json_object_get(json, "data");
    if (is_listed(models, model))
        return text_dup(model);
    const char *name = previous && is_listed(models, previous) ? previous : only_model(models);
    return text_dup(name ? name : model);
}

/* ---- asking ---- */

static void end_question(struct served_name *s)
{
    cleanup_close(&s->fd);
    s->fd = -1;
    response_filter_done(&s->filter);
    text_done(&s->response);
    s->filter = (struct response_filter)RESPONSE_FILTER_INIT;
    s->response = (struct text)TEXT_INIT;
}

/* `status` is 0 if there was no complete response. */
static void conclude(const struct served_names *n, struct served_name *s, unsigned status)
{
    const char *body = strstr(s->response.buf, "\r\n\r\n");
    if (status == 200 && body) {
        char *name = served_name_choose(body, n->model, s->name);
        free(s->name);
        s->name = name;
    } else if (!s->name && status != 401 && status != 403 && (s->for_request || status == 404)) {
        s->name = text_dup(n->model);
    }
    end_question(s);
}

static void ask(const struct served_names *n, struct served_name *s, const char *credentials,
                int64_t now_us)
{
    AUTO(text) struct text request = TEXT_INIT;
    auto_free char *path = servicedir_published_path(".", s->serial);
    saved_models_add_request(&request, credentials ? credentials : "");
    s->asked_us = now_us;
    s->for_request = credentials != NULL;
    s->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (s->fd < 0 || unix_socket_connect(s->fd, path) < 0 ||
        send(s->fd, request.buf, request.len, MSG_NOSIGNAL) != (ssize_t)request.len ||
        epoll_ctl(n->fd, EPOLL_CTL_ADD, s->fd, &(struct epoll_event){ .events = EPOLLIN }) < 0)
        end_question(s);
}

static void read_answer(const struct served_names *n, struct served_name *s, int64_t now_us)
{
    char data[16384];
    ssize_t len = recv(s->fd, data, sizeof data, 0);
    if (len < 0 && errno == EAGAIN) {
        if (now_us - s->asked_us >= TIMEOUT_US)
            conclude(n, s, 0);
    } else if (len <= 0) {
        conclude(n, s, s->filter.state == RESPONSE_UNTIL_CLOSE ? s->filter.status : 0);
    } else if (response_filter_feed(&s->filter, &(struct request){ .kind = REQUEST_MODELS }, data,
                                    (size_t)len, &s->response) < 0 ||
               s->response.len > SAVED_MODELS_BYTES_MAX) {
        conclude(n, s, 0);
    } else if (s->filter.state == RESPONSE_COMPLETE) {
        conclude(n, s, s->filter.status);
    }
}

bool served_names_run(struct served_names *n, int64_t now_us)
{
    bool ended = false;
    for (size_t i = 0; i < n->count; i++) {
        if (n->all[i].fd < 0)
            continue;
        read_answer(n, &n->all[i], now_us);
        ended = ended || n->all[i].fd < 0;
    }
    return ended;
}

/* ---- the replicas ---- */

static struct served_name *find_or_add(struct served_names *n, uint64_t serial)
{
    for (size_t i = 0; i < n->count; i++)
        if (n->all[i].serial == serial)
            return &n->all[i];
    ARRAY_ROOM(n->all, n->alloc, n->count + 1);
    n->all[n->count] = (struct served_name){
        .serial = serial, .fd = -1, .filter = RESPONSE_FILTER_INIT, .response = TEXT_INIT
    };
    return &n->all[n->count++];
}

/* Asking before the first request connects also suits a server that serves one at a time. */
void served_names_refresh(struct served_names *n, int64_t now_us)
{
    uint64_t serials[SERVICEDIR_LINKS];
    for (unsigned i = 0; i < SERVICEDIR_LINKS; i++) {
        serials[i] = servicedir_read_link(".", i + 1);
        struct served_name *s = serials[i] ? find_or_add(n, serials[i]) : NULL;
        if (s && !s->asked_us)
            ask(n, s, NULL, now_us);
    }
    size_t kept = 0;
    for (size_t i = 0; i < n->count; i++) {
        bool needed = n->all[i].fd >= 0;
        for (unsigned k = 0; k < SERVICEDIR_LINKS; k++)
            needed = needed || serials[k] == n->all[i].serial;
        if (needed)
            n->all[kept++] = n->all[i];
        else
            free(n->all[i].name);
    }
    n->count = kept;
}

const char *served_names_get(struct served_names *n, uint64_t serial, const char *credentials,
                             bool *asked, int64_t now_us)
{
    struct served_name *s = find_or_add(n, serial);
    if (s->fd < 0 && !*asked && (!s->name || now_us - s->asked_us >= REFRESH_US)) {
        *asked = true;
        ask(n, s, credentials, now_us);
    }
    return s->name ? s->name : s->fd < 0 ? n->model : NULL;
}

int served_names_init(struct served_names *n, const char *model, struct err *e)
{
    *n = (struct served_names){ .fd = epoll_create1(EPOLL_CLOEXEC), .model = model };
    return n->fd < 0 ? err_sys(e, "cannot create the event loop") : 0;
}

void served_names_done(struct served_names *n)
{
    for (size_t i = 0; i < n->count; i++) {
        end_question(&n->all[i]);
        free(n->all[i].name);
    }
    free(n->all);
    cleanup_close(&n->fd);
}
