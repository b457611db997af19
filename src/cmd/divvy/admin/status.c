/* `divvy status`: a summary of the daemon, the driver, the GPUs and the queue. */
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "cmd/divvy/layout/layout.h"
#include "cmd/divvy/admin/maintenance.h"
#include "client/render/table.h"
#include "client/command/cluster.h"
#include "client/command/option_rows.h"

#define POLL_NS 100000000

static const char doc[] = "Show a summary of the daemon, the driver, the GPUs and the "
                          "queue.\vAfter starting divvyd: divvy status --wait 10s";

static void row(struct table *t, const char *what, const char *words)
{
    table_cell(t, what);
    table_cell(t, words);
}

static void row_daemon(struct table *t, const struct daemon_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    text_addf(&words, "%s, pid %d, up ", v->version, (int)v->pid);
    screen_add_elapsed(&words, v->started_wall_us, clock_now().wall_us);
    row(t, "divvyd", words.buf);
    text_clear(&words);
    text_addf(&words, "%s%s", v->root, v->private_root ? ", private: for its own user only" : "");
    row(t, "root", words.buf);
}

static void row_driver(struct table *t, const struct daemon_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    text_add(&words, v->driver_version ? v->driver_version : "n/a");
    if (v->driver_problem)
        text_addf(&words, ": %s", v->driver_problem);
    row(t, "driver", words.buf);
    if (v->driver_problem)
        table_set_colour(t, COLOUR_BAD);
}

static void row_directory(struct table *t, const struct daemon_view *v)
{
    if (!v->directory_problem)
        return;
    row(t, "users", v->directory_problem);
    table_set_colour(t, COLOUR_BAD);
}

static void row_isolation(struct table *t, const struct daemon_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    text_add(&words, v->isolation ? v->isolation : "n/a");
    if (v->isolation_why && v->private_root) /* expected; --json has the cause */
        text_add(&words, " (private instance: jobs can open every GPU that you can)");
    else if (v->isolation_why)
        text_addf(&words, ": %s", v->isolation_why);
    else if (v->isolation && !text_same(v->isolation, "none"))
        text_add(&words, " (a job can open only its own GPUs)");
    row(t, "isolation", words.buf);
}

/* If the host-wide device filter is not enforced, a warning has the reason. */
static void row_filter(struct table *t, const struct daemon_view *v)
{
    if (!v->filter)
        return;
    bool enforced = text_same(json_string_value(json_object_get(v->filter, "state")), "enforced");
    const char *slurm_open_why = json_string_value(json_object_get(v->filter, "slurm_open_why"));
    AUTO(text) struct text words = TEXT_INIT;
    text_add(&words, "the GPUs in pool queue are reserved for jobs");
    if (json_array_size(json_object_get(v->filter, "slurm_gpus")))
        text_add(&words, ", and pool slurm is closed to logins");
    else if (slurm_open_why)
        text_add(&words, ", but pool slurm is open to logins");
    text_add(&words, " (see divvy filter)");
    row(t, "filter", enforced ? words.buf : "not enforced");
    if (!enforced)
        table_set_colour(t, COLOUR_BAD);
}

/* A GPU in another pool than off already belongs to Slurm, Kubernetes or virtual machines. */
static void add_pool_hint(struct text *t, struct client *c)
{
    struct inventory inv = {};
    if (client_inventory(c, &inv, NULL) < 0)
        return; /* the row is useful without it */
    for (size_t i = 0; i < inv.gpu_count; i++) {
        if (inv.gpus[i].pool != POOL_OFF)
            continue;
        const struct gpu *g = &inv.gpus[i].gpu; /* the vGPU host driver has no CUDA */
        text_addf(t, " (to let %s use one: divvy pool gpu%u %s)",
                  g->vgpu ? "virtual machines" : "jobs", g->ordinal, g->vgpu ? "vgpu" : "queue");
        break;
    }
    inventory_done(&inv);
}

static void row_gpus(struct table *t, struct client *c, const struct daemon_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    text_addf(&words, "%u, %u of them in pool queue", v->gpus, v->gpus_queue);
    if (v->gpus && !v->gpus_queue)
        add_pool_hint(&words, c);
    if (v->gpus_unhealthy)
        text_addf(&words, ", %u with a problem (see divvy gpus)", v->gpus_unhealthy);
    if (v->gpus_ignored)
        text_addf(&words, "; divvy.yaml ignores %u", v->gpus_ignored);
    row(t, "GPUs", words.buf);
    if (v->gpus_unhealthy)
        table_set_colour(t, COLOUR_BAD);
}

static void row_jobs(struct table *t, const struct daemon_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    uint32_t under_way = v->jobs[JOB_PREPARING] + v->jobs[JOB_STARTING] + v->jobs[JOB_ENDING];
    uint32_t ended = 0;
    for (int s = JOB_COMPLETED; s < JOB_STATES; s++)
        ended += v->jobs[s];
    uint32_t paused = (uint32_t)json_get_integer(v->json, "jobs_suspended");
    uint32_t between_runs = (uint32_t)json_get_integer(v->json, "jobs_between_runs");
    text_addf(&words, "%u running, %u waiting", v->jobs[JOB_RUNNING] - paused,
              v->jobs[JOB_PENDING] - between_runs);
    if (paused)
        text_addf(&words, ", %u paused", paused);
    if (between_runs)
        text_addf(&words, ", %u between two runs", between_runs);
    if (under_way)
        text_addf(&words, ", %u starting or ending", under_way);
    text_addf(&words, ", %u ended since divvyd started", ended);
    row(t, "jobs", words.buf);
}

