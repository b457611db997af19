/* Typed wrappers for the requests of divvyd's HTTP API. */
#include "client/rpc/single_request.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/environment.h"
#include "client/rpc/job_number_file.h"
#include "client/rpc/job_pages.h"
#include "client/rpc/reason_format.h"

#define TIMEOUT_MS (CLIENT_TIMEOUT_S * 1000)
#define PAGE 1000u                       /* rows; a parsed job takes about 10 kB */
#define POLL_US (50 * CLOCK_SECOND)      /* one long poll; divvyd allows 60 s */
#define CROWDED_POLL_US CLOCK_SECOND     /* between requests, if long polls are refused */
#define RECONNECT_US (10 * CLOCK_MINUTE) /* long enough for an upgrade of divvyd */

int client_get(struct client *c, const char *path, json_t **ret, struct err *e)
{
    return client_request(c, "GET", path, NULL, TIMEOUT_MS, ret, e);
}

int client_post(struct client *c, const char *path, json_t *body, json_t **ret, struct err *e)
{
    return client_request(c, "POST", path, body, TIMEOUT_MS, ret, e);
}

int client_delete(struct client *c, const char *path, struct err *e)
{
    auto_json json_t *response = NULL;
    return client_request(c, "DELETE", path, NULL, TIMEOUT_MS, &response, e);
}

static char *copy_note(json_t *response)
{
    return text_dup(json_string_value(json_object_get(response, "note")));
}

void client_submitted_done(struct client_submitted *s)
{
    free(s->note);
    json_decref(s->gpus);
    json_decref(s->size_hint);
    *s = (struct client_submitted){};
}

/* POSTs a request that creates jobs, with IDs that the user has from no other host. */
static int post_jobs(struct client *c, const char *path, json_t *body, json_t **ret, struct err *e)
{
    struct job_number_file file = JOB_NUMBER_FILE_INIT;
    uint64_t after = client_has_backend(c) ? 0 : job_number_file_open(&file);
    auto_free char *asking =
        text_fmt("%s%cafter=%" PRIu64, path, strchr(path, '?') ? '&' : '?', after);
    int r = client_post(c, after ? asking : path, body, ret, e);
    json_int_t next = r < 0 ? 0 : json_get_integer(*ret, "next_job_id");
    job_number_file_close(&file, next > 0 ? (uint64_t)next - 1 : 0);
    return r;
}

static int submit(struct client *c, const char *path, json_t *body, struct client_submitted *ret,
                  struct err *e)
{
    auto_json json_t *response = NULL;
    int r = post_jobs(c, path, body, &response, e);
    if (r < 0)
        return r;
    json_int_t id = json_integer_value(json_object_get(response, "id"));
    if (id <= 0)
        return err_set(e, -EREMOTEIO, "divvyd accepted the job but returned no job ID");
    *ret = (struct client_submitted){ .id = (uint64_t)id,
                                      .note = copy_note(response),
                                      .gpus = json_incref(json_object_get(response, "cards")) };
    ret->size_hint = json_incref(json_object_get(response, "size_hint"));
    return 0;
}

int client_submit(struct client *c, const struct job_spec *spec, struct client_submitted *ret,
                  struct err *e)
{
    auto_json json_t *body = job_spec_to_json(spec, true);
    return submit(c, "/v1/jobs", body, ret, e);
}

int client_resubmit(struct client *c, uint64_t id, json_t *change, struct client_submitted *ret,
                    struct err *e)
{
    auto_free char *path = text_fmt("/v1/jobs/%" PRIu64 "/again", id);
    return submit(c, path, change, ret, e);
}

static bool same_env(char *const *a, char *const *b)
{
    size_t i = 0;
    if (!a || !b)
        return a == b;
    while (a[i] && b[i] && strcmp(a[i], b[i]) == 0)
        i++;
    return !a[i] && !b[i];
}

/* An environment shared by several jobs is sent only once. */
static json_t *many_to_json(const struct job_spec *specs, size_t count)
{
    json_t *body = json_object();
    json_t *jobs = json_array();
    for (size_t i = 0; i < count; i++) {
        bool own = !same_env(specs[i].env, specs[0].env);
        (void)json_array_append_new(jobs, job_spec_to_json(&specs[i], own)); /* fails only on OOM */
    }
    json_put(body, "jobs", jobs);
    if (specs[0].env)
        json_put(body, "env", json_strv(specs[0].env));
    return body;
}

/* Converts divvyd's error for the first refused job. */
static int read_refusal(json_t *refused, struct err *e)
{
    json_int_t code = json_integer_value(json_object_get(refused, "code"));
    const char *why = json_string_value(json_object_get(refused, "message"));
    return err_set(e, code < 0 && code > -4096 ? (int)code : -EREMOTEIO, "%s",
                   why ? why : "divvyd gave no reason");
}

