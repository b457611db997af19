/* Blocking user and group lookups, run in a worker process. */
#include "daemon/users/nss_lookup.h"

#include <errno.h>
#include <grp.h>
#include <nss.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "base/text.h"

/*
 * A group entry includes all member names. Each retry may query the directory again, so the first
 * buffer is large enough for nearly every group.
 */
#define BUFFER_FIRST ((size_t)1 << 20)
#define BUFFER_MAX ((size_t)256 << 20)
#define LISTED_MAX 65536 /* the kernel's limit on the groups of a process */

static bool is_for_user(const struct nss_lookup *l)
{
    return l->kind == LOOKUP_USER || l->kind == LOOKUP_MEMBER;
}

/* Returns 0 on a result, ERANGE if the buffer is too small, or another errno value. */
static int lookup_once(struct nss_lookup *l, char *buffer, size_t size)
{
    struct passwd pw, *user = NULL;
    struct group gr, *group = NULL;
    int error = is_for_user(l)          ? getpwuid_r(l->number, &pw, buffer, size, &user)
                : l->kind == LOOKUP_GID ? getgrgid_r(l->number, &gr, buffer, size, &group)
                                        : getgrnam_r(l->name, &gr, buffer, size, &group);
    l->answer = LOOKUP_NONE;
    if (user || group)
        l->answer = LOOKUP_FOUND;
    if (user) { /* real names are never truncated */
        (void)snprintf(l->name, sizeof l->name, "%s", user->pw_name);
        l->member.primary_gid = user->pw_gid;
    }
    if (group)
        l->number = group->gr_gid;
    return error;
}

static int lookup(struct nss_lookup *l)
{
    int error = ERANGE;
    for (size_t size = BUFFER_FIRST; error == ERANGE && size <= BUFFER_MAX; size *= 4) {
        auto_free char *buffer = mem_new(size);
        error = lookup_once(l, buffer, size);
    }
    return error;
}

/* The services that nsswitch.conf names for it: "files sss [NOTFOUND=return] systemd". */
static char *services_of(const char *database)
{
    char *line = NULL;
    size_t alloc = 0;
    FILE *file = fopen("/etc/nsswitch.conf", "re");
    char *found = NULL;
    while (file && !found && getline(&line, &alloc, file) > 0) {
        const char *at = line + strspn(line, " \t");
        if (text_starts(at, database) && at[strlen(database)] == ':')
            found = text_fmt("%.*s", (int)strcspn(at, "#\n") - (int)strlen(database) - 1,
                             at + strlen(database) + 1);
    }
    free(line);
    if (file)
        (void)fclose(file); /* it was only read */
    return found;
}

/*
 * "No such user" is only the last service's result. An earlier one may be down: while sssd
 * restarts, systemd answers instead. So query each service separately for an error.
 */
static int find_failing_service(const struct nss_lookup *l)
{
    const char *database = is_for_user(l) ? "passwd" : "group";
    auto_free char *all = services_of(database);
    auto_free char *words = text_dup(all ? all : "");
    int error = 0;
    char *rest = NULL;
    for (char *w = strtok_r(words, " \t", &rest); w && !error; w = strtok_r(NULL, " \t", &rest)) {
        struct nss_lookup again = *l;
        if (w[0] == '[') { /* "[SUCCESS=merge]", possibly with spaces */
            while (w && !strchr(w, ']'))
                w = strtok_r(NULL, " \t", &rest);
            if (!w)
                break;
        } else if (strcmp(w, "files") != 0 && __nss_configure_lookup(database, w) == 0) {
            error = lookup(&again);
        }
    }
    if (all)
        (void)__nss_configure_lookup(database, all); /* restore the configuration */
    return error;
}

static void look_up_entry(struct nss_lookup *l)
{
    l->error = lookup(l);
    if (l->error)
        l->answer = LOOKUP_UNAVAILABLE;
    else if (l->answer == LOOKUP_NONE)
        l->error = find_failing_service(l);
}

static bool directory_answers_for(uint32_t gid)
{
    struct nss_lookup l = { .kind = LOOKUP_GID, .number = gid };
    look_up_entry(&l);
    return !l.error;
}

static void check_groups(const char *user, struct nss_member *m)
{
    int count = LISTED_MAX;
    auto_free gid_t *listed = mem_new(LISTED_MAX * sizeof *listed);
    if (getgrouplist(user, m->primary_gid, listed, &count) < 0)
        return;
    for (uint32_t i = 0; i < m->count && i < LOOKUP_GROUPS_MAX; i++) {
        int k = 0;
        while (k < count && listed[k] != m->gids[i])
            k++;
        m->listed[i] = k < count;
        m->unlisted[i] = k == count && (m->unlisted[i] || directory_answers_for(m->gids[i]));
    }
}

void nss_lookup_run(struct nss_lookup *l)
{
    look_up_entry(l);
    if (l->kind == LOOKUP_MEMBER && l->answer == LOOKUP_FOUND)
        check_groups(l->name, &l->member);
}

int nss_lookup_child_main(int sock)
{
    struct nss_lookup l;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* in addition to EOF on the socket */
    (void)prctl(PR_SET_NAME, "divvyd-people");
    (void)signal(SIGCHLD, SIG_DFL); /* NSS modules may fork and wait */
    while (recv(sock, &l, sizeof l, 0) == sizeof l) {
        nss_lookup_run(&l);
        if (send(sock, &l, sizeof l, MSG_NOSIGNAL) != sizeof l)
            return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
