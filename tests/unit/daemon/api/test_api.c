/* api.h with a real socket, real peer credentials and a fake daemon. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cmocka.h>

#include "daemon/api/api.h"
#include "base/file.h"
#include "core/proto/gpu_json.h"

struct fake_daemon {
    struct api *api;
    char *dir, *path;
    struct now now;
    struct api_request *pending; /* a request that awaits its response */
    char *submitted;             /* name of the last job submitted */
    uint64_t acted;
    enum job_action action;
    char *indices;
    int pool, mode;
    struct job_view job;
    struct inventory inv;
    bool nobody_known; /* admit_caller returns false */
    int lists;         /* number of lists built */
    int64_t list_us;   /* simulated time to build one */
};

static struct fake_daemon *fake_daemon; /* the clock callback has no context argument */

static struct now desk_clock(void)
{
    return fake_daemon->now;
}

static bool on_let_in(void *ctx, const struct api_caller *who)
{
    assert_int_equal(who->uid, getuid());
    return !((struct fake_daemon *)ctx)->nobody_known;
}

static void on_submit(void *ctx, struct api_request *req, const struct api_caller *who,
                      struct job_spec *take_spec)
{
    struct fake_daemon *d = ctx;
    assert_int_equal(who->uid, getuid());
    free(d->submitted);
    d->submitted = text_dup(take_spec->name);
    job_spec_done(take_spec);
    d->pending = req;
}

static void on_act(void *ctx, struct api_request *req, const struct api_caller *who, uint64_t id,
                   enum job_action what, const char *indices)
{
    struct fake_daemon *d = ctx;
    (void)who; /* checked by the API module */
    d->acted = id;
    d->action = what;
    free(d->indices);
    d->indices = text_dup(indices);
    api_respond_ok(req, NULL);
}

static void on_set_gpu(void *ctx, struct api_request *req, const struct api_caller *who,
                       uint32_t ordinal, int pool, int mode)
{
    struct fake_daemon *d = ctx;
    assert_true(who->is_operator);
    struct err e = ERR_INIT;
    d->pool = pool;
    d->mode = mode;
    if (ordinal == 0) {
        api_respond_ok(req, "noted");
        return;
    }
    (void)err_set(&e, -ENOENT, "there is no gpu%u here", ordinal); /* sent in the response */
    api_respond_error(req, &e);
}

static void on_change_layout(void *ctx, struct api_request *req, const struct api_caller *who,
                             struct layout_request *take_order)
{
    (void)ctx;
    assert_true(who->is_operator);
    json_t *j = json_object();
    json_put_text(j, "outcome", take_order->wait ? "open" : "done");
    layout_request_done(take_order);
    api_respond_json(req, j);
}

static void on_stop_layout(void *ctx, struct api_request *req, const struct api_caller *who)
{
    struct err e = ERR_INIT;
    (void)ctx, (void)who;
    (void)err_set(&e, -EALREADY, "nothing is under way"); /* sent in the response */
    api_respond_error(req, &e);
}

static json_t *on_layout(void *ctx)
{
    (void)ctx; /* the result is constant */
    json_t *j = json_object();
    json_put_u64(j, "id", 3);
    return j;
}

static void on_change_maintenance(void *ctx, struct api_request *req, const struct api_caller *who,
                                  const struct maintenance_request *o)
{
    (void)ctx, (void)who;
    json_t *j = json_object();
    json_put_u64(j, "begins", o->action == MAINTENANCE_BEGIN ? o->count : 99);
    api_respond_json(req, j);
}

static int on_job(void *ctx, uint64_t id, struct job_view *ret, struct err *e)
{
    struct fake_daemon *d = ctx;
    if (id != d->job.id)
        return err_set(e, -ENOENT, "there is no job %u", (unsigned)id);
    *ret = d->job;
    return 0;
}

static int on_jobs(void *ctx, const struct job_filter *filter, struct api_jobs *out, struct err *e)
{
    (void)e; /* cannot fail */
    struct fake_daemon *d = ctx;
    d->lists++;
    d->now.boot_us += d->list_us;
    for (uint64_t id = filter->after + 1; id <= 5; id++) {
        struct job_view v = d->job;
        v.id = id;
        if (!api_jobs_add(out, &v, job_filter_visibility(filter, v.uid), v.id))
            break;
    }
    return 0;
}

