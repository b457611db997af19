/* Runs a subcommand on several servers in parallel, over ssh. */
#include "cmd/divvy/remote_hosts.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>

#include "base/file.h"
#include "base/strv.h"
#include "base/subprocess.h"

#define TIMEOUT_US CLOCK_MINUTE /* ssh times out sooner on an unreachable server */
#define EXIT_POLL_MS 20         /* between exit checks, once a process has closed its stdout */
#define STDERR_MAX 4096u
#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+,-./:@_="

struct host {
    char *name;
    pid_t pid; /* of its ssh; 0: exited or never started */
    int out, err;
    struct text output, errors;
    int status; /* exit status of the remote divvy; 255: ssh failed */
    struct err failure;
};

struct hosts {
    struct host *list;
    size_t count, alloc;
    bool json;
};

/*
 * Appends `word`, quoted for any remote shell. -EINVAL for characters that shells treat
 * differently: a single quote, a backslash, an exclamation mark or a control character.
 */
static int hosts_quote_arg(struct text *t, const char *word, struct err *e)
{
    if (!text_is_printable(word) || strpbrk(word, "'\\!"))
        return err_set(e, -EINVAL,
                       "'%.64s' has a character that is not safe in every remote shell; log in to "
                       "the server to use it",
                       word);
    bool plain = word[0] && word[0] != '=' && !word[strspn(word, PLAIN)];
    text_addf(t, plain ? "%s" : "'%s'", word);
    return 0;
}

static void hosts_done(struct hosts *h)
{
    for (size_t i = 0; i < h->count; i++) {
        free(h->list[i].name);
        text_done(&h->list[i].output);
        text_done(&h->list[i].errors);
    }
    free(h->list);
}

static bool has(const struct hosts *h, const char *name)
{
    for (size_t i = 0; i < h->count; i++)
        if (strcmp(h->list[i].name, name) == 0)
            return true;
    return false;
}

static int add_host(struct hosts *h, const char *name, struct err *e)
{
    if (!name[0] || name[0] == '-' || name[strspn(name, PLAIN "%[]")])
        return err_set(
            e, -EINVAL,
            "--host: '%.64s' is not a server name; give ssh host names, separated by commas", name);
    if (has(h, name))
        return 0;
    if (h->count == HOSTS_MAX)
        return err_set(e, -EINVAL, "--host: at most %u servers at once", HOSTS_MAX);
    ARRAY_ROOM(h->list, h->alloc, h->count + 1);
    h->list[h->count++] = (struct host){
        .name = text_dup(name), .out = -1, .err = -1, .output = TEXT_INIT, .errors = TEXT_INIT
    };
    return 0;
}

static int read_names(struct hosts *h, const char *names, struct err *e)
{
    int r = 0;
    while (r == 0) {
        size_t len = strcspn(names, ",");
        auto_free char *name = text_fmt("%.*s", (int)len, names);
        r = add_host(h, name, e);
        if (!names[len])
            break;
        names += len + 1;
    }
    return r;
}

/* Builds the remote shell command. If `json` is set, --json precedes the subcommand. */
static int add_command(const struct session *s, int argc, char **argv, bool json, struct text *t,
                       struct err *e)
{
    int r = 0;
    text_add(t, "divvy");
    if (s->root) {
        text_add(t, " --root ");
        r = hosts_quote_arg(t, s->root, e);
    }
    text_add(t, json ? " --json" : "");
    for (int i = 0; r == 0 && i < argc; i++) {
        text_add(t, " ");
        r = hosts_quote_arg(t, argv[i], e);
    }
    return r;
}

static int start(struct host *h, char *ssh, char *command, struct err *e)
{
    int out[2], err[2];
    char *argv[] = { ssh,
                     (char *)"-oBatchMode=yes", /* parallel prompts would be ambiguous */
                     (char *)"-oConnectTimeout=10",
                     (char *)"-oServerAliveInterval=10",
                     (char *)"-T",
                     (char *)"--",
                     h->name,
                     command,
                     NULL };
    if (pipe2(out, O_CLOEXEC | O_NONBLOCK) < 0)
        return err_sys(e, "cannot create a pipe");
    auto_close int out_read = out[0];
    auto_close int out_write = out[1];
    if (pipe2(err, O_CLOEXEC | O_NONBLOCK) < 0)
        return err_sys(e, "cannot create a pipe");
    auto_close int err_read = err[0];
    auto_close int err_write = err[1];
    /* Only the read ends are non-blocking: ssh must block when a pipe is full. */
    if (fcntl(out_write, F_SETFL, 0) < 0 || fcntl(err_write, F_SETFL, 0) < 0)
        return err_sys(e, "cannot configure a pipe");
    int r = subprocess_spawn(argv, NULL, (int[]){ -1, out_write, err_write }, 3, &h->pid, e);
    if (r < 0)
        return r;
    h->out = take_fd(out_read);
    h->err = take_fd(err_read);
    return 0;
}

