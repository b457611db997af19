#include "cmd/divvy/gpus/free_placements.h"

#include "base/parse/json_fields.h"
#include "client/render/table.h"

/* A table of Slurm's nodes has no UNTIL, because only Slurm knows its reservations. */
static void add_columns(struct table *t, bool nodes)
{
    if (nodes)
        table_column(t, "NODE", 0);
    table_column(t, "GPU", 0);
    table_column(t, "FREE", 0);
    table_column(t, "MEMORY", TABLE_RIGHT);
    if (!nodes)
        table_column(t, "UNTIL", 0);
}

static void add_row(struct table *t, const char *node, const json_t *gpu, const json_t *placement)
{
    AUTO(text) struct text size = TEXT_INIT, until = TEXT_INIT;
    const char *profile = json_get_text(placement, "profile");
    text_add_size(&size, (uint64_t)json_get_integer(placement, "mem_bytes"));
    if (json_get_integer(placement, "until_wall_us"))
        screen_add_timestamp(&until, json_get_integer(placement, "until_wall_us"),
                             clock_now().wall_us);
    if (node)
        table_cell(t, node);
    table_cellf(t, "gpu%lld", json_get_integer(gpu, "gpu"));
    table_cell(t, profile                                              ? profile
                  : text_same(json_get_text(placement, "kind"), "gpu") ? "whole"
                                                                       : "share");
    table_cell(t, size.buf);
    if (!node)
        table_cell(t, until.len ? until.buf : NULL);
}

static void add_rows(struct table *t, const char *node, const json_t *inventory)
{
    const json_t *gpus = json_object_get(inventory, "cards");
    for (size_t i = 0; i < json_array_size(gpus); i++) {
        const json_t *gpu = json_array_get(gpus, i), *list = json_object_get(gpu, "free");
        for (size_t k = 0; k < json_array_size(list); k++)
            add_row(t, node, gpu, json_array_get(list, k));
    }
}

/* "Nothing is free. Next: 1g.10gb at 14:57." */
static void add_next(struct text *t, const json_t *available, int64_t now_us)
{
    const json_t *first = NULL;
    for (size_t i = 0; i < json_array_size(available); i++) {
        const json_t *row = json_array_get(available, i);
        json_int_t at_us = json_get_integer(row, "next_wall_us");
        if (at_us && (!first || at_us < json_get_integer(first, "next_wall_us")))
            first = row;
    }
    text_add(t, "Nothing is free.");
    if (first) {
        const char *profile = json_get_text(first, "profile");
        text_addf(t, " Next: %s at ", profile ? profile : "a whole GPU");
        screen_add_timestamp(t, json_get_integer(first, "next_wall_us"), now_us);
        text_add(t, ".");
    }
    text_add(t, "\n");
}

static int print(const struct session *s, const json_t *overview)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text out = TEXT_INIT;
    add_columns(&t, false);
    add_rows(&t, NULL, overview);
    if (t.cell_count)
        table_draw(&t, &s->screen, &out);
    else if (s->screen.tty)
        add_next(&out, json_object_get(overview, "available"), clock_now().wall_us);
    return subcommand_print(&out);
}

int gpus_print_free_on_nodes(const struct session *s, json_t *nodes)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text out = TEXT_INIT;
    const char *name;
    json_t *node;
    add_columns(&t, true);
    json_object_foreach(nodes, name, node)
    {
        if (json_object_get(node, "error") || json_is_true(json_object_get(node, "stale")))
            subcommand_note("%s is not listed: it sends no data", name);
        add_rows(&t, name, node);
    }
    if (t.cell_count)
        table_draw(&t, &s->screen, &out);
    else if (s->screen.tty)
        text_add(&out, "Nothing is free on the GPUs that Divvy allocates.\n");
    return subcommand_print(&out);
}

int gpus_print_free(const struct session *s)
{
    auto_json json_t *overview = NULL;
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    if (client_get(c, "/v1/inventory?overview=true", &overview, &e) < 0)
        return subcommand_fail(s, &e);
    return s->json ? subcommand_print_json(overview) : print(s, overview);
}
