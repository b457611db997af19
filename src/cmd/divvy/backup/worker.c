#include "cmd/divvy/backup/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "base/file.h"
#include "base/parse/json_fields.h"
#include "base/paths.h"
#include "base/subprocess.h"
#include "base/text.h"
#include "client/command/libexec.h"
#include "client/rpc/client.h"

/* Files that root created in a private instance would be unreadable for its divvyd. */
static int check_owner(const char *root, struct err *e)
{
    struct stat st;
    auto_free char *state = file_under(root, PATH_STATE_DIR);
    if (stat(state, &st) < 0)
        return errno == ENOENT
                   ? err_set(e, -ENOENT,
                             "%s does not exist; check --root, or run divvy setup first", state)
                   : err_sys(e, "cannot read %s", state);
    if (st.st_uid == geteuid())
        return 0;
    if (st.st_uid == 0)
        return err_set(e, -EACCES, "only root can use the backups in %s; repeat this with sudo",
                       state);
    return err_set(e, -EACCES, "%s belongs to the user with UID %u; repeat this as that user",
                   state, (unsigned)st.st_uid);
}

int backup_worker_start(struct backup_worker *w, const char *root, const char *verb,
                        const char *file, struct err *e)
{
    int pair[2];
    auto_free char *given = client_root(root);
    int r = check_owner(given, e);
    if (r < 0)
        return r;
    w->root = realpath(given, NULL);
    if (!w->root)
        return err_sys(e, "cannot use %s as root", given);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return err_sys(e, "cannot create a socket");
    auto_close int ours = pair[0];
    auto_close int theirs = pair[1];
    w->socket = fdopen(ours, "r");
    if (!w->socket)
        return err_sys(e, "cannot read from a socket");
    (void)take_fd(ours);
    auto_free char *program = libexec_daemon_path();
    auto_free char *kind = text_fmt("backup-%s%s%s", verb, file ? ":" : "", file ? file : "");
    char *const argv[] = { program, (char *)"--root", w->root, (char *)"--child", kind, NULL };
    return subprocess_spawn(argv, NULL, (int[]){ theirs, theirs }, 2, &w->pid, e);
}

int backup_worker_read(struct backup_worker *w, json_t **ret, struct err *e)
{
    auto_free char *line = NULL;
    size_t size = 0;
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): auto_free frees the line */
    *ret = getline(&line, &size, w->socket) > 0 ? json_loads(line, 0, NULL) : NULL;
    if (!*ret)
        return err_set(e, -EIO, "the backup process ended unexpectedly; repeat this command");
    int code = (int)json_get_integer(*ret, "errno");
    return code > 0 ? err_set(e, -code, "%s", json_get_text_or_empty(*ret, "error")) : 0;
}

void backup_worker_confirm(struct backup_worker *w)
{
    (void)send(fileno(w->socket), "y", 1, MSG_NOSIGNAL); /* the next read reports a failure */
}

void backup_worker_done(struct backup_worker *w)
{
    if (w->socket)
        (void)fclose(w->socket); /* nothing is buffered for writing */
    if (w->pid > 0)
        (void)waitpid(w->pid, NULL, 0); /* its replies have the result */
    free(w->root);
}
