#include "cmd/divvy/user_groups.h"

#include <grp.h>

struct group_list user_groups_look_up(const struct passwd *user)
{
    struct group_list groups = { .count = GROUP_LIST_MAX };
    int count = GROUP_LIST_MAX;
    if (getgrouplist(user->pw_name, user->pw_gid, groups.ids, &count) >= 0)
        groups.count = (size_t)count;
    return groups;
}
