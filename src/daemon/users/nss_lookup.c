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
 * A group comes with the names of all its members. Each try may ask the
 * directory again, so the first one is large enough for nearly all.
 */
#define ROOM_FIRST ((size_t)1 << 20)
#define ROOM_MAX ((size_t)256 << 20)

/* 0: answered. ERANGE: more room, please. Else: why there is no answer. */
static int ask_once(struct nss_lookup *l, char *room, size_t size)
{
    struct passwd pw, *user = NULL;
    struct group gr, *group = NULL;
    int error = l->kind == LOOKUP_USER ? getpwuid_r(l->number, &pw, room, size, &user)
                                       : getgrnam_r(l->name, &gr, room, size, &group);
    l->answer = LOOKUP_NONE;
    if (user || group)
        l->answer = LOOKUP_FOUND;
    if (user) /* cut when longer: nobody's is */
        (void)snprintf(l->name, sizeof l->name, "%s", user->pw_name);
    if (group)
        l->number = group->gr_gid;
    return error;
}

static int ask(struct nss_lookup *l)
{
    int error = ERANGE;
    for (size_t size = ROOM_FIRST; error == ERANGE && size <= ROOM_MAX; size *= 4) {
        auto_free char *room = mem_new(size);
        error = ask_once(l, room, size);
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
 * "No such user" is what the last service said. One before it may be away: where
 * sssd is being restarted, systemd answers for it. So each is asked by itself.
 */
static int who_is_silent(const struct nss_lookup *l)
{
    const char *database = l->kind == LOOKUP_USER ? "passwd" : "group";
    auto_free char *all = services_of(database);
    auto_free char *words = text_dup(all ? all : "");
    int error = 0;
    char *rest = NULL;
    for (char *w = strtok_r(words, " \t", &rest); w && !error; w = strtok_r(NULL, " \t", &rest)) {
        struct nss_lookup again = *l;
        if (w[0] == '[') { /* "[SUCCESS=merge]", maybe with blanks in it */
            while (w && !strchr(w, ']'))
                w = strtok_r(NULL, " \t", &rest);
            if (!w)
                break;
        } else if (strcmp(w, "files") != 0 && __nss_configure_lookup(database, w) == 0) {
            error = ask(&again);
        }
    }
    if (all)
        (void)__nss_configure_lookup(database, all); /* as it was */
    return error;
}

void nss_lookup_run(struct nss_lookup *l)
{
    l->error = ask(l);
    if (l->error)
        l->answer = LOOKUP_UNAVAILABLE;
    else if (l->answer == LOOKUP_NONE)
        l->error = who_is_silent(l);
}

int nss_lookup_child_main(int sock)
{
    struct nss_lookup l;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* beside the end of the socket */
    (void)prctl(PR_SET_NAME, "divvyd-people");
    (void)signal(SIGCHLD, SIG_DFL); /* what the C library loads may have children */
    while (recv(sock, &l, sizeof l, 0) == sizeof l) {
        nss_lookup_run(&l);
        if (send(sock, &l, sizeof l, MSG_NOSIGNAL) != sizeof l)
            return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
