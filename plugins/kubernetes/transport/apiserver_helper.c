#include "kubernetes/transport/apiserver_helper.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/log.h"
#include "base/subprocess.h"
#include "kubernetes/transport/apiserver_call.h"
#include "base/parse/json_fields.h"

#define IDLE_US (10 * CLOCK_SECOND)
#define AGAIN_US CLOCK_SECOND
#define RESUME_MAX_US CLOCK_MINUTE

/* A question or a watch: both are the same to who carries them. */
struct errand {
    struct apiserver *server;
    struct errand *next;
    uint64_t n;
    char *follow;                /* NULL: a question */
    char *match;                 /* of a watch */
    apiserver_response_fn *told; /* of a question */
    apiserver_event_fn *news;    /* of a watch */
    void *arg;
    bool lost; /* the program ended before it answered */
};

struct far {
    struct apiserver server; /* its loop, and where it is; first, as others know this alone */
    char *program, *kubeconfig, *url;
    struct watch wire;
    struct text in, out;
    struct timer idle, lost, resume;
    int64_t backoff_us, resumed_us; /* of watches; boot time */
    struct errand *errands;
    uint64_t count;
};

static struct far *far_of(struct apiserver *a)
{
    return (struct far *)a;
}

/* ---- the program ---- */

static void hang_up(struct far *f)
{
    loop_unwatch(f->server.loop, &f->wire);
    if (f->wire.fd >= 0)
        (void)close(f->wire.fd); /* and it ends */
    f->wire.fd = -1;
    text_clear(&f->in);
    text_clear(&f->out);
}

static void end_idle(void *arg)
{
    struct far *f = arg;
    if (!f->errands)
        hang_up(f);
}

static void broke(struct far *f)
{
    hang_up(f);
    for (struct errand *x = f->errands; x; x = x->next)
        x->lost = true;
    loop_after(f->server.loop, &f->lost, AGAIN_US);
    if (f->resume.on)
        return;
    bool repeated = f->backoff_us && clock_now().boot_us - f->resumed_us < RESUME_MAX_US;
    f->backoff_us = repeated ? f->backoff_us * 2 : AGAIN_US;
    if (f->backoff_us > RESUME_MAX_US)
        f->backoff_us = RESUME_MAX_US;
    loop_after(f->server.loop, &f->resume, f->backoff_us);
}

static bool start(struct far *f)
{
    struct err e = ERR_INIT;
    int ends[2];
    char *argv[] = { f->program, f->kubeconfig, f->url, NULL };
    if (f->wire.fd >= 0)
        return true;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return false;
    int r = subprocess_spawn(argv, NULL, (const int[]){ ends[1], -1 }, 2, NULL, &e);
    (void)close(ends[1]);
    f->wire.fd = ends[0];
    if (r < 0) {
        log_line(LOG_ERROR, "%s", e.text);
        hang_up(f);
        return false;
    }
    loop_watch(f->server.loop, &f->wire, EPOLLIN);
    return true;
}

static void flush(struct far *f)
{
    ssize_t n =
        f->out.len ? send(f->wire.fd, f->out.buf, f->out.len, MSG_DONTWAIT | MSG_NOSIGNAL) : 0;
    if (n > 0) {
        auto_free char *rest = text_dup(f->out.buf + n);
        text_clear(&f->out);
        text_add(&f->out, rest);
    }
    loop_watch(f->server.loop, &f->wire, EPOLLIN | (f->out.len ? EPOLLOUT : 0u));
}

static void say(struct far *f, json_t *take)
{
    auto_json json_t *j = take;
    auto_free char *text = json_dumps(j, JSON_COMPACT);
    if (!start(f)) {
        broke(f);
        return;
    }
    text_addf(&f->out, "%s\n", text ? text : "{}");
    flush(f);
}

/* ---- what it says ---- */

static struct errand *find(const struct far *f, uint64_t n)
{
    struct errand *x = f->errands;
    while (x && x->n != n)
        x = x->next;
    return x;
}

