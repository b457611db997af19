#include "client/submit/calling_job.h"

#include "client/rpc/client.h"
#include "core/job/dependency.h"

#define EXAMINED_MAX 100

struct search {
    uint64_t id, array_id; /* the caller's; 0: none */
    const char *name;      /* likewise; NULL: unknown */
    uint64_t awaited[EXAMINED_MAX];
    size_t count;
};

static uint64_t id_in(const char *variable)
{
    const char *value = getenv(variable);
    return value ? strtoull(value, NULL, 10) : 0;
}

static void add_awaited(struct search *s, uint64_t id)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->awaited[i] == id)
            return;
    if (s->count < EXAMINED_MAX)
        s->awaited[s->count++] = id;
}

/* Adds the other jobs that the dependency names. */
static bool names_caller(struct search *s, const char *name, const char *dependency)
{
    AUTO(depend_list) struct depend_list list = {};
    if (!dependency || depend_parse(dependency, &list, NULL) < 0) /* divvyd reports a mistake */
        return false;
    for (size_t i = 0; i < list.count; i++) {
        uint64_t id = list.items[i].id;
        if (list.items[i].kind == DEPEND_SINGLETON) {
            if (!s->name || text_same(s->name, name))
                return true;
        } else if (id == s->id || id == s->array_id) {
            return true;
        } else {
            add_awaited(s, id);
        }
    }
    return false;
}

bool calling_job_is_awaited(const struct session *session, const char *name, const char *dependency)
{
    struct search s = { .id = id_in("DIVVY_JOB_ID"), .array_id = id_in("DIVVY_ARRAY_JOB_ID") };
    AUTO(job_view) struct job_view caller = {};
    AUTO_PTR(client_close) struct client *c = NULL;
    if (!dependency || !s.id)
        return false;
    if (client_open(session->root, &c, NULL) == 0 && client_job(c, s.id, &caller, NULL) == 0)
        s.name = caller.name;
    if (names_caller(&s, name, dependency))
        return true;
    for (size_t i = 0; c && i < s.count; i++) {
        AUTO(job_view) struct job_view other = {};
        if (client_job(c, s.awaited[i], &other, NULL) == 0 && other.state <= JOB_PREPARING &&
            names_caller(&s, other.name, other.dependency))
            return true;
    }
    return false;
}