/* An empty page, with more to follow. */
static void on_past_jobs(void *ctx, struct api_request *req, const struct job_filter *filter)
{
    (void)ctx; /* the result is constant */
    struct api_jobs *out = api_jobs_new(filter->limit);
    api_jobs_more(out, filter->after + 40);
    api_respond_jobs(req, out);
}

static int on_inventory(void *ctx, const struct inventory **ret, struct err *e)
{
    (void)e; /* cannot fail */
    *ret = &((struct fake_daemon *)ctx)->inv;
    return 0;
}

/* Defers the response to the test. */
static void on_look(void *ctx, struct api_request *req)
{
    ((struct fake_daemon *)ctx)->pending = req;
}

static void on_daemon(void *ctx, struct daemon_view *ret)
{
    (void)ctx; /* the result is constant */
    *ret = (struct daemon_view){ .version = "0.1", .root = "/", .isolation = "none" };
}

static int on_why(void *ctx, uint64_t id, struct why_view *ret, struct err *e)
{
    (void)ctx, (void)e; /* the result is constant */
    ret->id = id;
    ret->summary = "#7 waits.";
    why_view_add(ret, "order", "first of %d", 3);
    return 0;
}

static const struct api_ops ops = { .admit_caller = on_let_in,
                                    .submit = on_submit,
                                    .act = on_act,
                                    .set_gpu = on_set_gpu,
                                    .change_layout = on_change_layout,
                                    .stop_layout = on_stop_layout,
                                    .layout = on_layout,
                                    .change_maintenance = on_change_maintenance,
                                    .maintenance = on_layout,
                                    .job = on_job,
                                    .jobs = on_jobs,
                                    .ended_jobs = on_past_jobs,
                                    .inventory = on_inventory,
                                    .refresh = on_look,
                                    .daemon = on_daemon,
                                    .why = on_why };

static char *job_words[] = { (char *)"true", NULL };

static int set_up(void **state)
{
    char dir[] = "/tmp/divvy-api-XXXXXX";
    struct err e = ERR_INIT;
    struct fake_daemon *d = mem_new(sizeof *d);
    assert_non_null(mkdtemp(dir));
    *d = (struct fake_daemon){ .dir = text_dup(dir), .path = text_fmt("%s/sock", dir) };
    d->job = (struct job_view){ .id = 7,
                                .uid = getuid(),
                                .user = "alice",
                                .name = "train",
                                .argv = job_words,
                                .cwd = "/home/alice" };
    fake_daemon = d;
    struct api_config cfg = {
        .listen_fd = api_listen(d->path, 0600, &e), .ops = &ops, .ctx = d, .clock = desk_clock
    };
    assert_true(cfg.listen_fd >= 0);
    assert_int_equal(api_open(&cfg, &d->api, &e), 0);
    *state = d;
    return 0;
}

static int tear_down(void **state)
{
    struct fake_daemon *d = *state;
    api_close(d->api);
    if (d->pending) {
        struct err e = { .code = -EIO, .text = "too late" };
        api_respond_error(d->pending, &e);
    }
    assert_int_equal(file_remove_tree(AT_FDCWD, d->dir, NULL), 0);
    free(d->dir);
    free(d->path);
    free(d->submitted);
    free(d->indices);
    free(d);
    return 0;
}

static int dial(const struct fake_daemon *d)
{
    struct sockaddr_un addr = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0 && strlen(d->path) < sizeof addr.sun_path);
    memcpy(addr.sun_path, d->path, strlen(d->path) + 1);
    assert_int_equal(connect(fd, (struct sockaddr *)&addr, sizeof addr), 0);
    return fd;
}

/* Runs the API until it is idle. */
static void turn(struct fake_daemon *d)
{
    struct pollfd p = { .fd = api_fd(d->api), .events = POLLIN };
    do
        api_run(d->api);
    while (poll(&p, 1, 0) > 0 || api_timeout_us(d->api, d->now) == 0);
}

