/*
 * name_check.h - was a user or account named that there is?
 */
#ifndef DIVVY_CLIENT_COMMAND_NAME_CHECK_H
#define DIVVY_CLIENT_COMMAND_NAME_CHECK_H

#include "core/proto/fairshare_report.h"

/*
 * For a list that came out empty: a name that stands in no share tree, and
 * which no user of this machine has, is a slip. Either may be "". -ENOENT and a
 * sentence with the nearest name, or those there are.
 */
int name_check_user_account(const struct fairshare_report *tree, const char *user,
                            const char *account, struct err *e);

#endif
