#include "base/parse/group_list.h"

#include "base/parse/json_fields.h"

json_t *group_list_to_json(const struct group_list *groups)
{
    json_t *list = json_array();
    for (size_t i = 0; i < groups->count; i++)
        json_add(list, json_integer(groups->ids[i]));
    return list;
}

void group_list_read(struct fields *f, struct group_list *ret)
{
    json_t *list = fields_array(f, "groups", FIELD_OPTIONAL, GROUP_LIST_MAX);
    for (ret->count = 0; ret->count < json_array_size(list); ret->count++) {
        json_t *gid = json_array_get(list, ret->count);
        json_int_t n = json_is_integer(gid) ? json_integer_value(gid) : -1;
        if (n < 0 || n >= UINT32_MAX)
            fields_fail(f, "'groups' must be a list of group IDs");
        ret->ids[ret->count] = (gid_t)n;
    }
}