static void say(struct fake_daemon *d, int fd, const char *method, const char *path,
                const char *body)
{
    auto_free char *request =
        text_fmt("%s %s HTTP/1.1\r\nHost: divvy\r\nContent-Length: %zu\r\n\r\n%s", method, path,
                 strlen(body), body);
    assert_int_equal(file_write_all(fd, request, strlen(request), NULL), 0);
    turn(d);
}

/* Returns the status, and the body in `ret`; 0: no response. */
static int hear(int fd, char ret[8192])
{
    char buf[16384];
    ssize_t n = recv(fd, buf, sizeof buf - 1, MSG_DONTWAIT);
    if (n <= 0)
        return 0;
    buf[n] = '\0';
    const char *body = strstr(buf, "\r\n\r\n");
    int status = 0;
    assert_int_equal(sscanf(buf, "HTTP/1.%*d %d", &status), 1);
    assert_non_null(body);
    (void)snprintf(ret, 8192, "%s", body + 4);
    return status;
}

static int ask(struct fake_daemon *d, const char *method, const char *path, const char *body,
               char ret[8192])
{
    auto_close int fd = dial(d);
    say(d, fd, method, path, body);
    return hear(fd, ret);
}

static void test_reading(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    assert_int_equal(ask(d, "GET", "/v1/status", "", body), 200);
    assert_non_null(strstr(body, "\"isolation\":\"none\""));
    assert_int_equal(ask(d, "GET", "/v1/inventory", "", body), 200);
    assert_non_null(strstr(body, "\"cards\":[]"));
    assert_int_equal(ask(d, "GET", "/v1/jobs/7", "", body), 200);
    assert_non_null(strstr(body, "\"user\":\"alice\""));
    assert_non_null(strstr(body, "\"argv\":[\"true\"]"));
    assert_int_equal(ask(d, "GET", "/v1/jobs/7/why", "", body), 200);
    assert_non_null(strstr(body, "first of 3"));
}

static void test_a_fresh_inventory(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    auto_close int fd = dial(d);
    say(d, fd, "GET", "/v1/inventory?fresh=true", "");
    assert_int_equal(hear(fd, body), 0);
    api_respond_json(d->pending, inventory_to_json(&d->inv));
    d->pending = NULL;
    turn(d);
    assert_int_equal(hear(fd, body), 200);
    assert_non_null(strstr(body, "\"cards\":[]"));
    assert_int_equal(ask(d, "GET", "/v1/inventory?fresh=false", "", body), 200);
    assert_int_equal(ask(d, "GET", "/v1/inventory?fresh=soon", "", body), 400);
    assert_non_null(strstr(body, "fresh must be true"));
}

static void test_pages_of_a_list(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    assert_int_equal(ask(d, "GET", "/v1/jobs?limit=3", "", body), 200);
    assert_non_null(strstr(body, "\"next\":3}"));
    assert_int_equal(ask(d, "GET", "/v1/jobs?limit=3&after=3", "", body), 200);
    assert_non_null(strstr(body, "\"next\":null}"));
    assert_null(strstr(body, "\"id\":3,"));
    assert_int_equal(ask(d, "GET", "/v1/jobs?details=true&after=5", "", body), 200);
    assert_string_equal(body, "{\"jobs\":[],\"next\":45}");
}

static void test_a_slow_list_is_cached(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192], again[8192];
    d->list_us = 20000;
    assert_int_equal(ask(d, "GET", "/v1/jobs", "", body), 200);
    assert_int_equal(ask(d, "GET", "/v1/jobs", "", again), 200);
    assert_string_equal(body, again);
    assert_int_equal(d->lists, 1);
    d->now.boot_us += 2 * d->list_us; /* the pause after a list */
    assert_int_equal(ask(d, "GET", "/v1/jobs?account=nlp", "", again), 200);
    assert_int_equal(d->lists, 2);
    d->now.boot_us += 10 * d->list_us; /* ten times as long as it took */
    assert_int_equal(ask(d, "GET", "/v1/jobs", "", again), 200);
    assert_int_equal(d->lists, 3);
}

