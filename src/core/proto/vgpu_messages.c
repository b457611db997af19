#include "core/proto/vgpu_messages.h"

#include <string.h>

#include "base/parse/string_table.h"
#include "base/strv.h"
#include "base/text.h"
#include "core/vgpu/vgpu_json.h"

static const char *const action_names[] = { "create", "remove", "apply", "restore" };
static const char *const outcome_names[] = { "unchanged", "planned", "done",
                                             "refused",   "in use",  "failed" };
static const char *const fate_names[] = { "keep", "remove", "create" };

static int read_choice(struct fields *f, const char *key, const char *const *names, size_t count)
{
    const char *word = fields_text(f, key, FIELD_REQUIRED, 32);
    int i = string_table_find(word, names, count);
    if (word && i < 0)
        fields_fail(f, "'%s' is not a valid %s", word, key);
    return i < 0 ? 0 : i;
}
#define READ_CHOICE(f, key, names) read_choice(f, key, names, sizeof(names) / sizeof *(names))

/* ---- the list ---- */

void vgpu_list_done(struct vgpu_list *l)
{
    for (size_t i = 0; i < l->count; i++) {
        vgpu_host_free(l->gpus[i].host);
        free(l->gpus[i].available);
    }
    free(l->gpus);
    *l = (struct vgpu_list){ .gpus = NULL };
}

const struct vgpu_gpu *vgpu_list_find(const struct vgpu_list *l, uint32_t ordinal)
{
    for (size_t i = 0; i < l->count; i++)
        if (l->gpus[i].ordinal == ordinal)
            return &l->gpus[i];
    return NULL;
}

struct vgpu_gpu *vgpu_list_add(struct vgpu_list *l, const struct gpu *c)
{
    ARRAY_ROOM(l->gpus, l->alloc, l->count + 1);
    struct vgpu_gpu *g = &l->gpus[l->count++];
    g->ordinal = c->ordinal;
    memcpy(g->uuid, c->uuid, sizeof g->uuid);
    memcpy(g->bus_id, c->bus_id, sizeof g->bus_id);
    memcpy(g->model, c->gpu_model.name, sizeof g->model);
    g->pci_device_id = c->gpu_model.pci_device_id;
    g->mig = c->mig_now;
    g->host = vgpu_host_copy(c->vgpu);
    g->available = mem_new(g->host->type_count * sizeof *g->available);
    return g;
}

static json_t *listed_gpu_to_json(const struct vgpu_gpu *g)
{
    json_t *j = vgpu_host_to_json(g->host);
    json_put_u64(j, "gpu", g->ordinal);
    json_put_text(j, "uuid", g->uuid);
    json_put_text(j, "bus_id", g->bus_id);
    json_put_text(j, "model", g->model);
    json_put_u64(j, "pci_device_id", g->pci_device_id);
    json_put_bool(j, "in_pool", g->in_pool);
    json_put_bool(j, "mig", g->mig);
    for (size_t i = 0; i < g->host->type_count; i++) {
        json_t *type = json_array_get(json_object_get(j, "types"), i);
        const struct vgpu_availability *a = &g->available[i];
        json_put_u64(type, "available", a->count);
        json_put_text(type, "refusal", a->refusal[0] ? a->refusal : NULL);
    }
    return j;
}

json_t *vgpu_list_to_json(const struct vgpu_list *l)
{
    json_t *j = json_object(), *gpus = json_array();
    for (size_t i = 0; i < l->count; i++)
        json_add(gpus, listed_gpu_to_json(&l->gpus[i]));
    json_put(j, "gpus", gpus);
    return j;
}

