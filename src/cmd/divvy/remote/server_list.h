/*
 * server_list.h - the servers that --host names.
 *
 * The name `all` stands for the saved list: ~/.config/divvy/hosts, or else /etc/divvy/hosts. Nothing
 * else reads that list, so saving it redirects no other command. With --root or DIVVY_ROOT, the
 * second file is ROOT/etc/divvy/hosts.
 */
#ifndef DIVVY_CMD_DIVVY_REMOTE_SERVER_LIST_H
#define DIVVY_CMD_DIVVY_REMOTE_SERVER_LIST_H

#include "client/command/subcommand.h"

#define SERVERS_MAX 64u
#define SERVER_LOCAL "(local)" /* in output, for the jobs whose IDs name no server */

struct server_list {
    char *names[SERVERS_MAX]; /* destinations for ssh, each once */
    size_t count;
    bool saved; /* some came from the saved list */
};

void server_list_done(struct server_list *l);
bool server_list_has(const struct server_list *l, const char *name);
/* -EINVAL: ssh could take it for something other than a destination, or the list is full. */
int server_list_add(struct server_list *l, const char *name, struct err *e);
/* Adds the comma-separated `names`, if any. `root` is that of --root, or NULL. -EINVAL. */
int server_list_parse(struct server_list *l, const char *names, const char *root, struct err *e);
/* -EINVAL: `hosts` is not empty, and lacks one of the servers in `l`, which job IDs have named. */
int server_list_check_within(const struct server_list *l, const struct server_list *hosts,
                             struct err *e);

#endif