static void test_another_response_invalidates_the_cached_list(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    d->list_us = 20000;
    assert_int_equal(ask(d, "GET", "/v1/jobs", "", body), 200);
    d->now.boot_us += 2 * d->list_us;
    assert_int_equal(ask(d, "GET", "/v1/jobs/7", "", body), 200);
    assert_int_equal(ask(d, "GET", "/v1/jobs", "", body), 200);
    assert_int_equal(d->lists, 2);
    assert_int_equal(ask(d, "GET", "/v1/jobs", "", body), 200);
    assert_int_equal(d->lists, 2);
}

static void pass_pause(struct fake_daemon *d)
{
    assert_in_range(api_timeout_us(d->api, d->now), 1, 2 * d->list_us);
    d->now.boot_us += api_timeout_us(d->api, d->now);
    turn(d);
}

static void test_slow_lists_take_turns_with_other_requests(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    auto_close int first = dial(d);
    auto_close int second = dial(d);
    auto_close int like_first = dial(d);
    d->list_us = 20000;
    assert_int_equal(ask(d, "GET", "/v1/jobs", "", body), 200);
    say(d, first, "GET", "/v1/jobs?limit=1", "");
    say(d, second, "GET", "/v1/jobs?limit=2", "");
    assert_int_equal(ask(d, "GET", "/v1/jobs/7", "", body), 200);
    say(d, like_first, "GET", "/v1/jobs?limit=1", "");
    assert_int_equal(d->lists, 1);
    pass_pause(d);
    assert_int_equal(hear(first, body), 200);
    assert_int_equal(hear(like_first, body), 200);
    assert_non_null(strstr(body, "\"next\":1}"));
    assert_int_equal(hear(second, body), 0);
    pass_pause(d);
    assert_int_equal(hear(second, body), 200);
    assert_non_null(strstr(body, "\"next\":2}"));
    assert_int_equal(d->lists, 3);
}

static void test_no_list_is_built_for_a_client_that_left(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    int fd = dial(d);
    d->list_us = 20000;
    assert_int_equal(ask(d, "GET", "/v1/jobs", "", body), 200);
    say(d, fd, "GET", "/v1/jobs?limit=1", "");
    assert_int_equal(close(fd), 0);
    turn(d);
    d->now.boot_us += 2 * d->list_us;
    turn(d);
    assert_int_equal(d->lists, 1);
}

static void test_errors_have_messages(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    assert_int_equal(ask(d, "GET", "/v1/jobs/8", "", body), 404);
    assert_non_null(strstr(body, "\"code\":\"not_found\",\"message\":\"there is no job 8\""));
    assert_int_equal(ask(d, "GET", "/v2/jobs", "", body), 404);
    assert_int_equal(ask(d, "DELETE", "/v1/jobs/7", "", body), 405);
    assert_int_equal(ask(d, "GET", "/v1/jobs?stat=all", "", body), 400);
    assert_non_null(strstr(body, "unknown parameter 'stat'"));
    assert_int_equal(ask(d, "GET", "/v1/status?a=b", "", body), 400);
    assert_int_equal(ask(d, "POST", "/v1/jobs", "{\"name\":", body), 400);
    assert_int_equal(ask(d, "POST", "/v1/jobs",
                         "{\"name\":\"a\",\"cwd\":\"/\",\"argv\":[\"a\"],\"gpu\":1}", body),
                     400);
    assert_non_null(strstr(body, "there is no field 'gpu'"));
    assert_null(d->submitted);
}

static void test_a_submit_is_answered_later(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    auto_close int fd = dial(d);
    say(d, fd, "POST", "/v1/jobs", "{\"name\":\"train\",\"cwd\":\"/\",\"argv\":[\"true\"]}");
    assert_string_equal(d->submitted, "train");
    assert_true(api_has_pending_responses(d->api));
    assert_int_equal(hear(fd, body), 0);
    api_respond_submitted(d->pending, 41, NULL, NULL);
    d->pending = NULL;
    assert_false(api_has_pending_responses(d->api));
    turn(d);
    assert_int_equal(hear(fd, body), 201);
    assert_string_equal(body, "{\"id\":41,\"note\":null,\"cards\":[]}");
}

static void test_responding_after_a_disconnect_is_harmless(void **state)
{
    struct fake_daemon *d = *state;
    int fd = dial(d);
    say(d, fd, "POST", "/v1/jobs", "{\"name\":\"train\",\"cwd\":\"/\",\"argv\":[\"true\"]}");
    assert_int_equal(close(fd), 0);
    turn(d);
    api_respond_submitted(d->pending, 41, NULL, NULL);
    d->pending = NULL;
    turn(d);
    assert_false(api_has_pending_responses(d->api));
}

