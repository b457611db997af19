#include "cmd/exporter/scrape.h"

#include "client/rpc/client.h"

struct scrape_response {
    unsigned readers;
    bool ready;
    struct text page;
    struct err err; /* code 0: `page` is valid */
};

void scrape_init(struct scrape *s, const char *root)
{
    *s = (struct scrape){ .root = root };
    (void)pthread_mutex_init(&s->lock, NULL); /* cannot fail on Linux */
    (void)pthread_cond_init(&s->ended, NULL);
}

void scrape_done(struct scrape *s)
{
    (void)pthread_cond_destroy(&s->ended); /* no thread is waiting */
    (void)pthread_mutex_destroy(&s->lock);
}

static void request_metrics(const struct scrape *s, bool dcgm, struct scrape_response *a)
{
    AUTO_PTR(client_close) struct client *c = NULL;
    if (client_open(s->root, &c, &a->err) == 0)
        (void)client_get_text(c, dcgm ? "/metrics?dcgm=1" : "/metrics", SCRAPE_TIMEOUT_MS, &a->page,
                              &a->err); /* its code is in a->err */
}

/* Copies the response; the last reader frees it. Call with the lock held. */
static int take(struct scrape_response *a, struct text *ret, struct err *e)
{
    int code = a->err.code;
    if (code < 0)
        (void)err_set(e, code, "%s", a->err.text);
    else
        text_addn(ret, a->page.buf, a->page.len);
    if (--a->readers)
        return code;
    text_done(&a->page);
    free(a);
    return code;
}

int scrape_fetch(struct scrape *s, bool dcgm, struct text *ret, struct err *e)
{
    (void)pthread_mutex_lock(&s->lock);
    struct scrape_response *a = s->open[dcgm];
    if (a) {
        a->readers++;
        while (!a->ready)
            (void)pthread_cond_wait(&s->ended, &s->lock);
    } else {
        a = s->open[dcgm] = mem_new(sizeof *a);
        *a = (struct scrape_response){ .readers = 1, .page = TEXT_INIT };
        (void)pthread_mutex_unlock(&s->lock);
        request_metrics(s, dcgm, a);
        (void)pthread_mutex_lock(&s->lock);
        a->ready = true;
        s->open[dcgm] = NULL;
        (void)pthread_cond_broadcast(&s->ended);
    }
    int code = take(a, ret, e);
    (void)pthread_mutex_unlock(&s->lock);
    return code;
}