static int read_listed_gpu(json_t *j, struct vgpu_gpu *g, struct err *e)
{
    struct fields f;
    fields_open(&f, j, "GPU", e);
    g->ordinal = fields_u32(&f, "gpu");
    fields_copy(&f, "uuid", FIELD_REQUIRED, g->uuid, sizeof g->uuid);
    fields_copy(&f, "bus_id", FIELD_OPTIONAL, g->bus_id, sizeof g->bus_id);
    fields_copy(&f, "model", FIELD_OPTIONAL, g->model, sizeof g->model);
    g->pci_device_id = fields_u32(&f, "pci_device_id");
    g->in_pool = fields_bool(&f, "in_pool", false);
    g->mig = fields_bool(&f, "mig", false);
    int code = fields_close(&f, FIELDS_LENIENT);
    if (code < 0 || (code = vgpu_host_from_json(j, &g->host, e)) < 0)
        return code;
    g->available = mem_new(g->host->type_count * sizeof *g->available);
    for (size_t i = 0; code == 0 && i < g->host->type_count; i++) {
        struct vgpu_availability *a = &g->available[i];
        fields_open(&f, json_array_get(json_object_get(j, "types"), i), "vGPU type", e);
        a->count = fields_u32(&f, "available");
        fields_copy(&f, "refusal", FIELD_OPTIONAL, a->refusal, sizeof a->refusal);
        code = fields_close(&f, FIELDS_LENIENT);
    }
    return code;
}

int vgpu_list_from_json(json_t *j, struct vgpu_list *ret, struct err *e)
{
    struct fields f;
    struct vgpu_list l = { .gpus = NULL };
    fields_open(&f, j, "vGPU list", e);
    json_t *gpus = fields_array(&f, "gpus", FIELD_REQUIRED, 256);
    int code = fields_close(&f, FIELDS_LENIENT);
    for (size_t i = 0; code == 0 && i < json_array_size(gpus); i++) {
        ARRAY_ROOM(l.gpus, l.alloc, l.count + 1);
        code = read_listed_gpu(json_array_get(gpus, i), &l.gpus[l.count++], e);
    }
    if (code < 0)
        vgpu_list_done(&l);
    else
        *ret = l;
    return code;
}

/* ---- the request ---- */

void vgpu_request_done(struct vgpu_request *q)
{
    free(q->targets);
    strv_free(q->ids);
    free(q->file);
    *q = (struct vgpu_request){ .targets = NULL };
}

struct vgpu_target *vgpu_request_add_target(struct vgpu_request *q, uint32_t gpu)
{
    ARRAY_ROOM(q->targets, q->target_alloc, q->target_count + 1);
    q->targets[q->target_count].gpu = gpu;
    return &q->targets[q->target_count++];
}

static json_t *target_to_json(const struct vgpu_target *t)
{
    json_t *j = json_object(), *entries = json_array();
    for (size_t i = 0; i < t->entry_count; i++) {
        json_t *entry = json_object();
        json_put_text(entry, "type", t->entries[i].type);
        json_put_u64(entry, "count", t->entries[i].count);
        json_put_text(entry, "uuid", t->entries[i].uuid[0] ? t->entries[i].uuid : NULL);
        json_put_u64(entry, "line", t->entries[i].line);
        json_add(entries, entry);
    }
    json_put_u64(j, "gpu", t->gpu);
    json_put(j, "vgpus", entries);
    if (t->heterogeneous != VGPU_SWITCH_KEEP)
        json_put_bool(j, "heterogeneous", t->heterogeneous == VGPU_SWITCH_ON);
    json_put_text(j, "scheduler", vgpu_scheduler_name(t->scheduler));
    json_put_u64(j, "line", t->line);
    return j;
}

json_t *vgpu_request_to_json(const struct vgpu_request *q)
{
    json_t *j = json_object(), *targets = json_array();
    json_put_text(j, "action", action_names[q->action]);
    for (size_t i = 0; i < q->target_count; i++)
        json_add(targets, target_to_json(&q->targets[i]));
    json_put(j, "gpus", targets);
    json_put(j, "ids", q->ids ? json_strv(q->ids) : json_null());
    json_put_text(j, "file", q->file);
    json_put_u64(j, "uid", q->has_uid ? q->uid : UINT64_MAX);
    json_put(j, "groups", group_list_to_json(&q->groups));
    json_put_text(j, "account", q->account[0] ? q->account : NULL);
    return j;
}