static void test_closing_with_a_pending_response(void **state)
{
    struct fake_daemon *d = *state;
    auto_close int fd = dial(d);
    say(d, fd, "POST", "/v1/jobs", "{\"name\":\"train\",\"cwd\":\"/\",\"argv\":[\"true\"]}");
    assert_non_null(d->pending); /* tear_down responds after api_close */
}

static void test_waiting_for_a_job(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    auto_close int fd = dial(d);
    say(d, fd, "GET", "/v1/jobs/7/wait?until=started&timeout_ms=5000", "");
    assert_int_equal(hear(fd, body), 0);
    d->job.state = JOB_PREPARING;
    api_job_changed(d->api, 7);
    turn(d);
    assert_int_equal(hear(fd, body), 0);
    d->job.state = JOB_RUNNING;
    api_job_changed(d->api, 7);
    turn(d);
    assert_int_equal(hear(fd, body), 200);
    assert_non_null(strstr(body, "\"state\":\"running\""));
}

static void test_a_long_poll_times_out(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    auto_close int fd = dial(d);
    say(d, fd, "GET", "/v1/jobs/7/wait?timeout_ms=5000", "");
    int64_t left = api_timeout_us(d->api, d->now);
    assert_true(left > 0 && left <= 5000000);
    d->now.boot_us += 5000000;
    turn(d);
    assert_int_equal(hear(fd, body), 200);
    assert_non_null(strstr(body, "\"state\":\"pending\""));
}

static void test_a_hang_up_ends_a_long_poll(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    int fd = dial(d);
    say(d, fd, "GET", "/v1/jobs/7/wait?timeout_ms=5000", "");
    assert_true(api_timeout_us(d->api, d->now) > 0);
    assert_int_equal(close(fd), 0);
    turn(d);
    d->job.state = JOB_COMPLETED;
    api_job_changed(d->api, 7);
    assert_int_equal(ask(d, "GET", "/v1/jobs/7", "", body), 200);
}

static void test_acting(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    assert_int_equal(ask(d, "POST", "/v1/jobs/7/cancel", "", body), 200);
    assert_int_equal(d->acted, 7);
    assert_int_equal(d->action, JOB_ACTION_CANCEL);
    assert_null(d->indices);
    assert_int_equal(ask(d, "POST", "/v1/jobs/8/cancel", "", body), 404);
    assert_int_equal(d->acted, 7);
    assert_int_equal(ask(d, "POST", "/v1/jobs/7/hold", "{\"indices\":\"3-9\"}", body), 200);
    assert_int_equal(d->action, JOB_ACTION_HOLD);
    assert_string_equal(d->indices, "3-9");
    assert_int_equal(ask(d, "POST", "/v1/jobs/7/release", "{}", body), 200);
    assert_int_equal(d->action, JOB_ACTION_RELEASE);
    assert_int_equal(ask(d, "POST", "/v1/jobs/7/requeue", "{\"index\":3}", body), 400);
    assert_int_equal(d->action, JOB_ACTION_RELEASE);
    assert_int_equal(ask(d, "PATCH", "/v1/cards/0", "{\"mode\":\"slices\"}", body), 200);
    assert_int_equal(d->mode, MODE_SLICES);
    assert_int_equal(d->pool, -1);
    assert_int_equal(ask(d, "PATCH", "/v1/cards/9", "{\"pool\":\"queue\"}", body), 404);
    assert_int_equal(ask(d, "PATCH", "/v1/cards/0", "{}", body), 400);
    assert_int_equal(
        ask(d, "POST", "/v1/layout", "{\"make\":\"gpu0/1g.10gb\",\"wait\":true}", body), 200);
    assert_non_null(strstr(body, "open"));
    assert_int_equal(ask(d, "POST", "/v1/layout", "{\"make\":7}", body), 400);
    assert_int_equal(ask(d, "GET", "/v1/layout", "", body), 200);
    assert_non_null(strstr(body, "\"id\":3"));
    assert_int_equal(ask(d, "POST", "/v1/layout/stop", "", body), 409);
    assert_int_equal(
        ask(d, "POST", "/v1/maintenance", "{\"action\":\"begin\",\"gpus\":[0,1]}", body), 200);
    assert_non_null(strstr(body, "\"begins\":2"));
    assert_int_equal(ask(d, "POST", "/v1/maintenance", "{\"action\":\"rest\"}", body), 400);
    assert_int_equal(ask(d, "POST", "/v1/maintenance", "{\"action\":\"end\",\"gpus\":[0]}", body),
                     400);
    assert_int_equal(
        ask(d, "POST", "/v1/maintenance", "{\"action\":\"begin\",\"gpus\":[1,1]}", body), 400);
}

