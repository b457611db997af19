/* `divvy health`: how cards and slices are, since when and why, and what a person says of them. */
#include <inttypes.h>
#include <string.h>

#include "cmd/divvy/gpus/gpu_inventory.h"
#include "client/render/table.h"

static const char doc[] =
    "Show how cards and slices are, since when, why, and what clears it.\v"
    "With cards: what happened to them as well, and which jobs ran there.\n"
    "\n"
    "  clear CARD...    say that they are well: they take jobs again (operators)\n"
    "  out CARD...      take them out until they are cleared; running jobs stay\n"
    "                   (operators)\n"
    "\n"
    "  ok         nothing is known against it\n"
    "  suspect    works; look at it\n"
    "  degraded   works, slower or until its next reset\n"
    "  sick       takes no jobs until it is cleared\n"
    "  lost       does not answer, or is not there\n"
    "\n"
    "  divvy health gpu1";

struct health_call {
    const char *words[66];
    size_t count;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct health_call *c = state->input;
    if (key != ARGP_KEY_ARG)
        return ARGP_ERR_UNKNOWN;
    if (c->count == sizeof c->words / sizeof *c->words)
        subcommand_reject_args("more cards than a server has");
    c->words[c->count++] = arg;
    return 0;
}

static const char *word_of(json_t *j, const char *key)
{
    return json_string_value(json_object_get(j, key));
}

static bool is_well(json_t *part)
{
    return text_same(word_of(part, "state"), "ok");
}

/* ---- how they are ---- */

static void add_row(struct table *t, const char *name, json_t *part, int64_t now_us)
{
    AUTO(text) struct text since = TEXT_INIT, why = TEXT_INIT;
    json_t *from = json_object_get(part, "since_wall_us");
    if (json_is_integer(from))
        screen_add_elapsed(&since, json_integer_value(from), now_us);
    if (word_of(part, "reason"))
        text_addf(&why, "%s; cleared by %s", word_of(part, "reason"), word_of(part, "cleared_by"));
    table_cell(t, name);
    table_cell(t, word_of(part, "state"));
    if (!is_well(part))
        table_set_colour(t, COLOUR_BAD);
    table_cell(t, since.len ? since.buf : "-");
    table_cell(t, why.len ? why.buf : "-");
}

/* Slices that are as their card is are not told again. */
static void add_gpu(struct table *t, json_t *gpu, int64_t now_us)
{
    json_t *slices = json_object_get(gpu, "slices");
    auto_free char *name =
        text_fmt("gpu%" PRIu64, (uint64_t)json_integer_value(json_object_get(gpu, "gpu")));
    add_row(t, name, gpu, now_us);
    for (size_t i = 0; i < json_array_size(slices); i++) {
        json_t *slice = json_array_get(slices, i);
        if (!is_well(slice) && !text_same(word_of(slice, "state"), word_of(gpu, "state")))
            add_row(t, word_of(slice, "where"), slice, now_us);
    }
}

/* What a person has to decide, or should know. */
static void add_notes(struct text *t, json_t *gpu)
{
    uint64_t ordinal = (uint64_t)json_integer_value(json_object_get(gpu, "gpu"));
    if (json_is_true(json_object_get(gpu, "asks")))
        text_addf(t,
                  "gpu%" PRIu64 " still takes jobs: with it, more than a third of the cards would "
                  "have gone within ten minutes.\n"
                  "  It is well:      divvy health clear gpu%" PRIu64 "\n"
                  "  Take it out:     divvy health out gpu%" PRIu64 "\n",
                  ordinal, ordinal, ordinal);
    if (word_of(gpu, "trouble"))
        text_addf(t, "gpu%" PRIu64 " could not be reset: %s\n", ordinal, word_of(gpu, "trouble"));
}

static void add_event(struct table *t, json_t *event, int64_t now_us)
{
    AUTO(text) struct text when = TEXT_INIT, whose = TEXT_INIT, over = TEXT_INIT;
    json_t *job = json_object_get(event, "job");
    screen_add_timestamp(&when, json_integer_value(json_object_get(event, "wall_us")), now_us);
    if (json_is_integer(job))
        text_addf(&whose, "#%" PRIu64 " %s", (uint64_t)json_integer_value(job),
                  word_of(event, "user") ? word_of(event, "user") : "");
    text_add(&over, word_of(event, "text"));
    if (word_of(event, "over"))
        text_addf(&over, "; cleared by %s", word_of(event, "over"));
    table_cell(t, when.buf);
    table_cell(t, word_of(event, "where"));
    table_cell(t, whose.len ? whose.buf : "-");
    table_cell(t, over.buf);
}

