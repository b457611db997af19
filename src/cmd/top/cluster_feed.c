#include "cmd/top/cluster_feed.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/times.h>
#include <sys/wait.h>

#include "base/location/installation.h"
#include "base/macros.h"
#include "base/subprocess.h"
#include "client/command/cluster_view.h"
#include "cmd/top/model/cluster_state.h"

#define EXIT_POLL_US (CLOCK_SECOND / 20)
#define PAUSE_PER_CPU_TIME 30

static void close_query(struct cluster_query *q)
{
    cleanup_close(&q->out);
    cleanup_close(&q->errors);
    q->pid = 0;
}

void cluster_feed_done(struct cluster_feed *f)
{
    if (f->query.pid && !f->interrupted)
        (void)kill(f->query.pid, SIGTERM); /* an unreaped child, so the PID is valid */
    if (f->query.pid)
        close_query(&f->query);
    json_decref(f->nodes);
}

/* With --free, a server adds its free capacity and the load of its jobs. */
static int start_query(struct cluster_feed *f, struct err *e)
{
    auto_free char *divvy = installation_path(INSTALLED_BIN, "divvy");
    char *subcommand = (char *)(f->nodes ? "queue" : "gpus"), *json = (char *)"--json";
    auto_free char *root = client_root(f->root);
    char *all_nodes = f->nodes ? NULL : (char *)"--" CLUSTER_VIEW_OPTION;
    char *slurm[] = { divvy, (char *)"--root", root, subcommand, json, all_nodes, NULL };
    char *servers[] = { divvy,
                        (char *)"--host",
                        (char *)f->hosts,
                        subcommand,
                        json,
                        f->nodes ? NULL : (char *)"--free",
                        NULL };
    auto_close int out = memfd_create("out", MFD_CLOEXEC);
    auto_close int errors = memfd_create("errors", MFD_CLOEXEC);
    if (out < 0 || errors < 0)
        return err_sys(e, "cannot create a file in memory");
    int r = subprocess_spawn(f->hosts ? servers : slurm, NULL, (int[]){ -1, out, errors }, 3,
                             &f->query.pid, e);
    if (r == 0)
        f->query = (struct cluster_query){ f->query.pid, take_fd(out), take_fd(errors) };
    return r;
}

/* Fails with the error of the last server, unless one has answered. */
static int require_one_server(json_t *servers, struct err *e)
{
    const char *name, *failed = "", *why = "";
    json_t *server;
    json_object_foreach(servers, name, server)
    {
        failed = name;
        why = json_get_text(json_object_get(server, "error"), "message");
        if (!why)
            return 0;
    }
    return err_set(e, -EHOSTDOWN, "%s: %s", failed, why);
}

/* A long answer takes a while to parse, so a key press postpones it. */
static size_t read_block(void *buffer, size_t size, void *feed)
{
    struct cluster_feed *f = feed;
    f->interrupted = f->reads_keys && poll(&(struct pollfd){ STDIN_FILENO, POLLIN }, 1, 0) > 0;
    return f->interrupted ? 0 : (size_t)read(f->query.out, buffer, size);
}

/* With --host, a failure of some servers is part of the answer. */
static int read_answer(struct cluster_feed *f, json_t **ret, struct err *e)
{
    char message[ERR_TEXT_MAX] = "";
    (void)lseek(f->query.out, 0, SEEK_SET); /* a failure shows as no answer */
    auto_json json_t *json = json_load_callback(read_block, f, 0, NULL);
    if (f->interrupted)
        return 0;
    if (json_is_object(json) && (f->query.status == 0 || f->hosts)) {
        if (f->hosts && require_one_server(json, e) < 0)
            return e->code;
        *ret = take_ptr(json);
        return 0;
    }
    if (pread(f->query.errors, message, sizeof message - 1, 0) <= 0)
        return err_set(e, -EIO, "the query returned nothing");
    message[strcspn(message, "\n")] = '\0';
    return err_set(e, -EIO, "%s",
                   message + (text_starts(message, "divvy: ") ? strlen("divvy: ") : 0));
}

/* Returns 1 when both answers are stored. */
static int advance(struct cluster_feed *f, struct server_state *s, struct err *e)
{
    auto_json json_t *answer = NULL;
    if (!f->query.pid)
        return s->now.boot_us < f->start_at_boot_us ? 0 : start_query(f, e);
    if (!f->interrupted && waitpid(f->query.pid, &f->query.status, WNOHANG) == 0)
        return 0;
    int r = read_answer(f, &answer, e);
    if (f->interrupted)
        return 0;
    close_query(&f->query);
    if (r < 0)
        return r;
    if (f->nodes)
        return cluster_state_store(s, f->nodes, answer, e) < 0 ? e->code : 1;
    f->nodes = take_ptr(answer);
    return start_query(f, e);
}

static int64_t cpu_time_us(void)
{
    struct tms t;
    (void)times(&t); /* it cannot fail */
    return (t.tms_utime + t.tms_stime + t.tms_cutime + t.tms_cstime) * CLOCK_SECOND /
           sysconf(_SC_CLK_TCK);
}

bool cluster_feed_step(struct cluster_feed *f, struct server_state *s)
{
    f->cpu_before_us = f->query.pid ? f->cpu_before_us : cpu_time_us();
    int r = advance(f, s, &s->daemon_error);
    if (r == 0)
        return false;
    json_decref(take_ptr(f->nodes));
    int64_t pause_us = PAUSE_PER_CPU_TIME * (cpu_time_us() - f->cpu_before_us);
    f->start_at_boot_us = s->now.boot_us + MAX_OF(pause_us, CLUSTER_FEED_EVERY_US);
    if (r > 0 || !s->down_since_wall_us)
        s->down_since_wall_us = r > 0 ? 0 : s->now.wall_us;
    return true;
}

int64_t cluster_feed_deadline(const struct cluster_feed *f, int64_t now_boot_us)
{
    return f->query.pid ? now_boot_us + EXIT_POLL_US : f->start_at_boot_us;
}
