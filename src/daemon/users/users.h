/*
 * users.h - who a user is and which groups there are, without waiting for it.
 *
 * What the machine's user directory says is kept in memory (nss_cache.h) and in
 * the store, and is asked for by processes of its own (nss_workers.h). Nothing here
 * blocks. Requests that change something are let in when their caller and the
 * groups of divvy.yaml are known, or cannot be: users_caller_resolved, which the API asks
 * before such a request and again a moment later.
 *
 * Which groups a caller is in is no question to the directory: the kernel tells
 * (api.h). The directory tells which number a group's name has.
 */
#ifndef DIVVY_DAEMON_USERS_USERS_H
#define DIVVY_DAEMON_USERS_USERS_H

#include "daemon/api/api.h"
#include "config/divvyd_config.h"

struct daemon;

/* Once the store is open and before jobs are loaded: reads what was known, and begins to ask. */
int users_open(struct daemon *d, struct err *e);
void users_close(struct daemon *d);

/* The one copy of a name of a user, account or class, which lives as long as the daemon. */
const char *intern(struct daemon *d, const char *word);

/* Interned. His number where there is no name, or where nobody has told it yet. */
const char *user_name(struct daemon *d, uid_t uid);

/* The same for thousands at once: the directory is asked only about those it never named. */
const char *user_name_cached(struct daemon *d, uid_t uid);

/*
 * -EIO with a sentence: the directory never told who that is and does not answer.
 * Whoever has no name, as the directory says, is known.
 */
int users_check_known(struct daemon *d, uid_t uid, struct err *e);

enum membership { MEMBER_NO = 0, MEMBER_YES, MEMBER_UNKNOWN };

/* MEMBER_UNKNOWN: the directory never told which group that is. */
enum membership users_in_group(struct daemon *d, const struct api_caller *who, const char *group);

/* api.h's `admit_caller`. */
bool users_caller_resolved(void *ctx, const struct api_caller *who);
/* The same for the groups of divvy.yaml alone. */
bool users_groups_resolved(struct daemon *d);

/* The API is there: whom it takes for operators from now on, and after each change. */
void users_update_operators(struct daemon *d);

/* What the directory leaves unanswered, for people; NULL: nothing. Until the next turn. */
const char *users_lookup_error(const struct daemon *d);

/* The store lost what was written last: it is written again. */
void users_on_commit_failed(struct daemon *d);

#endif
