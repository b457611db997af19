/* `divvy health`: shows the health of GPUs and slices, and lets operators change it. */
#include <inttypes.h>
#include <string.h>

#include "base/parse/json_table.h"
#include "client/command/option_rows.h"
#include "cmd/divvy/gpus/gpu_events.h"
#include "cmd/divvy/gpus/gpu_inventory.h"
#include "cmd/divvy/gpus/health.h"
#include "client/render/table.h"
#include "core/messages/health.h"

static const char doc[] =
    "Show the health of GPUs and slices: the state, its cause, and what clears it.\vFor the GPUs "
    "that you name, also show past events and the affected jobs.\n\n  clear GPU...     mark GPUs "
    "as healthy, so that they accept jobs (operators)\n  out GPU...       take GPUs out of service "
    "until they are cleared; running\n                   jobs continue (operators)\n\n  ok         "
    "no known problem\n  closed     no known problem, but it accepts no jobs\n  unwatched  accepts "
    "jobs, but its errors would not be reported to Divvy\n  "
    "suspect    works, but should be checked\n  degraded   works, but more slowly or only until "
    "its next reset\n  sick       accepts no jobs until it is cleared\n  lost       does not "
    "respond, or is missing\n\n  divvy health gpu1";

#define ARGS_MAX 66

#define PART(member) JSON_AT(struct health_view_part, member)
#define EVENT(member) JSON_AT(struct health_view_event, member)
#define GPU(member) JSON_AT(struct health_view_gpu, member)

static const struct json_row part_rows[] = {
    { "state", PART(state), JSON_REQUIRED },
    { "where", PART(where) },
    { "cause", PART(cause) },
    { "reason", PART(reason) },
    { "cleared_by", PART(cleared_by) },
    { "since_wall_us", PART(since_wall_us), .unset = -1 },
    { NULL },
};

static const struct json_row event_rows[] = {
    { "wall_us", EVENT(wall_us), JSON_REQUIRED },
    { "where", EVENT(where), JSON_REQUIRED },
    { "text", EVENT(text) },
    { "job", EVENT(job) },
    { "job_label", EVENT(job_label) },
    { "user", EVENT(user) },
    { "over", EVENT(over) },
    { NULL },
};

static const struct json_row cuda_rows[] = {
    { "result", GPU(cuda_result), JSON_REQUIRED },
    { "error", GPU(cuda_error) },
    { "cause", GPU(cuda_cause) },
    { "remedy", GPU(cuda_remedy) },
    { "library", GPU(cuda_library) },
    { NULL },
};

static const struct json_row pause_rows[] = {
    { "result", GPU(pause_result), JSON_REQUIRED },
    { "cause", GPU(pause_cause) },
    { NULL },
};

static const struct json_row gpu_rows[] = {
    { "gpu", GPU(ordinal), JSON_REQUIRED },
    { "", JSON_STRUCT_AT(struct health_view_gpu, health), .rows = part_rows },
    { "cuda", JSON_GROUP, .rows = cuda_rows },
    { "pause", JSON_GROUP, .rows = pause_rows },
    { "pool", GPU(pool) },
    { "closed", GPU(closed) },
    { "asks", GPU(needs_decision) },
    { "trouble", GPU(reset_error) },
    { "slices", JSON_ARRAY_AT(struct health_view_gpu, slices, slice_count), .rows = part_rows },
    { "events", JSON_ARRAY_AT(struct health_view_gpu, events, event_count), .rows = event_rows },
    { NULL },
};

static const struct json_row view_rows[] = {
    { "driver_problem", JSON_AT(struct health_view, driver_problem) },
    { "cards", JSON_ARRAY_AT(struct health_view, gpus, gpu_count), JSON_REQUIRED,
      .rows = gpu_rows },
    { NULL },
};

struct health_view *health_view_new(json_t *json, struct err *e)
{
    auto_free struct health_view *v = mem_new(sizeof *v);
    int r = json_table_read(view_rows, json, "divvyd's health report", FIELDS_LENIENT, v, e);
    return r < 0 ? NULL : take_ptr(v);
}

/* ---- showing health ---- */

static void add_cause(struct text *t, const struct health_view_part *part)
{
    text_add(t, part->reason);
    if (text_same(part->cleared_by, health_cleared_by_text(CLEARED_BY_ITSELF)))
        text_add(t, text_same(part->cause, fault_kind_name(FAULT_GONE))
                        ? "; clears when it responds again"
                        : "; clears automatically");
    else
        text_addf(t, "; cleared by %s", part->cleared_by);
}