static void test_too_large_a_body(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    auto_close int fd = dial(d);
    const char *head = "POST /v1/jobs HTTP/1.1\r\nHost: divvy\r\nContent-Length: 20000000\r\n\r\n";
    assert_int_equal(file_write_all(fd, head, strlen(head), NULL), 0);
    turn(d);
    assert_int_equal(hear(fd, body), 413);
    auto_free char *much = mem_new(API_BODY_MAX + 2);
    memset(much, ' ', API_BODY_MAX + 1);
    auto_close int other = dial(d);
    auto_free char *request =
        text_fmt("POST /v1/jobs HTTP/1.1\r\nHost: divvy\r\nContent-Length: %zu\r\n\r\n%s",
                 strlen(much), much);
    for (size_t at = 0; at < strlen(request);) {
        ssize_t n = send(other, request + at, strlen(request) - at, MSG_DONTWAIT);
        at += n > 0 ? (size_t)n : 0;
        turn(d);
    }
    assert_int_equal(hear(other, body), 413);
}

static bool closed(int fd)
{
    char byte;
    return recv(fd, &byte, 1, MSG_DONTWAIT) == 0;
}

static void test_a_slow_request_times_out(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    auto_close int drips = dial(d);
    auto_close int waits = dial(d);
    say(d, waits, "GET", "/v1/jobs/7/wait", "");
    static const char half[] = "GET /v1/status HTTP/1.1\r\nHost: divvy";
    for (size_t i = 0; i < 11; i++) {
        assert_int_equal(send(drips, &half[i], 1, MSG_NOSIGNAL), 1);
        turn(d);
        assert_false(closed(drips));
        d->now.boot_us += CLOCK_SECOND;
    }
    turn(d);
    assert_true(closed(drips));
    assert_int_equal(hear(waits, body), 0);
    assert_false(closed(waits));
    assert_int_equal(ask(d, "GET", "/v1/status", "", body), 200);
}

#define PIECE (1024 * 1024 - 16)

