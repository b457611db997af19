/*
 * group_list.h - the Unix groups of a user on whose behalf a request is made.
 *
 * The kernel reports only the caller's groups, and divvyd makes no blocking lookups. A client that
 * acts for another user therefore sends that user's groups, which decide the default account.
 *
 *     struct group_list groups = user_groups_look_up(getpwnam("anna"));   // in the client
 *     json_put(request, "groups", group_list_to_json(&groups));
 */
#ifndef DIVVY_BASE_PARSE_GROUP_LIST_H
#define DIVVY_BASE_PARSE_GROUP_LIST_H

#include <jansson.h>
#include <sys/types.h>

#define GROUP_LIST_MAX 256u

struct fields;

struct group_list {
    gid_t ids[GROUP_LIST_MAX];
    size_t count;
};

json_t *group_list_to_json(const struct group_list *groups);
/* Reads the optional key "groups". An invalid list is recorded as the error of `f`. */
void group_list_read(struct fields *f, struct group_list *ret);

#endif
