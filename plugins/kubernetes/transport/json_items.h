/*
 * json_items.h - the items of a JSON list, and the members of an object, in one pass each.
 *
 * divvy_value reads the whole text for every value. That is fine for one answer, and not
 * for a list of a hundred while the kubelet waits. Pure.
 *
 *     AUTO(items) struct json_items list = json_items_at_path(answer, "cards");
 *     for (char *card; (card = json_items_next(&list));) {
 *         json_item_members(card, (const char *const[]){ "uuid", "pool" }, values, 2);
 *         divvy_value(values[0], "", uuid, sizeof uuid);
 *     }
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_JSON_ITEMS_H
#define DIVVY_KUBERNETES_TRANSPORT_JSON_ITEMS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct json_items {
    char *text; /* owned; NULL: there is no such list */
    char *at;
};

struct json_items json_items_at_path(const char *json, const char *path);
/*
 * The same of a value that json_item_members gave: in its place, and without another look whether it is
 * JSON. `at` NULL: it is no list.
 */
struct json_items json_items_in_value(const char *value);
void json_items_done(struct json_items *i);

/* There until the list ends; NULL: that was the last. */
char *json_items_next(struct json_items *i);

/*
 * The values of these members, as JSON; "null" where there is none. They lie in `object`, which is of
 * no other use afterwards.
 */
void json_item_members(char *object, const char *const *names, const char **ret, size_t count);

/* Such a value as text, as much of it as there is room for; "": it is null. */
void json_item_text(const char *value, char *ret, size_t size);
int64_t json_item_number(const char *value, int64_t otherwise);
bool json_item_equals(const char *value, const char *word);

#endif