static int read_entry(json_t *j, struct vgpu_entry *entry, struct err *e)
{
    struct fields f;
    fields_open(&f, j, "vgpus", e);
    fields_copy(&f, "type", FIELD_REQUIRED, entry->type, sizeof entry->type);
    entry->count = (uint32_t)fields_u64(&f, "count", FIELD_OPTIONAL, 0, VGPU_PER_GPU_MAX, 1);
    fields_copy(&f, "uuid", FIELD_OPTIONAL, entry->uuid, sizeof entry->uuid);
    entry->line = fields_u32(&f, "line");
    if (entry->uuid[0] && !vgpu_uuid_is_valid(entry->uuid))
        fields_fail(&f, "'%s' is not a UUID in lower case", entry->uuid);
    if (entry->uuid[0] && entry->count != 1)
        fields_fail(&f, "a UUID can be given for only one vGPU");
    return fields_close(&f, FIELDS_STRICT);
}

static int read_target(json_t *j, struct vgpu_request *q, struct err *e)
{
    struct fields f;
    struct err why = ERR_INIT;
    fields_open(&f, j, "gpus", e);
    uint32_t gpu = (uint32_t)fields_u64(&f, "gpu", FIELD_REQUIRED, 0, UINT32_MAX, 0);
    for (size_t i = 0; i < q->target_count; i++)
        if (q->targets[i].gpu == gpu)
            fields_fail(&f, "gpu%u is listed twice", gpu);
    struct vgpu_target *t = vgpu_request_add_target(q, gpu);
    bool on = fields_bool(&f, "heterogeneous", false);
    if (json_is_boolean(json_object_get(j, "heterogeneous")))
        t->heterogeneous = on ? VGPU_SWITCH_ON : VGPU_SWITCH_OFF;
    const char *scheduler = fields_text(&f, "scheduler", FIELD_OPTIONAL, 32);
    if (scheduler && vgpu_scheduler_parse(scheduler, &t->scheduler, &why) < 0)
        fields_fail(&f, "%s", why.text);
    t->line = fields_u32(&f, "line");
    json_t *entries = fields_array(&f, "vgpus", FIELD_OPTIONAL, VGPU_ENTRIES_MAX);
    int code = fields_close(&f, FIELDS_STRICT);
    for (size_t i = 0; code == 0 && i < json_array_size(entries); i++)
        code = read_entry(json_array_get(entries, i), &t->entries[t->entry_count++], e);
    if (code == 0 && q->action == VGPU_ACTION_REMOVE &&
        (t->entry_count || t->heterogeneous || t->scheduler))
        return err_set(e, -EINVAL, "gpus: a removal takes only 'gpu'");
    return code;
}

static void check_action(struct fields *f, const struct vgpu_request *q, size_t targets)
{
    bool has_ids = q->ids && q->ids[0];
    if (has_ids != (q->action == VGPU_ACTION_REMOVE))
        fields_fail(f, "'ids' is required for the action remove, and not allowed for others");
    if (q->action == VGPU_ACTION_CREATE && !targets)
        fields_fail(f, "'gpus' is required for the action create");
    if (q->action == VGPU_ACTION_RESTORE && targets)
        fields_fail(f, "the action restore takes no 'gpus'");
}

