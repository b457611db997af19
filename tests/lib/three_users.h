/*
 * three_users.h - a stub of the daemon's user lookup, with users alice, bert and carol and no
 * groups. For testing one daemon module on its own.
 */
#ifndef DIVVY_TESTS_THREE_PEOPLE_H
#define DIVVY_TESTS_THREE_PEOPLE_H

#include <string.h>

#include "daemon/users/users.h"

enum { ALICE = 1001, BERT, CAROL };

const char *intern(struct daemon *of, const char *word)
{
    static const char *const known[] = { "alice", "bert", "carol", "nlp", "normal", "" };
    (void)of;
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (strcmp(known[i], word) == 0)
            return known[i];
    fail_msg("who is %s?", word);
    return NULL;
}

const char *user_name(struct daemon *of, uid_t uid)
{
    return intern(of, uid == ALICE ? "alice" : uid == BERT ? "bert" : "carol");
}

const char *user_name_cached(struct daemon *of, uid_t uid)
{
    return user_name(of, uid);
}

const char *users_failure_cause(const struct daemon *of)
{
    (void)of;
    return "the user directory service is not responding";
}

int users_check_known(struct daemon *of, uid_t uid, struct err *e)
{
    (void)of, (void)uid, (void)e;
    return 0;
}

enum membership users_in_group(struct daemon *of, const struct api_caller *who, const char *group)
{
    (void)of, (void)who, (void)group;
    return MEMBER_NO;
}

enum membership users_is_member(struct daemon *of, const struct api_caller *who, const char *group)
{
    return users_in_group(of, who, group);
}

bool users_group_id(struct daemon *of, const char *group, gid_t *ret)
{
    (void)of, (void)group;
    *ret = 0;
    return false;
}

int users_owner_identity(struct daemon *of, const struct api_caller *stored, struct api_caller *ret)
{
    (void)of;
    *ret = (struct api_caller){ .uid = stored->uid, .gid = stored->gid };
    return 0;
}

uint64_t users_version(const struct daemon *of)
{
    (void)of;
    return 0;
}

bool users_owners_resolved(struct daemon *of)
{
    (void)of;
    return true;
}

bool users_groups_resolved(struct daemon *of)
{
    (void)of;
    return true;
}

#endif
