#include "cmd/web/board_filter.h"

#include <string.h>

#include "base/text.h"

/*
 * The public keys of an object, or of each object in an array. A key may have a suffix:
 *   key=   a name: null with BOARD_NAMES_NONE
 *   key?   a text or an ID: true if it is set
 */
struct shape {
    const char *key;             /* in the parent; NULL ends a list */
    const char *values;          /* keys whose values are copied, separated by spaces */
    const struct shape *objects; /* keys that have their own shape; may be NULL */
};

/* clang-format off */
#define HOLD { "hold", "kind user lease_kind service= until_wall_us limit_end_wall_us idle_since_wall_us idle_from_wall_us load_percent load_joint paused" }
#define OFFER "kind profile start units mem_bytes until_wall_us"

static const struct shape free_now_objects[] = { { "offer", OFFER }, { NULL } };
static const struct shape sweep_objects[] = { { "words", "waiting held" }, { NULL } };
static const struct shape holder_only[] = { HOLD, { NULL } };
static const struct shape shared_objects[] = { { "shares", "mem_bytes load_percent load_joint", holder_only }, { NULL } };
static const struct shape vgpu_objects[] = {
    { "vgpus", "type mem_bytes active vm_name= license load_percent" },
    { NULL },
};
static const struct shape gpu_objects[] = {
    HOLD,
    { "paused", "kind user" },
    { "board", "name units mem_bytes" },
    { "free", OFFER },
    { "slices", "address profile start units full ci_start ci_slices health_state load_percent",
      holder_only },
    { "planned", "from_wall_us until_wall_us" },
    { "shared", "open room_bytes", shared_objects },
    { "vgpu", "missing", vgpu_objects },
    { NULL },
};
static const struct shape inventory_objects[] = {
    { "cards", "gpu health health_word faulty cause_texts quarantine? reserved? pool mode "
               "mig_now mem_total_bytes load_percent draining_for? booked_for? paused_count", gpu_objects },
    { "free_now", "gpus more next_wall_us", free_now_objects },
    { NULL },
};
static const struct shape job_objects[] = {
    { "request", "kind count profile mem_bytes compute_ppm" },
    { "sweep", "", sweep_objects },
    { NULL },
};
static const struct shape pending_objects[] = {
    { "jobs", "user card expected_start_wall_us expected_place reason_code", job_objects },
    { NULL },
};
static const struct shape shares_objects[] = {
    { "shares", "account user depth share usage running waiting" },
    { NULL },
};
static const struct shape services_objects[] = { { "services", "name= state state_word wanted ready" }, { NULL } };
static const struct shape parts[] = {
    { "inventory", "now_wall_us", inventory_objects },
    { "pending", "total blocked", pending_objects },
    { "shares", "", shares_objects },
    { "services", "", services_objects },
    { NULL },
};
/* clang-format on */

/* An account that is not configured has the name of its only user. Borrowed; NULL: private. */
static json_t *public_account(json_t *object, const struct divvyd_config *config)
{
    json_t *name = json_object_get(object, "account");
    if (config->board.names == BOARD_NAMES_NONE || !json_is_string(name))
        return NULL;
    bool configured = divvyd_config_account(config, json_string_value(name)) != NULL;
    return configured || config->board.names == BOARD_NAMES_USERS ? name : NULL;
}

/* Borrowed; NULL if `object` has no such key. */
static json_t *public_value(json_t *object, const char *key, char suffix,
                            const struct divvyd_config *config)
{
    json_t *value = json_object_get(object, key);
    if (!value || json_is_null(value) || json_is_false(value))
        return value;
    if (suffix == '?')
        return json_true();
    if (suffix == '=' && config->board.names == BOARD_NAMES_NONE)
        return json_null();
    if (strcmp(key, "user") != 0 || config->board.names == BOARD_NAMES_USERS)
        return value;
    value = public_account(object, config);
    return value ? value : json_null();
}

static void copy_values(json_t *from, const char *keys, const struct divvyd_config *config,
                        json_t *to)
{
    while (*keys) {
        size_t len = strcspn(keys, " =?");
        auto_free char *key = text_fmt("%.*s", (int)len, keys);
        json_t *value = public_value(from, key, keys[len], config);
        if (value)
            json_put(to, key, json_incref(value));
        keys += len + strspn(keys + len, " =?");
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by the depth of the shapes and of the parsed JSON */
static json_t *copy(json_t *from, const struct shape *s, const struct divvyd_config *config)
{
    if (!json_is_array(from) && !json_is_object(from))
        return json_null();
    json_t *to = json_is_array(from) ? json_array() : json_object();
    for (size_t i = 0; i < json_array_size(from); i++)
        json_add(to, copy(json_array_get(from, i), s, config));
    if (json_is_array(from))
        return to;
    copy_values(from, s->values, config, to);
    for (const struct shape *part = s->objects; part && part->key; part++)
        json_put(to, part->key, copy(json_object_get(from, part->key), part, config));
    return to;
}

/* Keeps only the top-level accounts whose names are public. */
static void drop_private_rows(json_t *rows, const struct divvyd_config *config)
{
    for (size_t i = json_array_size(rows); i-- > 0;) {
        json_t *row = json_array_get(rows, i);
        if (!public_account(row, config) || json_is_string(json_object_get(row, "user")) ||
            json_integer_value(json_object_get(row, "depth")) != 0)
            (void)json_array_remove(rows, i); /* the index is valid */
    }
}

json_t *board_filter(json_t *all, const struct divvyd_config *config)
{
    static const char *const words[] = { [BOARD_NAMES_NONE] = "none",
                                         [BOARD_NAMES_ACCOUNTS] = "accounts",
                                         [BOARD_NAMES_USERS] = "users" };
    drop_private_rows(json_object_get(json_object_get(all, "shares"), "shares"), config);
    json_t *ret = copy(all, &(struct shape){ .values = "", .objects = parts }, config);
    json_put_text(ret, "names", words[config->board.names]);
    return ret;
}