/* Reads the available data. Returns false at end of file or on an error. */
static bool read_available(int *fd, struct text *t, size_t max)
{
    char buf[65536];
    ssize_t n;
    while (*fd >= 0 && (n = read(*fd, buf, sizeof buf)) != 0) {
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return errno == EAGAIN;
        if (t->len + (size_t)n <= max) /* excess output is dropped */
            text_addn(t, buf, (size_t)n);
    }
    return false;
}

static void close_pipe(int *fd)
{
    if (*fd >= 0)
        (void)close(*fd); /* read-only, so no data is lost */
    *fd = -1;
}

/* Collects the exit status and the remaining output of an ssh that has exited. */
static void finish(struct host *h, int wait_status)
{
    h->pid = 0;
    h->status = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 255;
    (void)read_available(&h->out, &h->output, CLIENT_RESPONSE_MAX); /* final read */
    (void)read_available(&h->err, &h->errors, STDERR_MAX);
    close_pipe(&h->out);
    close_pipe(&h->err);
}

static void time_out(struct host *h)
{
    (void)kill(h->pid, SIGKILL); /* an unreaped child, so the PID is valid */
    (void)waitpid(h->pid, NULL, 0);
    finish(h, 255 << 8);
    h->status = STATUS_NO_DAEMON;
    (void)err_set(&h->failure, -EHOSTDOWN, "no answer within a minute");
}

/* Does not wait for stderr to close: a persistent ssh master connection may hold it open. */
static void poll_host(struct host *h, int64_t until_us)
{
    int status = 0;
    if (h->out >= 0 && !read_available(&h->out, &h->output, CLIENT_RESPONSE_MAX))
        close_pipe(&h->out);
    if (h->err >= 0 && !read_available(&h->err, &h->errors, STDERR_MAX))
        close_pipe(&h->err);
    if (waitpid(h->pid, &status, WNOHANG) == h->pid)
        finish(h, status);
    else if (clock_now().boot_us >= until_us)
        time_out(h);
}

static void wait_all(struct hosts *h)
{
    int64_t until_us = clock_now().boot_us + TIMEOUT_US;
    for (;;) {
        struct pollfd fds[2 * HOSTS_MAX];
        nfds_t n = 0;
        bool output_closed = false;
        size_t running = 0;
        for (size_t i = 0; i < h->count; i++) {
            struct host *o = &h->list[i];
            if (!o->pid)
                continue;
            poll_host(o, until_us);
            running += o->pid != 0;
            output_closed = output_closed || (o->pid && o->out < 0);
            if (o->pid && o->out >= 0)
                fds[n++] = (struct pollfd){ .fd = o->out, .events = POLLIN };
            if (o->pid && o->err >= 0)
                fds[n++] = (struct pollfd){ .fd = o->err, .events = POLLIN };
        }
        if (!running)
            return;
        (void)poll(fds, n,
                   output_closed ? EXIT_POLL_MS : 500); /* the next iteration checks every host */
    }
}

/* Returns the last line of stderr: the error of ssh or of the remote divvy. */
static void last_line(struct text *errors, char *ret, size_t size)
{
    size_t len = errors->len;
    while (len && strchr("\r\n", errors->buf[len - 1]))
        len--;
    size_t from = len;
    while (from && errors->buf[from - 1] != '\n')
        from--;
    auto_free char *line = text_fmt("%.*s", (int)(len - from), errors->buf + from);
    text_fit(ret, size, text_starts(line, "divvy: ") ? line + strlen("divvy: ") : line);
}

static void record_failure(struct host *h)
{
    char reason[512];
    if (!h->status || h->failure.code)
        return;
    last_line(&h->errors, reason, sizeof reason);
    bool reached = h->status != 255; /* ssh exits with 255 on its own errors */
    (void)err_set(&h->failure, reached ? -EREMOTEIO : -EHOSTDOWN, "%s",
                  reason[0] ? reason
                  : reached ? "divvy failed on that server"
                            : "ssh cannot connect");
    h->status = reached ? h->status : STATUS_NO_DAEMON;
}

