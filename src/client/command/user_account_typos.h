/*
 * user_account_typos.h - detection of misspelled user and account names.
 */
#ifndef DIVVY_CLIENT_COMMAND_USER_ACCOUNT_TYPOS_H
#define DIVVY_CLIENT_COMMAND_USER_ACCOUNT_TYPOS_H

#include "core/proto/fairshare_report.h"

/*
 * Call this when a filtered list is empty. A name that is neither in the fair-share tree nor a
 * local user is probably a typo. Either name may be "". Returns -ENOENT with a message that
 * suggests the closest name or lists the known ones.
 */
int name_check_user_account(const struct fairshare_report *tree, const char *user,
                            const char *account, struct err *e);

struct job_filter;
/* If the filter's user is a number and nobody's name, selects by that UID and returns true. */
bool name_filter_accept_uid(struct job_filter *f);

#endif