static void draw_events(const struct session *s, json_t *gpu, int64_t now_us, struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    json_t *events = json_object_get(gpu, "events");
    if (!json_array_size(events))
        return;
    table_column(&t, "WHEN", 0);
    table_column(&t, "WHERE", 0);
    table_column(&t, "JOB", 0);
    table_column(&t, "WHAT", TABLE_WRAP);
    for (size_t i = 0; i < json_array_size(events); i++)
        add_event(&t, json_array_get(events, i), now_us);
    text_add(ret, "\n");
    table_draw(&t, &s->screen, ret);
}

/* Those that are named, or all. */
static json_t *choose(json_t *all, const uint32_t *ordinals, size_t count)
{
    json_t *chosen = json_array();
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *gpu = json_array_get(all, i);
        bool named = !count;
        for (size_t k = 0; k < count; k++)
            named = named || json_integer_value(json_object_get(gpu, "gpu")) == ordinals[k];
        if (named)
            (void)json_array_append(chosen, gpu); /* a short list */
    }
    return chosen;
}

static int draw(const struct session *s, json_t *gpus, bool events)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text out = TEXT_INIT;
    int64_t now_us = clock_now().wall_us;
    table_column(&t, "GPU", 0);
    table_column(&t, "HEALTH", 0);
    table_column(&t, "SINCE", 0);
    table_column(&t, "WHY", TABLE_WRAP);
    for (size_t i = 0; i < json_array_size(gpus); i++)
        add_gpu(&t, json_array_get(gpus, i), now_us);
    table_draw(&t, &s->screen, &out);
    for (size_t i = 0; i < json_array_size(gpus); i++)
        add_notes(&out, json_array_get(gpus, i));
    for (size_t i = 0; events && i < json_array_size(gpus); i++)
        draw_events(s, json_array_get(gpus, i), now_us, &out);
    return subcommand_print(&out);
}

static int show(const struct session *s, json_t *answer, const uint32_t *ordinals, size_t count)
{
    auto_json json_t *gpus = choose(json_object_get(answer, "cards"), ordinals, count);
    if (count && !json_array_size(gpus))
        return subcommand_usage_error(s,
                                      "there is no such card here; divvy gpus shows what there is");
    if (!s->json)
        return draw(s, gpus, count > 0);
    (void)json_object_set(answer, "cards", gpus); /* the others were not asked for */
    return subcommand_print_json(answer);
}

/* ---- what is said of them ---- */

static int say(const struct session *s, struct client *c, const char *action,
               const uint32_t *ordinals, size_t count)
{
    struct err e = ERR_INIT;
    auto_json json_t *body = json_object(), *answer = NULL;
    json_t *list = json_array();
    if (!count)
        return subcommand_usage_error(s, "say which card: divvy health %s gpu1", action);
    for (size_t i = 0; i < count; i++)
        json_add(list, json_integer(ordinals[i]));
    json_put_text(body, "action", action);
    json_put(body, "gpus", list);
    if (client_post(c, "/v1/health", body, &answer, &e) < 0)
        return subcommand_fail(s, &e);
    auto_json json_t *gpus = choose(json_object_get(answer, "cards"), ordinals, count);
    return s->json ? show(s, answer, ordinals, count) : draw(s, gpus, false);
}

int subcommand_health(struct session *s, int argc, char **argv)
{
    struct health_call call = { .count = 0 };
    struct subcommand_syntax words = { .parser = parse,
                                       .args = "[CARD...]\nclear CARD...\nout CARD...",
                                       .doc = doc };
    subcommand_parse(s, &words, argc, argv, &call);
    uint32_t ordinals[66];
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    const char *first = call.count ? call.words[0] : "";
    bool says = strcmp(first, "clear") == 0 || strcmp(first, "out") == 0;
    for (size_t i = says; i < call.count; i++)
        if (!gpu_index_parse(s, call.words[i], &ordinals[i - says]))
            return STATUS_USAGE;
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    if (says)
        return say(s, c, first, ordinals, call.count - 1);
    auto_json json_t *answer = NULL;
    return client_get(c, "/v1/health", &answer, &e) < 0 ? subcommand_fail(s, &e)
                                                        : show(s, answer, ordinals, call.count);
}
