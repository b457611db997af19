/* The two ends of an editor's job: the connection that submits or joins it, and its command. */
#include "cmd/divvy/ide/ssh.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/file.h"
#include "base/hash.h"
#include "base/macros.h"
#include "base/paths.h"
#include "base/strv.h"
#include "base/subprocess.h"
#include "client/render/job_status_message.h"
#include "client/rpc/interactive_client.h"
#include "client/rpc/outage.h"
#include "cmd/divvy/ide/ssh_activity.h"
#include "core/proto/attach_protocol.h"

#define QUIET_US CLOCK_SECOND /* shorter waits are not reported */
#define POLL_US (5 * CLOCK_SECOND)
#define BUSY_US 20000 /* the supervisor admits one client at a time */
#define NOTES_MS 2000

struct connection {
    struct session *session;
    const struct ssh_entry *entry;
    struct client *client;
    char *sshd, *host_key, *session_path;
    int session_fd;
    uint64_t job_id;
    bool submitted;    /* by this connection */
    char *socket_path; /* of the job's supervisor, once the job has started */
    int notes;         /* as the job's attached client; -1: not attached */
};

static void connection_done(struct connection *c)
{
    cleanup_close(&c->session_fd);
    cleanup_close(&c->notes);
    client_close(c->client);
    free(c->sshd);
    free(c->host_key);
    free(c->session_path);
    free(c->socket_path);
}

/* ---- finding the job ---- */

char *ssh_state_directory(void)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    if (state && state[0] == '/')
        return text_fmt("%s/divvy/ssh", state);
    return text_fmt("%s/.local/state/divvy/ssh", home ? home : "");
}

/* Several servers, and several instances on one, may share a home directory. */
static uint64_t session_key(const struct connection *c)
{
    char host[HOST_NAME_MAX + 1] = "";
    (void)gethostname(host, sizeof host - 1); /* stays empty on failure */
    auto_free char *root = client_root(c->session->root);
    auto_free char *place = text_fmt("%s %s %" PRId64, host, root, c->entry->linger_us);
    uint64_t key = hash_add(HASH_INIT, place, strlen(place) + 1);
    for (char **arg = c->entry->job.args; arg && *arg; arg++) {
        bool secret = c->entry->saved_env && text_starts(*arg, "--env="); /* ps shows the key */
        const char *word = secret ? c->entry->saved_env : *arg;
        key = hash_add(key, word, strlen(word) + 1);
    }
    return key;
}

static int prepare(struct connection *c, struct err *e)
{
    auto_free char *directory = ssh_state_directory();
    c->host_key = text_fmt("%s/host_key", directory);
    c->session_path = text_fmt("%s/%016" PRIx64, directory, session_key(c));
    int r = ssh_find_server(&c->sshd, e);
    if (r == 0)
        r = file_mkdirs(directory, 0700, e);
    if (r == 0)
        r = ssh_make_host_key(c->host_key, e);
    return r < 0 ? r : client_open(c->session->root, &c->client, e);
}

/* Returns 1 if the recorded job can be joined. Its ID may belong to another job after a restore. */
static int is_joinable(const struct connection *c, struct err *e)
{
    struct job_view v = {};
    int r = c->job_id ? client_job_with_retry(c->client, c->job_id, &v, e) : -ENOENT;
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    bool ours = false;
    for (char **arg = v.argv; arg && *arg; arg++)
        ours = ours || text_same(*arg, c->session_path);
    bool joinable = ours && v.uid == getuid() && v.state < JOB_ENDING;
    job_view_done(&v);
    return joinable;
}

static void add_role(char ***argv, const struct session *s, const char *role)
{
    char **divvy = ide_divvy_command(s);
    strv_add(argv, divvy[0]);
    strv_free(divvy);
    strv_add(argv, "ide");
    strv_add(argv, "ssh");
    strv_add(argv, role);
}

static int submit(struct connection *c)
{
    AUTO(job_spec) struct job_spec spec = {};
    AUTO(client_submitted) struct client_submitted job = {};
    struct submission submission = { .options = c->entry->job.options };
    submission.options.env = text_dup(submission.options.env); /* submission_spec frees it */
    if (!submission.options.values[OPT_NAME].value)
        submission.options.values[OPT_NAME].value = "ssh";
    add_role(&submission.command, c->session, SSH_ROLE_LINGER);
    strv_add(&submission.command, c->session_path);
    strv_add_take(&submission.command, text_fmt("%" PRId64, c->entry->linger_us / CLOCK_SECOND));
    int status = submission_spec(c->session, &submission, false, &spec);
    strv_free(submission.command);
    if (status != STATUS_OK)
        return status;
    spec.keep_on_hangup = true;
    status = submission_send(c->session, c->client, &spec, &job);
    c->job_id = job.id;
    c->submitted = true;
    return status;
}

