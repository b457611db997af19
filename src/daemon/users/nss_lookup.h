/*
 * nss_lookup.h - one question to the machine's user directory, and who asks it.
 *
 * Behind getpwuid_r(3) and getgrnam_r(3) may stand a file or an LDAP server
 * that takes minutes, so divvyd does not call them. `divvyd --child people` does:
 * it reads one `struct nss_lookup` after the other from a SOCK_SEQPACKET socket,
 * fills in the answer and sends it back. Both ends are the same program, so the
 * struct itself is the message.
 *
 *     struct nss_lookup l = { .kind = LOOKUP_GROUP, .name = "students" };
 *     nss_lookup_run(&l);        in that process alone
 *     if (l.answer == LOOKUP_FOUND)
 *         use(l.number);
 */
#ifndef DIVVY_DAEMON_USERS_NSS_LOOKUP_H
#define DIVVY_DAEMON_USERS_NSS_LOOKUP_H

#include <stdint.h>

#define LOOKUP_NAME_SIZE 256
#define LOOKUP_FD 3 /* the child's end of the socket */

enum lookup_kind {
    LOOKUP_USER = 0, /* `number` is asked about, `name` is the answer */
    LOOKUP_GROUP,    /* the other way round */
};

enum lookup_result {
    LOOKUP_PENDING = 0,
    LOOKUP_FOUND,
    LOOKUP_NONE, /* there is none; with `error` set, one part of the directory did not answer */
    LOOKUP_UNAVAILABLE, /* nobody could say; `error` tells why */
};

struct nss_lookup {
    enum lookup_kind kind;
    enum lookup_result answer;
    uint32_t number;
    int error; /* an errno value, or 0 */
    char name[LOOKUP_NAME_SIZE];
};

/* Blocks for as long as the directory takes. The size of a group does not matter. */
void nss_lookup_run(struct nss_lookup *l);

/* The child's whole life: answers until the other end closes. Returns the exit status. */
int nss_lookup_child_main(int sock);

#endif