int vgpu_request_from_json(json_t *j, struct vgpu_request *ret, struct err *e)
{
    struct fields f;
    struct vgpu_request q = { .targets = NULL };
    fields_open(&f, j, "vGPU request", e);
    q.action = (enum vgpu_action)READ_CHOICE(&f, "action", action_names);
    json_t *targets = fields_array(&f, "gpus", FIELD_OPTIONAL, VGPU_TARGETS_MAX);
    q.ids = fields_strv(&f, "ids", FIELD_OPTIONAL, VGPU_IDS_MAX, (size_t)VGPU_IDS_MAX * 64);
    q.file = text_dup(fields_text(&f, "file", FIELD_OPTIONAL, 4096));
    q.uid = (uid_t)fields_u64(&f, "uid", FIELD_OPTIONAL, 0, UINT32_MAX - 1, UINT32_MAX);
    q.has_uid = q.uid != (uid_t)-1;
    group_list_read(&f, &q.groups);
    fields_copy(&f, "account", FIELD_OPTIONAL, q.account, sizeof q.account);
    check_action(&f, &q, json_array_size(targets));
    int code = fields_close(&f, FIELDS_STRICT);
    for (size_t i = 0; code == 0 && i < json_array_size(targets); i++)
        code = read_target(json_array_get(targets, i), &q, e);
    if (code < 0)
        vgpu_request_done(&q);
    else
        *ret = q;
    return code;
}

/* ---- the result ---- */

void vgpu_result_done(struct vgpu_result *r)
{
    free(r->changes);
    strv_free(r->steps);
    *r = (struct vgpu_result){ .changes = NULL };
}

void vgpu_result_add_change(struct vgpu_result *r, uint32_t gpu, enum vgpu_fate fate,
                            const struct vgpu *v)
{
    ARRAY_ROOM(r->changes, r->change_alloc, r->change_count + 1);
    r->changes[r->change_count++] = (struct vgpu_change){ gpu, fate, *v };
}

json_t *vgpu_result_to_json(const struct vgpu_result *r)
{
    json_t *j = json_object(), *changes = json_array();
    for (size_t i = 0; i < r->change_count; i++) {
        json_t *change = vgpu_to_json(&r->changes[i].vgpu);
        json_put_u64(change, "gpu", r->changes[i].gpu);
        json_put_text(change, "change", fate_names[r->changes[i].fate]);
        json_add(changes, change);
    }
    json_put_text(j, "outcome", outcome_names[r->outcome]);
    json_put_text(j, "reason", r->reason[0] ? r->reason : NULL);
    json_put(j, "vgpus", changes);
    json_put(j, "steps", r->steps ? json_strv(r->steps) : json_array());
    return j;
}

static int read_change(json_t *j, struct vgpu_result *r, struct err *e)
{
    struct fields f;
    struct vgpu v;
    fields_open(&f, j, "vGPU", e);
    uint32_t gpu = fields_u32(&f, "gpu");
    enum vgpu_fate fate = (enum vgpu_fate)READ_CHOICE(&f, "change", fate_names);
    int code = fields_close(&f, FIELDS_LENIENT);
    if (code == 0 && (code = vgpu_from_json(j, &v, e)) == 0)
        vgpu_result_add_change(r, gpu, fate, &v);
    return code;
}

int vgpu_result_from_json(json_t *j, struct vgpu_result *ret, struct err *e)
{
    struct fields f;
    struct vgpu_result r = { .changes = NULL };
    const size_t most = (size_t)VGPU_TARGETS_MAX * VGPU_PER_GPU_MAX * 4;
    fields_open(&f, j, "vGPU result", e);
    r.outcome = (enum vgpu_outcome)READ_CHOICE(&f, "outcome", outcome_names);
    fields_copy(&f, "reason", FIELD_OPTIONAL, r.reason, sizeof r.reason);
    r.steps = fields_strv(&f, "steps", FIELD_OPTIONAL, most, most * 128);
    json_t *changes = fields_array(&f, "vgpus", FIELD_OPTIONAL, most);
    int code = fields_close(&f, FIELDS_LENIENT);
    for (size_t i = 0; code == 0 && i < json_array_size(changes); i++)
        code = read_change(json_array_get(changes, i), &r, e);
    if (code < 0)
        vgpu_result_done(&r);
    else
        *ret = r;
    return code;
}
