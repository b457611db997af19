#include "daemon/notify/state.h"

#include <inttypes.h>

#include "base/strv.h"

const char *news_word(enum news_kind kind)
{
    static const char *const words[] = { "start",    "end",      "requeue", "fault",  "idle",
                                         "identity", "stranger", "health",  "slices", "memory" };
    return words[kind];
}

void news_put(char ***env, const char *name, const char *value)
{
    auto_free char *entry = text_fmt("%s=%s", name, value ? value : "");
    strv_add(env, entry);
}

void news_put_number(char ***env, const char *name, int64_t n)
{
    auto_free char *value = text_fmt("%" PRId64, n);
    news_put(env, name, value);
}

static void put_place(char ***env, const struct place *p)
{
    AUTO(text) struct text all = TEXT_INIT;
    for (size_t i = 0; p && i < p->count; i++) {
        text_add(&all, i ? "," : "");
        part_add_text(&all, &p->items[i].part);
    }
    news_put(env, "DIVVY_SLICES", all.buf);
}

/* A code, and all clauses as the API has them. */
static void put_reason(char ***env, const struct reason *r)
{
    auto_json json_t *facts = reason_to_json(r);
    auto_free char *text = json_dumps(facts, JSON_COMPACT);
    news_put(env, "DIVVY_REASON_CODE", reason_first_word(r));
    news_put(env, "DIVVY_REASON_FACTS", text);
}

void news_add(char ***env, const struct news *n)
{
    news_put(env, "DIVVY_EVENT", news_word(n->kind));
    news_put_number(env, "DIVVY_JOB_ID", (int64_t)n->job->id);
    news_put(env, "DIVVY_JOB_NAME", n->job->name);
    news_put(env, "DIVVY_STATE", job_state_word(n->job->state));
    news_put(env, "DIVVY_REASON", n->why && n->why[0] ? n->why : n->exit ? n->exit->text : "");
    if (n->reason && n->reason->count)
        put_reason(env, n->reason);
    if (n->exit)
        news_put_number(env, "DIVVY_EXIT_STATUS", job_exit_status(n->exit));
    put_place(env, n->place);
}