static void forget(struct errand *x)
{
    struct far *f = far_of(x->server);
    for (struct errand **at = &f->errands; *at; at = &(*at)->next)
        if (*at == x) {
            *at = x->next;
            break;
        }
    free(x->follow);
    free(x->match);
    free(x);
    if (!f->errands)
        loop_after(f->server.loop, &f->idle, IDLE_US);
}

static void answer(struct errand *x, int code, json_t *object, const char *why)
{
    apiserver_response_fn *told = x->told;
    void *arg = x->arg;
    forget(x);
    told(arg, code, object, why);
}

static void hear(struct far *f, json_t *j)
{
    struct errand *x = find(f, (uint64_t)json_integer_value(json_object_get(j, "n")));
    json_t *object = json_object_get(j, "object"), *answered = json_object_get(j, "answer");
    int news = (int)json_integer_value(json_object_get(j, "news")),
        code = (int)json_integer_value(json_object_get(j, "code"));
    if (x && x->follow) /* null of JSON is nothing here */
        x->news(x->arg, (enum apiserver_event)news, json_is_null(object) ? NULL : object);
    else if (x)
        answer(x, code, json_is_null(answered) ? NULL : answered, apiserver_text(j, "why"));
}

/* Who is told may ask, follow and drop, but the wire stays. */
static void ready(void *arg, uint32_t events)
{
    struct far *f = arg;
    char buf[16384];
    if (events & EPOLLOUT)
        flush(f);
    ssize_t n = recv(f->wire.fd, buf, sizeof buf, MSG_DONTWAIT);
    if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR)) {
        broke(f);
        return;
    }
    text_addn(&f->in, buf, n > 0 ? (size_t)n : 0);
    if (n <= 0 || !memchr(buf, '\n', (size_t)n))
        return;
    char *end = memrchr(f->in.buf, '\n', f->in.len);
    auto_free char *whole = text_fmt("%.*s", (int)(end + 1 - f->in.buf), f->in.buf),
                   *rest = text_dup(end + 1);
    text_clear(&f->in);
    text_add(&f->in, rest);
    for (char *line = whole, *next; (next = strchr(line, '\n')); line = next + 1) {
        auto_json json_t *j = json_loadb(line, (size_t)(next - line), JSON_ALLOW_NUL, NULL);
        hear(f, j);
    }
}

/* ---- questions and watches ---- */

static void begin(struct errand *x, const char *method, const char *path, const json_t *body)
{
    json_t *j = json_object();
    json_put_u64(j, "n", x->n);
    if (x->follow) {
        json_put_text(j, "follow", x->follow);
        json_put_text(j, "match", x->match);
    } else {
        json_put_text(j, "method", method);
        json_put_text(j, "path", path);
        json_put(j, "body", body ? json_deep_copy(body) : json_null());
    }
    say(far_of(x->server), j);
}

static void resume_watches(void *arg)
{
    struct far *f = arg;
    f->resumed_us = clock_now().boot_us;
    for (struct errand *x = f->errands; x; x = x->next)
        if (x->lost && x->follow) {
            x->lost = false;
            begin(x, NULL, NULL, NULL);
        }
}

/* One at a time, as who is told may give up others. */
static void tell_lost(void *arg)
{
    struct far *f = arg;
    struct errand *x = f->errands;
    while (x && (!x->lost || x->follow))
        x = x->next;
    if (!x)
        return;
    x->lost = false;
    loop_after(f->server.loop, &f->lost, 0);
    answer(x, -EHOSTDOWN, NULL, APISERVER_HELPER_PROGRAM " ended, and asks no more");
}

static struct errand *add(struct apiserver *a, void *arg)
{
    struct far *f = far_of(a);
    struct errand *x = mem_new(sizeof *x);
    *x = (struct errand){ .server = a, .next = f->errands, .n = ++f->count, .arg = arg };
    f->errands = x;
    return x;
}