/* All of a body but its last byte. */
static int send_most(struct fake_daemon *d, const char *body)
{
    int fd = dial(d);
    auto_free char *head = text_fmt("POST /v1/jobs HTTP/1.1\r\nHost: divvy\r\nContent-Length: "
                                    "%d\r\n\r\n",
                                    PIECE);
    assert_int_equal(send(fd, head, strlen(head), MSG_NOSIGNAL), strlen(head));
    for (size_t sent = 0; sent < PIECE - 1;) {
        ssize_t n = send(fd, body + sent, PIECE - 1 - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
        sent += n > 0 ? (size_t)n : 0;
        turn(d);
    }
    return fd;
}

static void test_buffers_are_bounded(void **state)
{
    struct fake_daemon *d = *state;
    auto_free char *body = mem_new(PIECE + 1);
    int held[80];
    char said[8192];
    memset(body, ' ', PIECE);
    for (size_t i = 0; i < 80; i++)
        held[i] = send_most(d, body);
    assert_int_equal(send(held[79], " ", 1, MSG_NOSIGNAL), 1);
    turn(d);
    assert_int_equal(hear(held[79], said), 429);
    assert_non_null(strstr(said, "wait for the responses"));
    for (size_t i = 0; i < 80; i++)
        (void)close(held[i]);
    turn(d);
    assert_int_equal(ask(d, "GET", "/v1/status", "", said), 200);
}

static void test_noise_breaks_nothing(void **state)
{
    struct fake_daemon *d = *state;
    char body[8192];
    for (unsigned i = 0; i < 64; i++) {
        auto_close int fd = dial(d);
        char noise[512];
        for (unsigned k = 0; k < sizeof noise; k++)
            noise[k] = (char)(i * 7919 + k * (2 * i + 31));
        assert_int_equal(file_write_all(fd, noise, sizeof noise, NULL), 0);
        turn(d);
    }
    assert_int_equal(ask(d, "GET", "/v1/status", "", body), 200);
}

static void test_an_unadmitted_caller_blocks_no_other(void **state)
{
    struct fake_daemon *d = *state;
    char said[8192];
    auto_close int unmanaged = dial(d), impatient = dial(d);
    d->nobody_known = true;
    say(d, unmanaged, "POST", "/v1/jobs/7/hold", "");
    say(d, impatient, "POST", "/v1/jobs/7/cancel", "");
    assert_int_equal(hear(unmanaged, said), 0);
    assert_int_equal(ask(d, "GET", "/v1/status", "", said), 200);
    api_recheck_callers(d->api);
    turn(d);
    assert_int_equal(hear(unmanaged, said), 0);
    assert_int_equal(d->acted, 0);
    /* the client disconnects, so its request is dropped */
    assert_int_equal(shutdown(impatient, SHUT_RDWR), 0);
    turn(d);
    d->nobody_known = false;
    api_recheck_callers(d->api);
    turn(d);
    assert_int_equal(hear(unmanaged, said), 200);
    assert_int_equal(d->acted, 7);
    assert_int_equal(d->action, JOB_ACTION_HOLD);
}

/* The status of a request with this header in addition to Host. */
static int ask_with(struct fake_daemon *d, const char *method, const char *host, const char *header,
                    char said[8192])
{
    auto_close int fd = dial(d);
    auto_free char *request = text_fmt("%s /v1/jobs/7/cancel HTTP/1.1\r\nHost: %s\r\n%s"
                                       "Content-Length: 0\r\n\r\n",
                                       method, host, header);
    assert_int_equal(file_write_all(fd, request, strlen(request), NULL), 0);
    turn(d);
    return hear(fd, said);
}

static void test_web_pages_are_refused(void **state)
{
    struct fake_daemon *d = *state;
    char said[8192];
    const char *const methods[] = { "POST", "GET", "OPTIONS", "PUT" };
    for (size_t i = 0; i < sizeof methods / sizeof *methods; i++) {
        assert_int_equal(ask_with(d, methods[i], "divvy", "Origin: null\r\n", said), 403);
        assert_non_null(strstr(said, "\"code\":\"forbidden\""));
        assert_int_equal(
            ask_with(d, methods[i], "localhost:8080", "sec-fetch-MODE: cors\r\n", said), 403);
        assert_int_equal(ask_with(d, methods[i], "gpu1.example.org", "", said), 403);
    }
    assert_int_equal(ask_with(d, "POST", "divvy", "Accept: a\r\nHost: a.example\r\n", said), 403);
    assert_int_equal(d->acted, 0);
    assert_int_equal(ask_with(d, "POST", "127.0.0.1:8080", "Accept: text/html\r\n", said), 200);
    assert_int_equal(d->acted, 7);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_reading),
        TEST(test_a_fresh_inventory),
        TEST(test_pages_of_a_list),
        TEST(test_a_slow_list_is_cached),
        TEST(test_another_response_invalidates_the_cached_list),
        TEST(test_slow_lists_take_turns_with_other_requests),
        TEST(test_no_list_is_built_for_a_client_that_left),
        TEST(test_errors_have_messages),
        TEST(test_a_submit_is_answered_later),
        TEST(test_responding_after_a_disconnect_is_harmless),
        TEST(test_closing_with_a_pending_response),
        TEST(test_waiting_for_a_job),
        TEST(test_a_long_poll_times_out),
        TEST(test_a_hang_up_ends_a_long_poll),
        TEST(test_acting),
        TEST(test_too_large_a_body),
        TEST(test_a_slow_request_times_out),
        TEST(test_buffers_are_bounded),
        TEST(test_noise_breaks_nothing),
        TEST(test_web_pages_are_refused),
        TEST(test_an_unadmitted_caller_blocks_no_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
