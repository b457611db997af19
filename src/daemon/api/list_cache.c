/*
 * Lists that many ask for at once. To write one of 2,000 jobs takes 20 ms and 2 MB:
 * 200 people who look at the queue together would stop everybody for seconds.
 * So one is given to others as well for ten times as long as it took, a
 * second at most, and writing lists never takes more than a tenth of the time.
 * Nobody sees the past by it: who was told anything since then (that his job is
 * in the queue, that another has ended) gets a list of his own.
 */
#include <string.h>

#include "daemon/api/request.h"

#define LISTS_MAX 16u
#define GOOD_FOR 10
#define GOOD_MAX_US CLOCK_SECOND
#define PIECE 65536u

struct list_cache_entry {
    struct list_cache_entry *next;
    struct api *api;
    void *key;
    size_t key_len;
    char *text;
    size_t len;
    int64_t begun_us, until_us;
    unsigned users; /* the list of the api, and requests that are to get it */
    struct MHD_Response *response;
};

static ssize_t read_piece(void *cls, uint64_t pos, char *buf, size_t max)
{
    const struct list_cache_entry *s = cls;
    size_t left = pos < s->len ? s->len - (size_t)pos : 0;
    size_t n = left < max ? left : max;
    memcpy(buf, s->text + pos, n);
    return n ? (ssize_t)n : MHD_CONTENT_READER_END_OF_STREAM;
}

/* Nobody is given it any more, and its last reader is done. */
static void let_go(void *cls)
{
    struct list_cache_entry *s = cls;
    s->api->held -= s->len;
    free(s->key);
    free(s->text);
    free(s);
}

/* The connections that read it keep the response, and so all of it, until they are done. */
static void unuse(struct list_cache_entry *s)
{
    if (--s->users == 0)
        MHD_destroy_response(s->response);
}

static bool is_news_to(const struct api *api, uid_t uid, const struct list_cache_entry *s)
{
    int64_t told_us = (int64_t)(intptr_t)map_get(&api->told, uid);
    return told_us <= s->begun_us;
}

static void forget_old(struct api *api, int64_t now_us)
{
    size_t count = 0;
    for (struct list_cache_entry **at = &api->shared; *at;) {
        struct list_cache_entry *s = *at;
        if (now_us < s->until_us && ++count < LISTS_MAX) {
            at = &s->next;
            continue;
        }
        *at = s->next;
        unuse(s);
    }
}

static void reply(struct api_request *req, struct list_cache_entry *s)
{
    req->shared = s;
    s->users++;
    request_reply_text(req, 200, NULL, 0);
}

enum MHD_Result list_cache_send(struct api_request *req)
{
    return MHD_queue_response(req->mhd, req->status, req->shared->response);
}

void list_cache_release(struct api_request *req)
{
    free(take_ptr(req->list_key));
    if (req->shared)
        unuse(take_ptr(req->shared));
}

bool list_cache_reply(struct api_request *req, const void *key, size_t len)
{
    struct api *api = req->api;
    int64_t now_us = api_now(api).boot_us;
    forget_old(api, now_us);
    for (struct list_cache_entry *s = api->shared; s; s = s->next)
        if (s->key_len == len && memcmp(s->key, key, len) == 0 &&
            is_news_to(api, req->from->caller.uid, s)) {
            reply(req, s);
            return true;
        }
    req->list_key = mem_new(len);
    memcpy(req->list_key, key, len);
    req->list_key_len = len;
    req->list_begun_us = now_us;
    return false;
}

void list_cache_add(struct api_request *req, char *take_text, size_t len)
{
    struct api *api = req->api;
    auto_free char *text = take_text;
    if (!req->mhd || req->status)
        return;
    int64_t now_us = api_now(api).boot_us;
    int64_t good_us = (now_us - req->list_begun_us) * GOOD_FOR;
    struct list_cache_entry *s = mem_new(sizeof *s);
    *s = (struct list_cache_entry){ .api = api,
                                    .users = 1,
                                    .text = take_ptr(text),
                                    .len = len,
                                    .begun_us = req->list_begun_us,
                                    .until_us =
                                        now_us + (good_us < GOOD_MAX_US ? good_us : GOOD_MAX_US) };
    s->key = take_ptr(req->list_key);
    s->key_len = req->list_key_len;
    api->held += len;
    s->response = MHD_create_response_from_callback(len, PIECE, read_piece, s, let_go);
    if (!s->response)
        abort(); /* out of memory: as in base/text.h */
    (void)MHD_add_response_header(s->response, "Content-Type", "application/json");
    s->next = api->shared;
    api->shared = s;
    reply(req, s);
}

void list_cache_note_private_response(struct api_request *req)
{
    int64_t now_us = api_now(req->api).boot_us;
    if (now_us) /* 0 is no value for a map, and long ago */
        map_put(&req->api->told, req->from->caller.uid, (void *)(intptr_t)now_us);
}

void list_cache_done(struct api *api)
{
    forget_old(api, INT64_MAX);
    map_done(&api->told);
}
