#include "cmd/web/board.h"

#include "base/macros.h"
#include "client/rpc/client.h"
#include "client/rpc/single_request.h"
#include "cmd/web/board_filter.h"
#include "cmd/web/figures.h"

static const struct {
    const char *key, *path;
} parts[] = {
    { "inventory", "/v1/inventory?overview=true" },
    { "pending", "/v1/jobs?state=waiting&order=start&fold=true&sweeps=true&brief=true&limit=12" },
    { "shares", "/v1/shares" },
    { "services", "/v1/services" },
};

void board_done(struct board *b)
{
    free(b->document);
}

static char *build(const struct board *b)
{
    AUTO_PTR(client_close) struct client *daemon = NULL;
    auto_json json_t *all = json_object();
    if (client_open(b->root, &daemon, NULL) < 0)
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        json_t *part = NULL;
        if (client_request(daemon, "GET", parts[i].path, NULL, HTTP_DAEMON_TIMEOUT_MS, &part,
                           NULL) < 0)
            return NULL;
        figures_add(daemon, parts[i].path, part);
        json_put(all, parts[i].key, part);
    }
    auto_json json_t *document = board_filter(all, b->config);
    json_put_text(document, "host", b->host);
    json_put_text(document, "version", DIVVY_VERSION);
    json_put_i64(document, "time_wall_us", clock_now().wall_us);
    return json_dumps(document, JSON_COMPACT);
}

static void get_document(struct board *b, struct http_call *c)
{
    (void)pthread_mutex_lock(&b->lock);
    if (clock_now().boot_us >= b->expires_boot_us) {
        free(b->document);
        b->document = build(b);
        b->expires_boot_us = clock_now().boot_us + BOARD_REFRESH_US;
    }
    c->status = 200;
    if (b->document)
        text_add(&c->reply, b->document);
    else /* the cause names local paths */
        http_reply_error(c, 502, "unavailable", "divvyd does not answer");
    (void)pthread_mutex_unlock(&b->lock);
}

void board_handle(void *ctx, struct http_call *c)
{
    if (!text_same(c->method, "GET") && !text_same(c->method, "HEAD"))
        http_reply_error(c, 403, "forbidden", "the board is read-only");
    else if (!text_same(c->path, "/board.json"))
        http_reply_error(c, 404, "not_found", "there is no such page");
    else
        get_document(ctx, c);
}
