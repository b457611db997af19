#include "core/service/controller/state.h"

#include <stdlib.h>

#include "base/parse/json_table.h"
#include "base/text.h"

#define RECORDS_MAX 4096
#define COUNTER_MAX FIELD_WALL_MAX_US /* far from overflow */
#define CPU_SPAN_US (5 * CLOCK_SECOND)
#define CPU_BUSY_PERCENT 5

void controller_state_done(struct controller_state *s)
{
    free(s->replicas);
    *s = (struct controller_state){};
}

bool replica_is_leaving(const struct replica *r)
{
    return r->state == REPLICA_DRAINING || (r->state == REPLICA_STOPPING && !r->failed);
}

bool replica_is_active(const struct replica *r)
{
    return r->number != REPLICA_ENDPOINT && !replica_is_leaving(r);
}

bool replica_uses_cpu(struct replica_cpu *last, int64_t used_us, int64_t now_us)
{
    int64_t before_us = last->used_us, span_us = now_us - last->read_us;
    if (span_us < CPU_SPAN_US)
        return false;
    *last = (struct replica_cpu){ used_us, now_us };
    return before_us > 0 && (used_us - before_us) * 100 >= span_us * CPU_BUSY_PERCENT;
}

bool replica_has_loaded(const struct replica *r)
{
    return r->state == REPLICA_READY || r->state == REPLICA_UNREADY;
}

struct replica *replica_partner(const struct controller_state *s, const struct replica *r)
{
    for (struct replica *o = s->replicas; o < s->replicas + s->count; o++)
        if (o != r && o->number == r->number && replica_is_active(o))
            return o;
    return NULL;
}

uint32_t replica_gpu_mates(const struct controller_state *s, const struct replica *r)
{
    uint32_t mates = 0;
    for (const struct replica *other = s->replicas; other < s->replicas + s->count; other++)
        if (replica_is_active(other) && replica_has_loaded(other))
            mates += other->number != r->number && other->seen.gpu == r->seen.gpu;
    return mates;
}

struct replica *controller_state_endpoint(const struct controller_state *s)
{
    for (size_t i = s->count; i-- > 0;) /* the newest: earlier ones are leaving */
        if (s->replicas[i].number == REPLICA_ENDPOINT)
            return &s->replicas[i];
    return NULL;
}

uint32_t controller_state_count(const struct controller_state *s, enum replica_state state)
{
    uint32_t count = 0;
    for (size_t i = 0; i < s->count; i++)
        count += s->replicas[i].number != REPLICA_ENDPOINT && s->replicas[i].state == state;
    return count;
}

/* ---- the stored form, with enums by name ---- */

static const char *const state_names[] = {
    [REPLICA_WAITING] = "waiting", [REPLICA_LOADING] = "loading",   [REPLICA_READY] = "ready",
    [REPLICA_UNREADY] = "unready", [REPLICA_DRAINING] = "draining", [REPLICA_STOPPING] = "stopping",
    [REPLICA_BACKOFF] = "backoff",
};
static const char *const cause_names[CAUSE_COUNT] = {
    [CAUSE_NONE] = "none",       [CAUSE_UPDATE] = "update",
    [CAUSE_MOVE] = "move",       [CAUSE_SCALE] = "scale",
    [CAUSE_SLEEP] = "sleep",     [CAUSE_YIELD] = "yield",
    [CAUSE_EXITED] = "exited",   [CAUSE_LOAD_TIMEOUT] = "load-timeout",
    [CAUSE_HUNG] = "hung",       [CAUSE_STALLED] = "stalled",
    [CAUSE_REFUSED] = "refused", [CAUSE_FAILING] = "failing",
};
static const char *const sleep_names[] = { [SLEEP_AWAKE] = "awake",
                                           [SLEEP_ASKING] = "asking",
                                           [SLEEP_ASLEEP] = "asleep" };

const char *replica_cause_name(enum replica_cause cause)
{
    return cause_names[cause];
}

#define REPLICA(member) JSON_AT(struct replica, member)
#define STATE(member) JSON_AT(struct controller_state, member)

static const struct json_row replica_rows[] = {
    { "number", REPLICA(number) },
    { "version", REPLICA(version) },
    { "serial", REPLICA(serial), .max = COUNTER_MAX },
    { "job", REPLICA(job_id), .max = COUNTER_MAX },
    { "state", REPLICA(state), JSON_REQUIRED, JSON_NAMES(state_names) },
    { "since_us", REPLICA(since_us), JSON_TIME },
    { "cause", REPLICA(cause), JSON_REQUIRED, JSON_NAMES(cause_names) },
    { "successor", REPLICA(successor) },
    { "replacement", REPLICA(replacement) },
    { "failed", REPLICA(failed) },
    { "held", REPLICA(held) },
    { "returning", REPLICA(returning) },
    { "failures", REPLICA(failures) },
    { "excused", REPLICA(excused) },
    { "retry_us", REPLICA(retry_us), JSON_TIME },
    { "ready_us", REPLICA(ready_us), JSON_TIME },
    { "load_us", REPLICA(load_us), JSON_TIME },
    { "last_gpu", REPLICA(last_gpu) },
    { "cancelled", REPLICA(cancelled) },
    { "note", REPLICA(note), JSON_TOLERANT },
    { "note_public_bytes", REPLICA(note_public_bytes), .max = REPLICA_NOTE_SIZE },
    { "note_facts", REPLICA(note_facts), JSON_OMITTED },
    { "moved", REPLICA(moved) },
    { "silent", REPLICA(silent) },
    { NULL },
};

static const struct json_row state_rows[] = {
    { "replicas", JSON_GROWING_AT(struct controller_state, replicas, count, alloc), JSON_REQUIRED,
      .max = RECORDS_MAX, .rows = replica_rows },
    { "last_serial", STATE(last_serial), .max = COUNTER_MAX },
    { "restarts", STATE(restarts), .max = COUNTER_MAX },
    { "version", STATE(version) },
    { "previous_version", STATE(previous_version) },
    { "last_version", STATE(last_version) },
    { "version_wall_us", STATE(version_wall_us), JSON_TIME },
    { "previous_wall_us", STATE(previous_wall_us), JSON_TIME },
    { "proven_version", STATE(proven_version) },
    { "endpoint_version", STATE(endpoint_version) },
    { "trial", STATE(trial) },
    { "unjudged", STATE(unjudged) },
    { "gap", STATE(gap) },
    { "load_us", STATE(load_us), JSON_TIME },
    { "sleep", STATE(sleep), JSON_REQUIRED, JSON_NAMES(sleep_names) },
    { "sleep_since_us", STATE(sleep_since_us), JSON_TIME },
    { "sleep_request", STATE(sleep_request), .max = COUNTER_MAX },
    { "sleepers", STATE(sleepers) },
    { "yielding", STATE(yielding) },
    { "yield_failed_us", STATE(yield_failed_us), JSON_TIME },
    { NULL },
};

json_t *controller_state_to_json(const struct controller_state *s)
{
    return json_table_write(state_rows, s);
}

int controller_state_from_json(json_t *json, struct controller_state *ret, struct err *e)
{
    *ret = (struct controller_state){};
    ARRAY_ROOM(ret->replicas, ret->alloc, 1); /* never NULL, for pointer arithmetic */
    return json_table_read(state_rows, json, "service state", FIELDS_LENIENT, ret, e);
}
