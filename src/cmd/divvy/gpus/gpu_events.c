#include "cmd/divvy/gpus/gpu_events.h"

#include "base/macros.h"
#include "client/render/table.h"

static void add_row(struct table *t, const json_t *event, int64_t now_us)
{
    static const char *const keys[] = { "address", "kind", "user", "text" };
    AUTO(text) struct text when = TEXT_INIT;
    screen_add_timestamp(&when, json_integer_value(json_object_get(event, "wall_us")), now_us);
    table_cell(t, when.buf);
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        table_cell(t, json_string_value(json_object_get(event, keys[i])));
}

static int print(const struct session *s, const json_t *events)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text out = TEXT_INIT;
    table_column(&t, "TIME", 0);
    table_column(&t, "WHERE", 0);
    table_column(&t, "KIND", 0);
    table_column(&t, "USER", TABLE_TRUNCATE);
    table_column(&t, "EVENT", TABLE_WRAP);
    for (size_t i = 0; i < json_array_size(events); i++)
        add_row(&t, json_array_get(events, i), clock_now().wall_us);
    if (t.cell_count)
        table_draw(&t, &s->screen, &out);
    else if (s->screen.tty)
        text_add(&out, "No events are recorded.\n");
    return subcommand_print(&out);
}

int gpu_events_print(const struct session *s, struct client *c, const uint32_t *ordinal)
{
    auto_json json_t *response = NULL;
    struct err e = ERR_INIT;
    auto_free char *path = ordinal ? text_fmt("/v1/gpu-events?limit=100&gpu=%u", *ordinal)
                                   : text_dup("/v1/gpu-events?limit=100");
    if (client_get(c, path, &response, &e) < 0)
        return subcommand_fail(s, &e);
    return s->json ? subcommand_print_json(response)
                   : print(s, json_object_get(response, "events"));
}