void client_batch_done(struct client_batch *b)
{
    json_decref(b->ids);
    json_decref(b->notes);
    json_decref(b->gpus);
    json_decref(b->size_hint);
    *b = (struct client_batch){};
}

int client_submit_many(struct client *c, const struct job_spec *specs, size_t count,
                       uint64_t batch_id, bool more, struct client_batch *ret, struct err *e)
{
    auto_json json_t *body = many_to_json(specs, count);
    return client_post_batch(c, "/v1/batch", body, batch_id, more, ret, e);
}

int client_post_batch(struct client *c, const char *route, json_t *body, uint64_t batch_id,
                      bool more, struct client_batch *ret, struct err *e)
{
    size_t count = json_array_size(json_object_get(body, "jobs"));
    auto_free char *path =
        text_fmt("%s?batch_id=%" PRIu64 "%s", route, batch_id, more ? "&more=true" : "");
    auto_json json_t *response = NULL;
    *ret = (struct client_batch){ .refused = count };
    int r = post_jobs(c, batch_id || more ? path : route, body, &response, e);
    if (r < 0)
        return r;
    json_t *refused = json_object_get(response, "refused");
    size_t n = json_array_size(json_object_get(response, "ids"));
    if (n > count || (n < count && !json_is_object(refused)))
        return err_set(e, -EREMOTEIO, "divvyd answered for %zu jobs, but %zu were sent", n, count);
    ret->ids = json_incref(json_object_get(response, "ids"));
    ret->notes = json_incref(json_object_get(response, "notes"));
    ret->gpus = json_incref(json_object_get(response, "cards"));
    ret->size_hint = json_incref(json_object_get(response, "size_hint"));
    ret->batch_id = (uint64_t)json_get_integer(response, "batch_id");
    json_int_t at = json_integer_value(json_object_get(refused, "index"));
    if (n < count && at >= 0 && (size_t)at < count)
        ret->refused = (size_t)at;
    if (n == count)
        return 0;
    return client_explain_refusal(c, read_refusal(refused, e), CLIENT_TIMEOUT_S * 1000, e);
}

/* Percent-encodes everything except unreserved URL characters. */
void client_add_escaped(struct text *t, const char *s)
{
    for (; *s; s++) {
        bool plain = (*s >= 'a' && *s <= 'z') || (*s >= 'A' && *s <= 'Z') ||
                     (*s >= '0' && *s <= '9') || strchr("-._~", *s);
        if (plain)
            text_addn(t, s, 1);
        else
            text_addf(t, "%%%02X", (unsigned char)*s);
    }
}

static void add_names(struct text *t, const char *user, const char *account)
{
    text_add(t, user[0] ? "&user=" : "");
    client_add_escaped(t, user);
    text_add(t, account[0] ? "&account=" : "");
    client_add_escaped(t, account);
}

static void add_states(struct text *t, uint32_t states)
{
    const char *before = "&state=";
    for (int s = 0; s < JOB_STATES; s++) {
        if (!(states >> s & 1))
            continue;
        text_addf(t, "%s%s", before, job_state_name((enum job_state)s));
        before = ",";
    }
}

static char *list_path(const struct job_filter *f, bool newest_only, int64_t from_wall_us)
{
    struct text t = TEXT_INIT;
    text_addf(&t, "/v1/jobs?limit=%u", f->limit ? f->limit : PAGE);
    if (f->after || !newest_only)
        text_addf(&t, "&after=%" PRIu64, f->after);
    if (from_wall_us > 0)
        text_addf(&t, "&from=%" PRId64, from_wall_us);
    if (f->has_uid)
        text_addf(&t, "&uid=%u", (unsigned)f->uid);
    add_names(&t, f->user, f->account);
    if (f->batch_id)
        text_addf(&t, "&batch_id=%" PRIu64, f->batch_id);
    if (f->fold)
        text_add(&t, "&fold=true");
    if (f->by_start)
        text_add(&t, "&order=start");
    if (f->details)
        text_add(&t, "&details=true");
    add_states(&t, f->states);
    return text_take(&t);
}

void job_list_done(struct job_list *l)
{
    for (size_t i = 0; i < l->count; i++)
        job_view_done(&l->jobs[i]);
    free(l->jobs);
    *l = (struct job_list){};
}

