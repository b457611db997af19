#include "config/unmanaged_policy.h"

#include "base/clock.h"

static const struct field_choice actions[] = { { "report", UNMANAGED_REPORT },
                                               { "end", UNMANAGED_END },
                                               { NULL } };

static const struct field end_fields[] = {
    { "after", field_duration, offsetof(struct config_unmanaged, end_after_us) },
    { NULL },
};

/* Reads {after: 10m}, or just the time. */
static int read_end(const struct yaml_node *n, const struct field *f, void *place, struct err *e)
{
    struct config_unmanaged *s = place;
    s->action = UNMANAGED_END;
    int r = n->kind == YAML_IS_SCALAR ? field_duration(n, f, &s->end_after_us, e)
                                      : field_read_map(n, end_fields, s, e);
    if (r >= 0 && s->end_after_us < CLOCK_SECOND)
        return yaml_node_fail(n, e, "strangers: after must be 1s or more");
    return r;
}

static const struct field fields[] = {
    { "end", read_end, 0 },
    { "action", field_enum, offsetof(struct config_unmanaged, action), .choices = actions },
    { "expected", field_string_list, offsetof(struct config_unmanaged, expected) },
    { NULL },
};

int config_read_unmanaged(const struct yaml_node *n, const struct field *f, void *place,
                          struct err *e)
{
    const struct field action = { .key = f->key, .choices = actions };
    struct config_unmanaged *s = place;
    if (n->kind == YAML_IS_SCALAR)
        return field_enum(n, &action, &s->action, e);
    int r = field_read_map(n, fields, s, e);
    const struct yaml_node *action_node = r >= 0 ? yaml_node_get(n, "action") : NULL;
    if (action_node &&
        !yaml_node_is_null(action_node)) /* `action` overrides `end`, in either order */
        r = field_enum(action_node, &action, &s->action, e);
    return r;
}