static void add_row(struct table *t, const char *name, const struct health_view_part *part,
                    int64_t now_us)
{
    AUTO(text) struct text since = TEXT_INIT, why = TEXT_INIT;
    if (part->since_wall_us >= 0)
        screen_add_elapsed(&since, part->since_wall_us, now_us);
    if (part->reason)
        add_cause(&why, part);
    table_cell(t, name);
    table_cell(t, part->state);
    if (!text_same(part->state, "ok"))
        table_set_colour(t, COLOUR_BAD);
    table_cell(t, since.len ? since.buf : "-");
    table_cell(t, why.len ? why.buf : "-");
}

/* Why a GPU without a fault takes no jobs, or NULL. */
static const char *closed_reason(const struct health_view_gpu *gpu)
{
    if (!text_same(gpu->health.state, "ok"))
        return NULL;
    return text_same(gpu->pool, "off") ? "no fault, but it is in pool off" : gpu->closed;
}

static void add_closed_row(struct table *t, const char *name, const char *why)
{
    table_cell(t, name);
    table_cell(t, "closed");
    table_cell(t, "-");
    table_cell(t, why);
}

/* A slice gets a row only if it is unhealthy and its state differs from its GPU's. */
static void add_gpu(struct table *t, const struct health_view_gpu *gpu, int64_t now_us)
{
    auto_free char *name = text_fmt("gpu%u", gpu->ordinal);
    if (closed_reason(gpu))
        add_closed_row(t, name, closed_reason(gpu));
    else
        add_row(t, name, &gpu->health, now_us);
    for (size_t i = 0; i < gpu->slice_count; i++) {
        const struct health_view_part *slice = &gpu->slices[i];
        if (!text_same(slice->state, "ok") && !text_same(slice->state, gpu->health.state))
            add_row(t, slice->where, slice, now_us);
    }
}

/* The error of a CUDA check may be its library's alone, so the library is named. */
static void add_cuda_note(struct text *t, const struct health_view_gpu *gpu)
{
    if (!gpu->cuda_library || !gpu->cuda_cause || !gpu->cuda_error)
        return;
    if (gpu->cuda_remedy)
        text_addf(t,
                  "gpu%u was checked with %s.\n  If jobs work, overrule the check: "
                  "divvy health clear gpu%u\n",
                  gpu->ordinal, gpu->cuda_library, gpu->ordinal);
    else
        text_addf(t, "gpu%u: %s.\n  It was checked with %s.\n", gpu->ordinal, gpu->cuda_cause,
                  gpu->cuda_library);
}

/* Adds decisions that are left to an operator, and failed resets. */
static void add_notes(struct text *t, const struct health_view_gpu *gpu)
{
    if (gpu->needs_decision)
        text_addf(t,
                  "gpu%u still accepts jobs: otherwise more than a third of the GPUs would have "
                  "been taken out of service within ten minutes.\n"
                  "  Keep it:         divvy health clear gpu%u\n"
                  "  Take it out:     divvy health out gpu%u\n",
                  gpu->ordinal, gpu->ordinal, gpu->ordinal);
    if (gpu->reset_error)
        text_addf(t, "gpu%u could not be reset: %s\n", gpu->ordinal, gpu->reset_error);
    add_cuda_note(t, gpu);
}

static void add_event(struct table *t, const struct health_view_event *event, int64_t now_us)
{
    AUTO(text) struct text when = TEXT_INIT, whose = TEXT_INIT, over = TEXT_INIT;
    screen_add_timestamp(&when, event->wall_us, now_us);
    if (event->job)
        text_addf(&whose, "#%s %s",
                  event->job_label ? event->job_label : job_label_of(event->job, 0, 0).text,
                  event->user ? event->user : "");
    text_add(&over, event->text);
    if (event->over)
        text_addf(&over, "; cleared by %s", event->over);
    table_cell(t, when.buf);
    table_cell(t, event->where);
    table_cell(t, whose.len ? whose.buf : "-");
    table_cell(t, over.buf);
}

static void draw_events(const struct session *s, const struct health_view_gpu *gpu, int64_t now_us,
                        struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    if (!gpu->event_count)
        return;
    table_column(&t, "WHEN", 0);
    table_column(&t, "WHERE", 0);
    table_column(&t, "JOB", 0);
    table_column(&t, "WHAT", TABLE_WRAP);
    for (size_t i = 0; i < gpu->event_count; i++)
        add_event(&t, &gpu->events[i], now_us);
    text_add(ret, "\n");
    table_draw(&t, &s->screen, ret);
}