static int join_or_submit(struct connection *c)
{
    struct err e = ERR_INIT;
    int r = prepare(c, &e);
    if (r == 0)
        r = ssh_session_join(c->session_path, &c->session_fd, &c->job_id, &e);
    if (r == 0)
        r = is_joinable(c, &e);
    if (r < 0)
        return subcommand_fail(c->session, &e);
    int status = r ? STATUS_OK : submit(c);
    if (status != STATUS_OK || ssh_session_set_job(c->session_fd, c->job_id, &e) == 0)
        return status;
    auto_free char *note = NULL;
    if (c->submitted) /* if this fails, the job ends for lack of a client */
        (void)client_job_action(c->client, c->job_id, JOB_ACTION_CANCEL, NULL, &note, NULL);
    err_wrap(&e, e.code, "%s", c->session_path);
    return subcommand_fail(c->session, &e);
}

/* ---- waiting for it ---- */

static bool peer_is_gone(void)
{
    struct pollfd output = { .fd = STDOUT_FILENO };
    return poll(&output, 1, 0) > 0;
}

/* Reports why the job waits and until when, unless that equals `last`. */
static void report_waiting(const struct job_view *v, struct text *last)
{
    AUTO(text) struct text why = TEXT_INIT;
    AUTO(text) struct text left = TEXT_INIT;
    int64_t now_us = clock_now().wall_us, start_us = v->expected_start_wall_us;
    job_format_pending(&why, v);
    if (start_us > now_us) {
        text_add(&why, "; expected start: ");
        screen_add_timestamp(&why, start_us, now_us);
        text_add(&left, " (in ");
        screen_add_elapsed(&left, now_us, start_us);
        text_add(&left, ")");
    } else if (v->state == JOB_PENDING) {
        text_add(&why, "; the start time is unknown");
    }
    if (text_same(why.buf, last->buf))
        return;
    subcommand_note("%s%s", why.buf, left.buf);
    if (!last->len)
        subcommand_note("if this connection gives up, the job stays in the queue: connect again, "
                        "or run divvy cancel %" PRIu64 " on the server",
                        v->id);
    text_clear(last);
    text_add(last, why.buf);
}

/*
 * An interactive job starts its command when its first client attaches, and sends warnings to its
 * current client. Only one connection can be that client; the supervisor disconnects the others.
 */
static int attach_as_client(struct connection *c, int64_t wait_us, struct err *e)
{
    auto_close int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    auto_close int sock = -1;
    int r = attach_open(c->socket_path, wait_us, &sock, e);
    if (r == 0)
        r = attach_pass_streams(sock, (const int[]){ null, null, null }, e);
    if (r < 0)
        return r;
    struct pollfd answer = { .fd = sock, .events = POLLIN };
    struct attach_header head = { .type = ATTACH_WELCOME };
    (void)poll(&answer, 1, -1); /* no signal is handled */
    if (recv(sock, &head, sizeof head, MSG_PEEK) <= 0 || head.type == ATTACH_BUSY)
        return err_set(e, -EPIPE, "the job's supervisor did not accept the connection");
    c->notes = take_fd(sock);
    return 0;
}

/* Returns 1 if the job runs, or 0 if its supervisor is not listening or is busy at present. */
static int release_job(struct connection *c, const struct job_view *v, struct err *e)
{
    auto_free char *root = client_root(c->session->root);
    auto_free char *below =
        text_fmt(PATH_ATTACH_DIR "/%" PRIu64 ".%u.sock", v->id, (unsigned)v->attempt);
    free(c->socket_path);
    c->socket_path = file_under(root, below);
    int r = attach_as_client(c, QUIET_US, e);
    if (r == -EPIPE)
        (void)usleep(BUSY_US); /* an early wakeup is harmless */
    return r == 0 ? 1 : r == -ENOENT || r == -EPIPE ? 0 : r;
}

static void report_running(const struct connection *c, const struct job_view *v)
{
    AUTO(text) struct text t = TEXT_INIT;
    int64_t now_us = clock_now().wall_us;
    text_addf(&t, "connecting to #%" PRIu64 "%s", v->id, v->place.count ? " on " : "");
    if (v->place.count)
        placement_add_text(&t, &v->place);
    text_add(&t, "; it ends ");
    text_add_limit(&t, c->entry->linger_us);
    text_add(&t, " after the last connection closes unless it is busy");
    if (v->limit_us > 0) {
        text_add(&t, ", or at its time limit (");
        screen_add_timestamp(&t, now_us + v->limit_us - job_view_limit_used_us(v, now_us), now_us);
        text_add(&t, ")");
    }
    subcommand_note("%s", t.buf);
}

/*
 * Editors give up after seconds. The connection that submitted the job then keeps waiting on its
 * own, because the job would fail without a client, and the user would lose their place.
 */
