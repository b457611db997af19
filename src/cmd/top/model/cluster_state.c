#include "cmd/top/model/cluster_state.h"

#include <string.h>

#include "base/parse/json_fields.h"
#include "base/macros.h"
#include "client/render/terminal_capabilities.h"

/* An outdated picture must not look like a current one. */
static void blank_out(json_t *gpu, int64_t taken_wall_us, int64_t now_wall_us)
{
    static const char *const keys[] = { "hold",          "slices",         "shared",
                                        "free",          "power_mw",       "load_percent",
                                        "temperature_c", "mem_used_bytes", "mem_total_bytes" };
    AUTO(text) struct text why = TEXT_INIT;
    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        (void)json_object_del(gpu, keys[i]); /* it may be absent */
    text_add(&why, "stale since ");
    screen_add_timestamp(&why, taken_wall_us, now_wall_us);
    json_put_text(gpu, "node_trouble", why.buf);
}

static void add_node(json_t *merged, const char *name, json_t *node, uint64_t server,
                     int64_t now_wall_us)
{
    json_t *gpus = json_object_get(node, "cards");
    const char *state = json_get_text(node, "node_state");
    bool stale = json_is_true(json_object_get(node, "stale"));
    if (stale || !gpus) {
        auto_free char *trouble = text_fmt("%s %s", name, stale ? "stale" : "sends no data");
        json_add(json_object_get(merged, "node_troubles"), json_text(trouble));
    }
    for (size_t i = 0; i < json_array_size(gpus); i++) {
        json_t *gpu = json_array_get(gpus, i);
        json_put_text(gpu, "node", name);
        json_put_u64(gpu, "server", server);
        if (stale) {
            blank_out(gpu, json_get_integer(node, "taken_wall_us"), now_wall_us);
        } else if (json_is_true(json_object_get(node, "out_of_service"))) {
            json_put_text(gpu, "node_trouble", state);
        }
        json_add(json_object_get(merged, "cards"), json_incref(gpu));
    }
}

/* `server` is 0 for Slurm's queue, whose jobs name their nodes themselves. */
static void add_jobs(json_t *lists[2], json_t *counts, json_t *queue, const char *name,
                     uint64_t server)
{
    json_t *jobs = json_object_get(queue, "jobs");
    for (size_t i = 0; i < json_array_size(jobs); i++) {
        json_t *job = json_array_get(jobs, i);
        const char *state = json_get_text_or_empty(job, "state");
        int64_t tasks = member_number(json_object_get(job, "array"), "tasks", 1);
        if (server)
            json_put_text(job, "nodes", name);
        json_put_u64(job, "server", server);
        json_put_i64(counts, state, member_number(counts, state, 0) + tasks);
        json_add(lists[!text_same(state, "pending")], json_incref(job));
    }
}

static void store(struct server_state *s, enum resource r, const char *key, json_t *take_value)
{
    auto_json json_t *response = json_object();
    json_put(response, key, take_value);
    (void)server_state_store(s, r, response, NULL); /* only an inventory can fail */
}

int cluster_state_store(struct server_state *s, json_t *nodes, json_t *queue, struct err *e)
{
    auto_json json_t *merged =
        json_pack("{s[] s[] sb}", "cards", "node_troubles", "from_daemon", 1);
    json_t *lists[] = { json_array(), json_array() }, *counts = json_object(), *node;
    const char *name, *viewer = server_state_find_user(s, s->uid);
    uint64_t server = 0;
    json_object_foreach(nodes, name, node)
    {
        server += s->cluster == CLUSTER_SERVERS;
        add_node(merged, name, node, server, s->now.wall_us);
        if (server)
            add_jobs(lists, counts, json_object_get(queue, name), name, server);
    }
    if (s->cluster == CLUSTER_SLURM)
        add_jobs(lists, counts, queue, NULL, 0);
    for (int r = RESOURCE_SERVICES; r < RESOURCES; r++)
        server_state_drop(s, (enum resource)r, "Only divvy top on the server itself shows this.");
    store(s, RESOURCE_ME, "user", json_text(viewer ? viewer : ""));
    store(s, RESOURCE_STATUS, "jobs", counts);
    store(s, RESOURCE_WAITING, "jobs", lists[0]);
    store(s, RESOURCE_RUNNING, "jobs", lists[1]);
    store(s, RESOURCE_LEASES, "leases", json_array());
    return server_state_store(s, RESOURCE_INVENTORY, merged, e);
}

void cluster_state_select(struct model *m)
{
    for (int r = RESOURCE_WAITING; r <= RESOURCE_RUNNING; r++) {
        json_t *jobs = server_state_member(&m->server, (enum resource)r, "jobs");
        for (size_t i = 0; i < json_array_size(jobs); i++) {
            json_t *job = json_array_get(jobs, i);
            if (item_same(m->selected,
                          item_of(ITEM_JOB, (uint64_t)json_get_integer(job, "id"), job)))
                (void)server_state_store(&m->server, RESOURCE_JOB, job, NULL); /* as above */
        }
    }
}