/* Fails only if it cannot try; a host has its own failure. */
static int run_everywhere(struct hosts *h, char *command, struct err *e)
{
    const char *path = getenv("PATH");
    auto_free char *ssh = file_find_program(path ? path : "/usr/bin:/bin", "ssh");
    if (!ssh)
        return err_set(e, -EINVAL, "--host needs ssh, which is not installed");
    for (size_t i = 0; i < h->count; i++)
        if (start(&h->list[i], ssh, command, &h->list[i].failure) < 0)
            h->list[i].status = STATUS_REFUSED;
    wait_all(h);
    for (size_t i = 0; i < h->count; i++)
        record_failure(&h->list[i]);
    return 0;
}

int hosts_output(const char *names, const char *command, const char *argument, char ***ret,
                 struct err *e)
{
    AUTO(hosts) struct hosts h = { .count = 0 };
    AUTO(text) struct text line = TEXT_INIT;
    text_addf(&line, "%s ", command);
    if (read_names(&h, names, e) < 0 || (argument && hosts_quote_arg(&line, argument, e) < 0) ||
        run_everywhere(&h, line.buf, e) < 0)
        return e->code;
    for (const struct host *o = h.list; o < h.list + h.count; o++)
        if (o->failure.code)
            return err_set(e, o->failure.code, "%s: %s", o->name, o->failure.text);
    for (size_t i = 0; i < h.count; i++)
        strv_add(ret, h.list[i].output.buf);
    return 0;
}

static json_t *failure_json(const struct err *e)
{
    json_t *error = json_object();
    json_t *j = json_object();
    json_put_text(error, "message", e->text);
    json_put(j, "error", error);
    return j;
}

static int print_json(struct hosts *h)
{
    auto_json json_t *all = json_object();
    for (size_t i = 0; i < h->count; i++) {
        struct host *o = &h->list[i];
        json_t *one = NULL;
        if (!o->failure.code &&
            json_parse(o->output.buf, o->output.len, "its answer", &one, &o->failure) < 0)
            o->status = STATUS_REFUSED;
        json_put(all, o->name, one ? one : failure_json(&o->failure));
    }
    return subcommand_print_json(all);
}

static void note_lines(const struct host *h)
{
    for (const char *line = h->errors.buf; *line;) {
        size_t len = strcspn(line, "\r\n");
        const char *from = text_starts(line, "divvy: ") ? line + strlen("divvy: ") : line;
        if (len)
            subcommand_note("%s: %.*s", h->name, (int)(len - (size_t)(from - line)), from);
        line += len + strspn(line + len, "\r\n");
    }
}

static int print_outputs(const struct session *s, const struct hosts *h)
{
    int status = STATUS_OK;
    bool any = false;
    for (size_t i = 0; status == STATUS_OK && i < h->count; i++) {
        const struct host *o = &h->list[i];
        AUTO(text) struct text t = TEXT_INIT;
        if (o->failure.code) {
            subcommand_note("%s: %s", o->name, o->failure.text);
            continue;
        }
        text_add(&t, any ? "\n" : "");
        screen_add(&s->screen, &t, COLOUR_BOLD, o->name);
        text_add(&t, "\n");
        text_addn(&t, o->output.buf, o->output.len);
        status = subcommand_print(&t);
        note_lines(o);
        any = true;
    }
    return status;
}

static bool only_reads(const char *subcommand)
{
    return strcmp(subcommand, "gpus") == 0 || strcmp(subcommand, "queue") == 0;
}

/* Finds --json at any position, including its abbreviations. */
static bool asks_for_json(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        if (text_starts(argv[i], "--j") && text_starts("--json", argv[i]))
            return true;
    return false;
}

int hosts_run(const struct session *s, int argc, char **argv)
{
    struct err e = ERR_INIT;
    AUTO(hosts) struct hosts h = { .json = s->json || asks_for_json(argc, argv) };
    AUTO(text) struct text command = TEXT_INIT;
    if (argc < 1 || !only_reads(argv[0]))
        return subcommand_usage_error(
            s, "--host works with gpus, queue and top; for more, log in: ssh %.*s",
            (int)strcspn(s->hosts, ","), s->hosts);
    if (read_names(&h, s->hosts, &e) < 0 || add_command(s, argc, argv, h.json, &command, &e) < 0 ||
        run_everywhere(&h, command.buf, &e) < 0)
        return subcommand_usage_error(s, "%s", e.text);
    int status = h.json ? print_json(&h) : print_outputs(s, &h);
    for (size_t i = 0; status == STATUS_OK && i < h.count; i++)
        status = h.list[i].status;
    return status;
}