static int wait_for_start(struct connection *c)
{
    AUTO(text) struct text reported = TEXT_INIT;
    struct err e = ERR_INIT;
    struct outage outage = {};
    int r = 0;
    while (r == 0 && (c->submitted || !peer_is_gone())) {
        struct job_view v = {};
        r = client_wait(c->client, c->job_id, CLIENT_UNTIL_STARTING,
                        reported.len ? POLL_US : QUIET_US, &v, &e);
        if (outage_should_retry(&outage, r)) {
            r = 0;
        } else if (r == 0 && v.state >= JOB_ENDING) {
            submission_report_end(&v);
            r = err_set(&e, -ESRCH, "#%" PRIu64 " is over; connect again for a new job", v.id);
        } else if (r == 0 && v.state >= JOB_STARTING) {
            r = release_job(c, &v, &e);
        } else if (r == 0) {
            report_waiting(&v, &reported);
        }
        if (r > 0)
            report_running(c, &v);
        job_view_done(&v);
    }
    return r < 0 ? subcommand_fail(c->session, &e) : peer_is_gone() ? STATUS_REFUSED : STATUS_OK;
}

/* ---- serving the connection ---- */

/* Passes on warnings, such as that of the time limit, and takes over from a closed connection. */
static void forward_notes(struct connection *c)
{
    struct pollfd state = { .fd = c->notes };
    bool closed = c->notes < 0 || poll(&state, 1, 0) > 0;
    auto_free char *note = c->notes < 0 ? NULL : attach_take_last_note(c->notes);
    if (note)
        subcommand_note("%s", note);
    if (!closed)
        return;
    if (c->notes >= 0)
        (void)close(take_fd(c->notes)); /* nothing is buffered */
    (void)attach_as_client(c, 0, NULL); /* the next call tries again */
}

static int start_attach(const struct connection *c, pid_t *ret, struct err *e)
{
    /* The child inherits the session's lock, in case this process is killed. */
    const int fds[] = { STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO, c->session_fd };
    char **argv = ide_divvy_command(c->session);
    strv_add(&argv, "attach");
    strv_add_take(&argv, text_fmt("%" PRIu64, c->job_id));
    strv_add(&argv, "--no-pty");
    strv_add(&argv, "--");
    add_role(&argv, c->session, SSH_ROLE_SERVE);
    strv_add(&argv, c->sshd);
    strv_add(&argv, c->host_key);
    strv_add(&argv, c->entry->host);
    int r = subprocess_spawn(argv, environ, fds, ARRAY_LEN(fds), ret, e);
    strv_free(argv);
    return r;
}

static int serve(struct connection *c)
{
    /* Clients skip lines before the SSH greeting. End any that a shell start-up file has begun. */
    static const char line[] = "divvy\r\n";
    struct job_view v = {};
    struct err e = ERR_INIT;
    pid_t pid = 0;
    int status;
    ssh_watch_children();
    if (file_write_all(STDOUT_FILENO, line, sizeof line - 1, &e) < 0 ||
        start_attach(c, &pid, &e) < 0)
        return subcommand_fail(c->session, &e);
    while ((status = ssh_wait_for_child(pid, NOTES_MS)) < 0)
        forward_notes(c);
    if (client_job(c->client, c->job_id, &v, NULL) == 0 && job_state_ended(v.state))
        submission_report_end(&v);
    job_view_done(&v);
    return status;
}

int ssh_connect(struct session *s, const struct ssh_entry *entry)
{
    AUTO(connection)
    struct connection c = { .session = s, .entry = entry, .session_fd = -1, .notes = -1 };
    if (isatty(STDIN_FILENO) == 1)
        return subcommand_usage_error(s,
                                      SSH_ROLE_CONNECT " is for the ProxyCommand of ssh, without "
                                                       "a terminal; omit it to print the entry");
    (void)signal(SIGPIPE, SIG_IGN); /* see wait_for_start */
    int status = join_or_submit(&c);
    if (status == STATUS_OK)
        status = wait_for_start(&c);
    return status == STATUS_OK ? serve(&c) : status;
}

int ssh_linger(const struct session *s, const char *path, const char *seconds)
{
    const char *id = getenv("DIVVY_JOB_ID");
    auto_close int fd = open(path, O_RDWR | O_CLOEXEC);
    struct ssh_session_watch w = { .fd = fd, .used_boot_us = clock_now().boot_us };
    struct err e = ERR_INIT;
    uint32_t linger_s = 0;
    if ((fd < 0 && err_sys(&e, "cannot open %s", path) < 0) ||
        text_parse_u64(id ? id : "", 1, UINT64_MAX, "DIVVY_JOB_ID", &w.job_id, &e) < 0 ||
        text_parse_u32(seconds, 0, UINT32_MAX, "--linger", &linger_s, &e) < 0)
        return subcommand_fail(s, &e);
    w.linger_us = linger_s * CLOCK_SECOND;
    struct ssh_activity activity = { .root = s->root };
    w.may_be_busy = true;
    for (int64_t now_us; !ssh_session_expire(&w, now_us = clock_now().boot_us);) {
        bool connected = w.used_boot_us == now_us;
        w.may_be_busy = connected || !ssh_activity_has_ended(&activity, &w);
        if (w.may_be_busy)
            (void)sleep(1); /* an early wakeup is harmless */
    }
    return STATUS_OK;
}
