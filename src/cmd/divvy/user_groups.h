/*
 * user_groups.h - looks up the groups of a user named with --for; see base/parse/group_list.h.
 */
#ifndef DIVVY_CMD_DIVVY_USER_GROUPS_H
#define DIVVY_CMD_DIVVY_USER_GROUPS_H

#include <pwd.h>

#include "base/parse/group_list.h"

/* Returns the first GROUP_LIST_MAX groups. Blocks for as long as the user directory takes. */
struct group_list user_groups_look_up(const struct passwd *user);

#endif
