/* The stored form of a service. */
#include "daemon/services/internal.h"

#include <string.h>

#include "base/log.h"
#include "daemon/store/services/service_rows.h"

static json_t *owner_to_json(const struct service_owner *o)
{
    json_t *j = json_object(), *groups = json_array();
    for (size_t i = 0; i < o->caller.group_count; i++)
        json_add(groups, json_integer(o->caller.groups[i]));
    json_put_text(j, "name", o->name);
    json_put_u64(j, "uid", o->caller.uid);
    json_put_u64(j, "gid", o->caller.gid);
    json_put(j, "groups", groups);
    json_put_bool(j, "operator", o->caller.is_operator);
    return j;
}

static json_t *state_to_json(const struct service *s)
{
    json_t *j = json_object();
    json_put_text(j, "boot_id", clock_boot_id());
    json_put(j, "controller", controller_state_to_json(&s->state));
    json_put(j, "owner", owner_to_json(&s->owner));
    json_put_i64(j, "scaled_wall_us", s->scaling.set_wall_us);
    json_put_u64(j, "temporary_replicas", s->scaling.temporary);
    json_put_i64(j, "temporary_until_wall_us", s->scaling.until_wall_us);
    json_put_bool(j, "stopped", s->stopped);
    json_put_bool(j, "removing", s->removing);
    json_put_text(j, "account", s->account);
    json_put_text(j, "qos", s->qos);
    json_put_i64(j, "applied_wall_us", s->applied_wall_us);
    json_put_text(j, "applied_by", s->applied_by);
    json_put_text(j, "state", service_state_name(s->shown));
    json_put_i64(j, "state_wall_us", s->shown_wall_us);
    return j;
}

void service_save(const struct service *s)
{
    struct err e = ERR_INIT;
    auto_json json_t *spec = service_spec_to_json(&s->spec);
    auto_json json_t *previous = s->previous ? service_spec_to_json(s->previous) : NULL;
    auto_json json_t *state = state_to_json(s);
    struct service_row row = {
        .name = s->spec.name, .spec = spec, .previous_spec = previous, .state = state
    };
    if (store_put_service(s->daemon->store, &row, &e) < 0)
        log_line(LOG_ERROR, "service %s: %s", s->spec.name, e.text);
}

void service_save_state(const struct service *s)
{
    struct err e = ERR_INIT;
    auto_json json_t *state = state_to_json(s);
    if (store_set_service_state(s->daemon->store, s->spec.name, state, &e) < 0)
        log_line(LOG_ERROR, "service %s: %s", s->spec.name, e.text);
}

/* ---- reading ---- */

static int read_owner(json_t *json, struct service_owner *o, struct err *e)
{
    struct fields f;
    fields_open(&f, json, "owner", e);
    fields_copy(&f, "name", FIELD_REQUIRED, o->name, sizeof o->name);
    o->caller.uid = (uid_t)fields_u64(&f, "uid", FIELD_REQUIRED, 0, UINT32_MAX, 0);
    o->caller.gid = (gid_t)fields_u64(&f, "gid", FIELD_REQUIRED, 0, UINT32_MAX, 0);
    o->caller.is_operator = fields_bool(&f, "operator", false);
    json_t *groups = fields_array(&f, "groups", FIELD_REQUIRED, STORE_GROUPS_MAX);
    o->caller.group_count = json_array_size(groups);
    o->caller.groups = mem_new((o->caller.group_count + 1) * sizeof *o->caller.groups);
    for (size_t i = 0; i < o->caller.group_count; i++)
        o->caller.groups[i] = (gid_t)json_integer_value(json_array_get(groups, i));
    return fields_close(&f, FIELDS_LENIENT);
}

static enum service_state read_shown(struct fields *f)
{
    const char *name = fields_text(f, "state", FIELD_OPTIONAL, 32);
    enum service_state state = SERVICE_READY;
    while (state < SERVICE_UNKNOWN && !text_same(name, service_state_name(state)))
        state++;
    return state;
}

static int read_state(json_t *json, struct service *s, struct err *e)
{
    struct fields f;
    fields_open(&f, json, "state", e);
    const char *boot_id = fields_text(&f, "boot_id", FIELD_REQUIRED, BOOT_ID_SIZE);
    json_t *controller = fields_object(&f, "controller", FIELD_REQUIRED);
    json_t *owner = fields_object(&f, "owner", FIELD_REQUIRED);
    s->scaling.set_wall_us = fields_time_us(&f, "scaled_wall_us");
    s->scaling.temporary = fields_u32(&f, "temporary_replicas");
    s->scaling.until_wall_us = fields_time_us(&f, "temporary_until_wall_us");
    s->stopped = fields_bool(&f, "stopped", false);
    s->removing = fields_bool(&f, "removing", false);
    fields_copy(&f, "account", FIELD_OPTIONAL, s->account, sizeof s->account);
    fields_copy(&f, "qos", FIELD_OPTIONAL, s->qos, sizeof s->qos);
    s->applied_wall_us = fields_time_us(&f, "applied_wall_us");
    fields_copy(&f, "applied_by", FIELD_OPTIONAL, s->applied_by, sizeof s->applied_by);
    s->shown = read_shown(&f);
    s->shown_wall_us = fields_time_us(&f, "state_wall_us");
    int r = fields_close(&f, FIELDS_LENIENT);
    if (r == 0)
        r = read_owner(owner, &s->owner, e);
    if (r == 0)
        r = controller_state_from_json(controller, &s->state, e);
    if (r == 0)
        controller_recover(&s->state, !text_same(boot_id, clock_boot_id()), clock_now().boot_us);
    return r;
}

static int read_service(const struct service_row *row, void *arg, struct err *e)
{
    struct service_spec spec;
    struct service *s = NULL;
    int r = service_spec_from_json(row->spec, FIELDS_LENIENT, &spec, e);
    if (r == 0) {
        s = services_add(arg, &spec);
        r = text_same(s->spec.name, row->name)
                ? read_state(row->state, s, e)
                : err_set(e, -EINVAL, "its spec is that of service %s", s->spec.name);
    }
    if (r == 0 && row->previous_spec) {
        r = service_spec_from_json(row->previous_spec, FIELDS_LENIENT, &spec, e);
        s->previous = r == 0 ? mem_dup(&spec, sizeof spec) : NULL;
    }
    return r < 0 ? err_wrap(e, r, "cannot read service %s from the database", row->name) : 0;
}

int services_read_all(struct daemon *d, struct err *e)
{
    return store_each_service(d->store, read_service, d, e);
}