static int read_page(json_t *page, struct job_list *l, struct err *e)
{
    json_t *jobs = json_object_get(page, "jobs");
    if (!json_is_array(jobs))
        return err_set(e, -EREMOTEIO, "divvyd's response has no list of jobs");
    l->older = json_is_true(json_object_get(page, "older"));
    l->jobs = mem_new(json_array_size(jobs) * sizeof *l->jobs);
    for (; l->count < json_array_size(jobs); l->count++) {
        if (job_view_from_json(json_array_get(jobs, l->count), &l->jobs[l->count], e) < 0)
            return err_wrap(e, -EREMOTEIO, "divvyd's response");
        client_format_job_reason(&l->jobs[l->count]);
    }
    return 0;
}

/* Sets the cursor for the next page. Returns false on the last page. */
static bool read_next(json_t *page, uint64_t *after)
{
    json_t *next = json_object_get(page, "next");
    uint64_t to = (uint64_t)json_integer_value(next);
    bool more = json_is_integer(next) && to > *after;
    *after = to;
    return more;
}

static int get_page(struct client *c, char *take_path, uint64_t *after, struct job_list *ret,
                    struct err *e)
{
    struct job_list list = {};
    auto_free char *path = take_path;
    auto_json json_t *page = NULL;
    int r = client_get(c, path, &page, e);
    if (r == 0)
        r = read_page(page, &list, e);
    if (r < 0) {
        job_list_done(&list);
        return r;
    }
    *ret = list;
    return read_next(page, after);
}

int client_jobs(struct client *c, struct job_filter *f, struct job_list *ret, struct err *e)
{
    return client_jobs_since(c, f, 0, ret, e);
}

int client_jobs_since(struct client *c, struct job_filter *f, int64_t from_wall_us,
                      struct job_list *ret, struct err *e)
{
    return get_page(c, list_path(f, false, from_wall_us), &f->after, ret, e);
}

int client_newest_jobs(struct client *c, struct job_filter *f, struct job_list *ret, struct err *e)
{
    return get_page(c, list_path(f, true, 0), &f->after, ret, e);
}

int client_usage_json(struct client *c, const struct ledger *query, json_t **ret, struct err *e)
{
    AUTO(text) struct text path = TEXT_INIT;
    char from[11], to[11];
    day_text(query->from_day, from);
    day_text(query->to_day, to);
    text_addf(&path, "/v1/usage?by=%s&from=%s&to=%s%s%s", ledger_by_name(query->by), from, to,
              query->daily ? "&step=day" : "", query->waits ? "&waits=true" : "");
    add_names(&path, query->user, query->account);
    return client_get(c, path.buf, ret, e);
}

int client_usage(struct client *c, struct ledger *ret, struct err *e)
{
    auto_json json_t *response = NULL;
    int r = client_usage_json(c, ret, &response, e);
    if (r < 0)
        return r;
    if (ledger_from_json(response, ret, e) < 0)
        return err_wrap(e, -EREMOTEIO, "divvyd's response");
    return 0;
}

static char *history_path(const char *route, const struct history_filter *f)
{
    struct text t = TEXT_INIT;
    text_addf(&t, "%s?from=%" PRId64 "&to=%" PRId64 "&after=%" PRIu64 "&limit=%u", route,
              f->from_wall_us, f->to_wall_us, f->after,
              f->limit && f->limit < PAGE ? f->limit : PAGE);
    if (f->started_before_us)
        text_addf(&t, "&started_before=%" PRId64, f->started_before_us);
    if (f->newest_first)
        text_add(&t, "&order=newest");
    add_names(&t, f->user, f->account);
    return text_take(&t);
}

static int history_page(struct client *c, const char *route, const char *key,
                        struct history_filter *f, json_t **ret, struct err *e)
{
    auto_free char *path = history_path(route, f);
    auto_json json_t *page = NULL;
    int r = client_get(c, path, &page, e);
    if (r < 0)
        return r;
    json_t *list = json_object_get(page, key);
    if (!json_is_array(list))
        return err_set(e, -EREMOTEIO, "divvyd's response has no list of %s", key);
    *ret = json_incref(list);
    return read_next(page, &f->after);
}

int client_history(struct client *c, struct history_filter *f, json_t **ret, struct err *e)
{
    return history_page(c, "/v1/history", "jobs", f, ret, e);
}

int client_unmanaged_history(struct client *c, struct history_filter *f, json_t **ret,
                             struct err *e)
{
    return history_page(c, "/v1/history/unmanaged", "sessions", f, ret, e);
}

static int read_job(json_t *response, struct job_view *ret, struct err *e)
{
    if (job_view_from_json(response, ret, e) < 0)
        return err_wrap(e, -EREMOTEIO, "divvyd's response");
    client_format_job_reason(ret);
    return 0;
}