/* Host memory and CPUs allocated to jobs, whether or not they use them. */
static void row_machine(struct table *t, const struct daemon_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    if (v->mem_bytes) {
        text_add_size(&words, v->mem_used_bytes);
        text_add(&words, " of ");
        text_add_size(&words, v->mem_bytes);
        text_add(&words, " of memory");
    }
    if (v->cpu_milli)
        text_addf(&words, "%s%g of %g CPUs", words.len ? ", " : "",
                  (double)v->cpu_used_milli / 1000, (double)v->cpu_milli / 1000);
    if (!words.len)
        return;
    text_add(&words, " given to jobs");
    row(t, "machine", words.buf);
}

static void row_estimates(struct table *t, const struct daemon_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    const struct estimate_accuracy *p = &v->estimate_accuracy;
    uint64_t count = estimate_accuracy_count(p);
    int64_t bound = estimate_accuracy_bound_us(p, 90);
    if (!count)
        return;
    text_addf(&words, "%" PRIu64 " start time%s predicted: wrong by ", count,
              count == 1 ? "" : "s");
    text_add_duration(&words, (int64_t)estimate_accuracy_mean_us(p));
    text_add(&words, " on average, 9 in 10 by ");
    text_add(&words, bound == INT64_MAX ? "more than a day" : "at most ");
    if (bound != INT64_MAX)
        text_add_limit(&words, bound);
    text_addf(&words, "; %" PRIu64 " job%s started late", p->late, p->late == 1 ? "" : "s");
    row(t, "starts", words.buf);
}

/* Adds a row for each newline-terminated line; only the first has the label. */
static void row_lines(struct table *t, const char *what, struct text *lines)
{
    char *rest = lines->len ? lines->buf : NULL;
    for (char *line; (line = strsep(&rest, "\n")) && line[0]; what = "") {
        row(t, what, line + strspn(line, " "));
        table_set_colour(t, COLOUR_BAD);
    }
}

/* Adds pending reboots, layout restores and changes by other programs, if there are any. */
static void row_layouts(struct table *t, struct client *c)
{
    AUTO(text) struct text words = TEXT_INIT;
    AUTO_PTR(layout_view_free) struct layout_view *v = NULL;
    if (layout_view_fetch(c, NULL, &v, NULL) < 0)
        return; /* the other rows are still useful */
    layout_add_reboots(&words, v);
    for (size_t i = 0; i < v->kept_count; i++)
        layout_add_restore(&words, &v->kept[i]);
    layout_add_external_changes(&words, v);
    row_lines(t, "layouts", &words);
}

/* Adds warnings about settings that are probably unintended. */
static void row_warnings(struct table *t, const struct daemon_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    config_warnings_add_lines(&words, json_object_get(v->json, "warnings"));
    row_lines(t, "warnings", &words);
}

static void row_maintenance(struct table *t, struct client *c)
{
    AUTO(text) struct text words = TEXT_INIT;
    maintenance_add_state(&words, c);
    row_lines(t, "maintenance", &words);
}

/* While jobs run, a restarted divvyd responds before a slow driver has listed the GPUs. */
static int read_status(struct client *c, int64_t until_boot_us, struct daemon_view *ret,
                       struct err *e)
{
    const struct timespec pause = { .tv_nsec = POLL_NS };
    for (;;) {
        int r = client_daemon_status(c, ret, e);
        if (r < 0 || ret->gpus || ret->driver_version || ret->driver_problem ||
            clock_now().boot_us >= until_boot_us)
            return r;
        daemon_view_done(ret);
        (void)nanosleep(&pause, NULL); /* an early wakeup is harmless */
    }
}

int subcommand_status(struct session *s, int argc, char **argv)
{
    struct daemon_view v = {};
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text out = TEXT_INIT;
    struct err e = ERR_INIT;
    int64_t wait_us = 0;
    const struct option_row rows[] = {
        { "wait", 'w', "TIME",
          "wait at most this long for divvyd to respond and list the GPUs (10s, 1m)",
          OPTION_DURATION(&wait_us) },
        { 0 },
    };
    struct option_syntax syntax = { rows, .doc = doc };
    option_rows_parse(s, &syntax, argc, argv);
    AUTO_PTR(client_close) struct client *c = NULL;
    int64_t until_boot_us = clock_now().boot_us + wait_us;
    int r = s->cluster && !wait_us ? cluster_connect(s, &c, &e)
                                   : client_open_until(s->root, until_boot_us, &c, &e);
    if (r < 0)
        return subcommand_fail(s, &e);
    if (read_status(c, until_boot_us, &v, &e) < 0)
        return subcommand_fail(s, &e);
    if (s->json) {
        int status = subcommand_print_json(v.json);
        daemon_view_done(&v);
        return status;
    }
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    row_daemon(&t, &v);
    row_driver(&t, &v);
    row_directory(&t, &v);
    row_isolation(&t, &v);
    row_filter(&t, &v);
    row_gpus(&t, c, &v);
    row_jobs(&t, &v);
    row_machine(&t, &v);
    row_estimates(&t, &v);
    row_layouts(&t, c);
    row_maintenance(&t, c);
    row_warnings(&t, &v);
    table_draw(&t, &s->screen, &out);
    daemon_view_done(&v);
    return subcommand_print(&out);
}
