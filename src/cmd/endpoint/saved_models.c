#include "cmd/endpoint/saved_models.h"

#include <stdlib.h>
#include <string.h>

#define REFRESH_US (5 * CLOCK_SECOND)

static void clear_copy(struct saved_copy *copy)
{
    free(copy->credentials);
    free(copy->response);
    *copy = (struct saved_copy){ 0 };
}

void saved_models_done(struct saved_models *s)
{
    for (size_t i = 0; i < SAVED_MODELS_MAX; i++)
        clear_copy(&s->copies[i]);
}

static int find(const struct saved_models *s, const char *credentials)
{
    for (int i = 0; i < SAVED_MODELS_MAX; i++)
        if (text_same(s->copies[i].credentials, credentials))
            return i;
    return -1;
}

static bool less_useful(const struct saved_copy *a, const struct saved_copy *b)
{
    if ((a->status == 200) != (b->status == 200))
        return b->status == 200;
    return a->used_us < b->used_us;
}

static struct saved_copy *make_room(struct saved_models *s, const char *credentials)
{
    struct saved_copy *copy = &s->copies[credentials[0] ? 1 : 0];
    for (size_t i = 2; credentials[0] && i < SAVED_MODELS_MAX; i++)
        if (less_useful(&s->copies[i], copy))
            copy = &s->copies[i];
    clear_copy(copy);
    copy->credentials = text_dup(credentials);
    return copy;
}

bool saved_models_want(struct saved_models *s, const char *credentials, int64_t now_us)
{
    int i = find(s, credentials);
    struct saved_copy *copy = i < 0 ? make_room(s, credentials) : &s->copies[i];
    copy->used_us = now_us;
    if (copy->response && now_us - copy->requested_us < REFRESH_US)
        return false;
    copy->requested_us = now_us;
    return true;
}

/* HTTP/1.0, so that the copy is not chunked and suits every client. */
void saved_models_add_request(struct text *out, const char *credentials)
{
    text_addf(out, "GET /v1/models HTTP/1.0\r\nHost: localhost\r\n%sConnection: close\r\n\r\n",
              credentials);
}

void saved_models_store(struct saved_models *s, const char *credentials, unsigned status,
                        const struct text *response)
{
    int i = find(s, credentials);
    if (i < 0 || status >= 500 || status == 408 || status == 429)
        return;
    struct saved_copy *copy = &s->copies[i];
    free(copy->response);
    copy->response = mem_dup(response->buf, response->len + 1);
    copy->len = response->len;
    copy->status = status;
}

bool saved_models_answer(const struct saved_models *s, const char *credentials, bool head_only,
                         struct text *out)
{
    int i = find(s, credentials);
    const struct saved_copy *copy = i >= 0 && s->copies[i].response ? &s->copies[i] : NULL;
    /* A list that needs no key suits every key. A browser would need its own CORS headers. */
    if (!copy && s->copies[0].status == 200 && !strstr(credentials, "Origin: "))
        copy = &s->copies[0];
    if (!copy)
        return false;
    /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): a status implies a response */
    const char *head_end = head_only ? strstr(copy->response, "\r\n\r\n") : NULL;
    text_addn(out, copy->response, head_end ? (size_t)(head_end + 4 - copy->response) : copy->len);
    return true;
}