int client_job(struct client *c, uint64_t id, struct job_view *ret, struct err *e)
{
    auto_free char *path = text_fmt("/v1/jobs/%" PRIu64, id);
    auto_json json_t *response = NULL;
    int r = client_get(c, path, &response, e);
    return r < 0 ? r : read_job(response, ret, e);
}

static int act(struct client *c, uint64_t id, const char *subcommand, json_t *take_body,
               const char *indices, char **ret_note, struct err *e)
{
    auto_free char *path = text_fmt("/v1/jobs/%" PRIu64 "/%s", id, subcommand);
    auto_json json_t *body = take_body;
    auto_json json_t *response = NULL;
    if (indices)
        json_put_text(body, "indices", indices);
    int r = client_request(c, "POST", path, body, TIMEOUT_MS, &response, e);
    if (r == 0)
        *ret_note = copy_note(response);
    return r;
}

int client_job_action(struct client *c, uint64_t id, enum job_action what, const char *indices,
                      char **ret_note, struct err *e)
{
    static const char *const words[] = {
        [JOB_ACTION_CANCEL] = "cancel",       [JOB_ACTION_HOLD] = "hold",
        [JOB_ACTION_RELEASE] = "release",     [JOB_ACTION_PAUSE] = "pause",
        [JOB_ACTION_RESUME] = "resume",       [JOB_ACTION_REQUEUE] = "requeue",
        [JOB_ACTION_REQUEUE_HOLD] = "requeue"
    };
    json_t *body = json_object();
    if (getenv("DIVVY_JOB_ID") && what != JOB_ACTION_HOLD && what != JOB_ACTION_RELEASE)
        (void)signal(SIGTERM, SIG_IGN); /* cannot fail */
    if (what == JOB_ACTION_REQUEUE_HOLD)
        json_put_bool(body, "hold", true);
    return act(c, id, words[what], body, indices, ret_note, e);
}

int client_change(struct client *c, uint64_t id, json_t *change, char **ret_note, struct err *e)
{
    auto_free char *path = text_fmt("/v1/jobs/%" PRIu64, id);
    auto_json json_t *response = NULL;
    int r = client_request(c, "PATCH", path, change, TIMEOUT_MS, &response, e);
    if (r == 0)
        *ret_note = copy_note(response);
    return r;
}

int client_signal(struct client *c, uint64_t id, const struct job_signal *s, const char *indices,
                  char **ret_note, struct err *e)
{
    json_t *body = json_object();
    job_signal_put(body, s);
    return act(c, id, "signal", body, indices, ret_note, e);
}

static bool reached(const struct job_view *v, enum client_until until)
{
    static const enum job_state from[] = { [CLIENT_UNTIL_STARTING] = JOB_STARTING,
                                           [CLIENT_UNTIL_STARTED] = JOB_RUNNING,
                                           [CLIENT_UNTIL_ENDED] = JOB_COMPLETED };
    return v->state >= from[until];
}

static const char *const until_words[] = { "starting", "started", "ended" };

static char *wait_path(uint64_t id, enum client_until until, int64_t for_us)
{
    return text_fmt("/v1/jobs/%" PRIu64 "/wait?until=%s&timeout_ms=%" PRId64, id,
                    until_words[until], for_us / 1000);
}

void client_await_end(struct client *c, uint64_t id, int64_t timeout_us)
{
    auto_free char *path = wait_path(id, CLIENT_UNTIL_ENDED, timeout_us);
    auto_json json_t *response = NULL;
    (void)client_request(c, "GET", path, NULL, (int)(timeout_us / 1000), &response, NULL);
}

/* Replaces a long poll for which divvyd has no connection left. */
static int pause_and_read_job(struct client *c, uint64_t id, int64_t for_us, struct job_view *ret,
                              struct err *e)
{
    int64_t pause_us = for_us < CROWDED_POLL_US ? for_us : CROWDED_POLL_US;
    struct timespec pause = { .tv_sec = pause_us / CLOCK_SECOND,
                              .tv_nsec = pause_us % CLOCK_SECOND * 1000 };
    if (nanosleep(&pause, NULL) < 0)
        return err_set(e, -EINTR, "interrupted while waiting for divvyd");
    return client_job(c, id, ret, e);
}

static int poll_job(struct client *c, uint64_t id, enum client_until until, int64_t for_us,
                    struct job_view *ret, struct err *e)
{
    auto_free char *path = wait_path(id, until, for_us);
    auto_json json_t *response = NULL;
    int r = client_request(c, "GET", path, NULL, (int)(for_us / 1000) + TIMEOUT_MS, &response, e);
    if (r == -EDQUOT)
        return pause_and_read_job(c, id, for_us, ret, e);
    return r < 0 ? r : read_job(response, ret, e);
}