/* Drops the GPUs that are not in `ordinals` from the view and its JSON; none if `count` is 0. */
static void choose(struct health_view *v, json_t *json, const uint32_t *ordinals, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < v->gpu_count; i++) {
        bool named = !count;
        for (size_t k = 0; k < count; k++)
            named = named || v->gpus[i].ordinal == ordinals[k];
        if (named)
            v->gpus[kept++] = v->gpus[i];
        else
            (void)json_array_remove(json_object_get(json, "cards"), kept); /* it exists */
    }
    v->gpu_count = kept;
}

static int draw(const struct session *s, const struct health_view *v, bool events)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text out = TEXT_INIT;
    int64_t now_us = clock_now().wall_us;
    table_column(&t, "GPU", 0);
    table_column(&t, "HEALTH", 0);
    table_column(&t, "SINCE", 0);
    table_column(&t, "WHY", TABLE_WRAP);
    for (size_t i = 0; i < v->gpu_count; i++)
        add_gpu(&t, &v->gpus[i], now_us);
    table_draw(&t, &s->screen, &out);
    for (size_t i = 0; i < v->gpu_count; i++)
        add_notes(&out, &v->gpus[i]);
    for (size_t i = 0; events && i < v->gpu_count; i++)
        draw_events(s, &v->gpus[i], now_us, &out);
    return subcommand_print(&out);
}

/* After a change, `brief` leaves out everything but the states. */
static int show(const struct session *s, json_t *answer, const uint32_t *ordinals, size_t count,
                bool brief)
{
    struct err e = ERR_INIT;
    auto_free struct health_view *v = health_view_new(answer, &e);
    if (!v)
        return subcommand_fail(s, &e);
    choose(v, answer, ordinals, count);
    if (count && !v->gpu_count && !brief)
        return subcommand_usage_error(s, "there is no such GPU here; divvy gpus lists the GPUs");
    if (v->driver_problem && !s->json && !brief)
        subcommand_note("these are the last known states, because the driver is unavailable: %s",
                        v->driver_problem);
    return s->json ? subcommand_print_json(answer) : draw(s, v, count && !brief);
}

/* ---- clear and out ---- */

static int set_health(const struct session *s, struct client *c, const char *action,
                      const uint32_t *ordinals, size_t count)
{
    struct err e = ERR_INIT;
    auto_json json_t *body = json_object(), *answer = NULL;
    json_t *list = json_array();
    if (!count)
        return subcommand_usage_error(s, "specify a GPU: divvy health %s gpu1", action);
    for (size_t i = 0; i < count; i++)
        json_add(list, json_integer(ordinals[i]));
    json_put_text(body, "action", action);
    json_put(body, "gpus", list);
    if (client_post(c, "/v1/health", body, &answer, &e) < 0)
        return subcommand_fail(s, &e);
    return show(s, answer, ordinals, count, !s->json);
}

int subcommand_health(struct session *s, int argc, char **argv)
{
    bool events = false;
    const struct option_row rows[] = {
        { "events", 'e', NULL,
          "list the last faults, resets and changes by operators, of one GPU or of all",
          OPTION_FLAG(&events) },
        { 0 },
    };
    struct option_syntax syntax = { rows, .max_args = ARGS_MAX,
                                    .args = "[GPU...]\nclear GPU...\nout GPU...", .doc = doc };
    struct option_args args = option_rows_parse(s, &syntax, argc, argv);
    uint32_t ordinals[ARGS_MAX];
    struct err e = ERR_INIT;
    int status = STATUS_OK;
    const char *first = args.count ? args.values[0] : "";
    bool has_action = strcmp(first, "clear") == 0 || strcmp(first, "out") == 0;
    if (events && (has_action || args.count > 1))
        return subcommand_usage_error(s, "--events takes one GPU, or none for all");
    for (size_t i = has_action; i < args.count; i++)
        if (!gpu_index_parse(s, args.values[i], &ordinals[i - has_action]))
            return STATUS_USAGE;
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    if (events)
        return gpu_events_print(s, c, args.count ? ordinals : NULL);
    if (has_action)
        return set_health(s, c, first, ordinals, args.count - 1);
    auto_json json_t *answer = NULL;
    return client_get(c, "/v1/health", &answer, &e) < 0
               ? subcommand_fail(s, &e)
               : show(s, answer, ordinals, args.count, false);
}