static void give_up(struct errand *x)
{
    struct far *f = far_of(x->server);
    if (f->wire.fd >= 0) {
        json_t *j = json_object();
        json_put_u64(j, "n", x->n);
        json_put_bool(j, "drop", true);
        say(f, j);
    }
    forget(x);
}

struct apiserver_call *apiserver_request(struct apiserver *a, const char *method, const char *path,
                                         const json_t *body, apiserver_response_fn *told, void *arg)
{
    struct errand *x = add(a, arg);
    x->told = told;
    begin(x, method, path, body);
    return (struct apiserver_call *)x;
}

void apiserver_cancel(struct apiserver_call *c)
{
    if (c)
        give_up((struct errand *)c);
}

struct apiserver_watch *apiserver_watch_start(struct apiserver *a, const char *path,
                                              apiserver_event_fn *news, void *arg)
{
    return apiserver_watch_start_matching(a, path, "", news, arg);
}

struct apiserver_watch *apiserver_watch_start_matching(struct apiserver *a, const char *path,
                                                       const char *match, apiserver_event_fn *news,
                                                       void *arg)
{
    struct errand *x = add(a, arg);
    x->match = text_dup(match);
    x->follow = text_dup(path);
    x->news = news;
    begin(x, NULL, NULL, NULL);
    return (struct apiserver_watch *)x;
}

void apiserver_watch_stop(struct apiserver_watch *w)
{
    if (w)
        give_up((struct errand *)w);
}

/* ---- its life ---- */

const char *apiserver_url(const struct apiserver *a)
{
    return a->login.url;
}

const char *apiserver_namespace(const struct apiserver *a)
{
    return a->login.space;
}

/* Beside this program, as in a build, or where it was installed. */
static char *find_program(void)
{
    char self[4096];
    ssize_t n = readlink("/proc/self/exe", self, sizeof self);
    const char *slash = n > 0 ? memrchr(self, '/', (size_t)n) : NULL;
    auto_free char *beside = text_fmt("%.*s/" APISERVER_HELPER_PROGRAM,
                                      slash ? (int)(slash - self) : 1, slash ? self : ".");
    return access(beside, X_OK) == 0 ? take_ptr(beside)
                                     : text_dup(DIVVY_LIBEXECDIR "/" APISERVER_HELPER_PROGRAM);
}

int apiserver_open(struct loop *l, const struct apiserver_config *place, struct apiserver **ret,
                   struct err *e)
{
    struct apiserver_login login = APISERVER_LOGIN_INIT;
    int r = apiserver_login_read(place, &login, e); /* that program reads it, too, each time */
    if (r < 0)
        return r;
    struct far *f = mem_new(sizeof *f);
    *f = (struct far){ .server = { .loop = l, .login = login },
                       .program = find_program(),
                       .kubeconfig = text_dup(place->kubeconfig ? place->kubeconfig : ""),
                       .url = text_dup(place->url ? place->url : ""),
                       .wire = { .fd = -1, .ready = ready, .arg = f },
                       .in = TEXT_INIT,
                       .out = TEXT_INIT,
                       .idle = { .due = end_idle, .arg = f },
                       .resume = { .due = resume_watches, .arg = f },
                       .lost = { .due = tell_lost, .arg = f } };
    (void)signal(SIGCHLD, SIG_IGN); /* nobody waits for it */
    *ret = &f->server;
    return 0;
}

void apiserver_close(struct apiserver *a)
{
    if (!a)
        return;
    struct far *f = far_of(a);
    hang_up(f);
    while (f->errands)
        forget(f->errands);
    loop_cancel_timer(a->loop, &f->idle);
    loop_cancel_timer(a->loop, &f->lost);
    loop_cancel_timer(a->loop, &f->resume);
    apiserver_login_done(&a->login);
    text_done(&f->in);
    text_done(&f->out);
    free(f->program);
    free(f->kubeconfig);
    free(f->url);
    free(f);
}