/* Jobs survive a restart of divvyd, so waiting for them must too. */
static bool should_retry(int code, int64_t since_us, int64_t now_us)
{
    return (code == -EHOSTDOWN || code == -EREMOTEIO) && now_us - since_us < RECONNECT_US;
}

static void pause_shortly(void)
{
    struct timespec pause = { .tv_nsec = 200 * 1000 * 1000 };
    (void)nanosleep(&pause, NULL); /* an early wakeup is harmless */
}

int client_job_with_retry(struct client *c, uint64_t id, struct job_view *ret, struct err *e)
{
    int64_t seen_us = clock_now().boot_us; /* client_open reached divvyd */
    int r;
    while ((r = client_job(c, id, ret, e)) < 0 &&
           !client_is_connected(c) && /* still connected: divvyd returned the error */
           should_retry(r, seen_us, clock_now().boot_us))
        pause_shortly();
    return r;
}

int client_wait(struct client *c, uint64_t id, enum client_until until, int64_t timeout_us,
                struct job_view *ret, struct err *e)
{
    int64_t end_us = timeout_us < 0 ? INT64_MAX : clock_now().boot_us + timeout_us;
    int64_t seen_us = clock_now().boot_us; /* last contact with divvyd; at first, client_open */
    for (;;) {
        struct job_view v = {};
        struct err inner = ERR_INIT;
        int64_t now_us = clock_now().boot_us;
        int64_t left_us = end_us > now_us ? end_us - now_us : 0;
        int r = poll_job(c, id, until, left_us < POLL_US ? left_us : POLL_US, &v, &inner);
        now_us = clock_now().boot_us;
        if (r == 0 && (reached(&v, until) || now_us >= end_us)) {
            *ret = v;
            return 0;
        }
        job_view_done(&v);
        if (r == 0) {
            seen_us = now_us;
        } else if (now_us >= end_us || !should_retry(r, seen_us, now_us)) {
            return err_set(e, r, "%s", inner.text);
        } else {
            pause_shortly();
        }
    }
}

static int get_inventory(struct client *c, const char *path, struct inventory *ret, struct err *e)
{
    auto_json json_t *response = NULL;
    int r = client_get(c, path, &response, e);
    if (r == 0 && inventory_from_json(response, ret, e) < 0)
        r = err_wrap(e, -EREMOTEIO, "divvyd's response");
    return r;
}

int client_inventory(struct client *c, struct inventory *ret, struct err *e)
{
    return get_inventory(c, "/v1/inventory", ret, e);
}

int client_refresh_inventory(struct client *c, struct inventory *ret, struct err *e)
{
    return get_inventory(c, "/v1/inventory?fresh=true", ret, e);
}

int client_set_gpu(struct client *c, uint32_t ordinal, const char *pool, const char *mode,
                   char **ret_note, struct err *e)
{
    auto_free char *path = text_fmt("/v1/cards/%u", ordinal);
    auto_json json_t *body = json_object();
    auto_json json_t *response = NULL;
    if (pool)
        json_put_text(body, "pool", pool);
    if (mode)
        json_put_text(body, "mode", mode);
    int r = client_request(c, "PATCH", path, body, TIMEOUT_MS, &response, e);
    if (r == 0)
        *ret_note = copy_note(response);
    return r;
}

int client_daemon_status(struct client *c, struct daemon_view *ret, struct err *e)
{
    auto_json json_t *response = NULL;
    int r = client_get(c, "/v1/status", &response, e);
    if (r == 0 && daemon_view_from_json(response, ret, e) < 0)
        r = err_wrap(e, -EREMOTEIO, "divvyd's response");
    return r;
}

int client_fairshare(struct client *c, struct fairshare_report *ret, struct err *e)
{
    auto_json json_t *response = NULL;
    int r = client_get(c, "/v1/shares", &response, e);
    if (r == 0 && fairshare_report_from_json(response, ret, e) < 0)
        r = err_wrap(e, -EREMOTEIO, "divvyd's response");
    return r;
}

int client_why(struct client *c, uint64_t id, struct why_view *ret, struct err *e)
{
    auto_free char *path = text_fmt("/v1/jobs/%" PRIu64 "/why", id);
    auto_json json_t *response = NULL;
    int r = client_get(c, path, &response, e);
    if (r == 0 && why_view_from_json(response, ret, e) < 0)
        r = err_wrap(e, -EREMOTEIO, "divvyd's response");
    if (r == 0)
        client_format_why_reason(ret);
    return r;
}
