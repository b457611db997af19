/* scontrol: argument parsing and the commands other than update. */
#include "base/strv.h"
#include "cmd/slurm/scontrol.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "client/submit/change_options.h"
#include "cmd/slurm/command.h"
#include "cmd/slurm/job_query.h"
#include "cmd/slurm/node_query.h"
#include "slurm/conf/line_edits.h"
#include "slurm/conf/parser.h"
#include "slurm/format/job_values.h"

enum { HELP = 0x100 };

static const struct option options[] = {
    { "oneliner", no_argument, NULL, 'o' },
    { "all", no_argument, NULL, 'a' },
    { "details", no_argument, NULL, 'd' },
    { "quiet", no_argument, NULL, 'Q' },
    { "verbose", no_argument, NULL, 'v' },
    { "clusters", required_argument, NULL, 'M' },
    { "version", no_argument, NULL, 'V' },
    { "help", no_argument, NULL, HELP },
    { 0 },
};

static const char help[] =
    "Usage: scontrol [-o] COMMAND\n"
    "  show job [ID]   show node   show partition   show config\n"
    "  show hostnames [LIST]   show hostlist NAMES   ping\n"
    "  hold ID...   release ID...   requeue ID...   requeuehold ID...   top ID...\n"
    "  suspend ID...   resume ID...\n"
    "  write batch_script ID [FILE|-]\n"
    "  update JobId=ID TimeLimit=… Nice=… Dependency=… Gres=… Account=… QOS=… StartTime=…\n"
    "         ArrayTaskThrottle=…\n"
    "Shows and changes Divvy's jobs like Slurm's scontrol. See also divvy show and divvy why.\n";

struct call {
    bool one_line, quiet, details;
};

static bool abbreviates(const char *word, const char *whole, size_t least)
{
    size_t len = strlen(word);
    return len >= least && strncasecmp(word, whole, len) == 0 && len <= strlen(whole);
}

/* ---- show ---- */

static bool print_name(const char *name, void *arg)
{
    text_addf(arg, "%s\n", name);
    return false;
}

static int show_hostnames(const char *list)
{
    AUTO(text) struct text t = TEXT_INIT;
    const char *own = getenv("SLURM_JOB_NODELIST");
    if (!list && !own)
        return command_fail("host list is empty");
    /* print_name never stops it */
    (void)slurm_hostlist_for_each(list ? list : own, print_name, &t);
    return command_print(&t);
}

static int show_hostlist(const char *names)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!names)
        return command_fail("invalid option for show hostlist: it needs names, as in node1,node2");
    char **hosts = slurm_hostlist_expand(names);
    auto_free char *list = slurm_hostlist_compress(hosts);
    strv_free(hosts);
    text_addf(&t, "%s\n", list);
    return command_print(&t);
}

/* As in Slurm, finished jobs stay visible for a few minutes. */
static bool is_known(const struct job_view *v, const void *arg)
{
    const int64_t *now_wall_us = arg;
    return !job_state_ended(v->state) ||
           v->end_wall_us >= *now_wall_us - SLURM_MIN_JOB_AGE_S * CLOCK_SECOND;
}

static int show_jobs(const struct call *c, const char *words)
{
    AUTO(jobs) struct job_query jobs = { .details = true };
    AUTO(text) struct text t = TEXT_INIT;
    struct err e = ERR_INIT;
    struct job_filter all = { .fold = true };
    int64_t now_wall_us = clock_now().wall_us;
    AUTO_PTR(client_close) struct client *client = command_connect();
    if (!client)
        return EXIT_FAILURE;
    int r = words ? jobs_add_by_id(client, words, true, &jobs, &e)
                  : jobs_add_by_filter(client, &all, &jobs, &e);
    if (r < 0 && r != -ENOENT)
        return command_fail("%s", e.text);
    jobs_keep(&jobs, is_known, &now_wall_us);
    if (words && !jobs.count) {
        (void)fputs("slurm_load_jobs error: Invalid job id specified\n", stderr);
        return EXIT_FAILURE;
    }
    for (size_t i = 0; i < jobs.count; i++) {
        struct slurm_job row = jobs_row(&jobs.list[i], now_wall_us);
        scontrol_add_job(&t, &row, c->one_line, c->details);
    }
    if (!jobs.count)
        text_add(&t, "No jobs in the system\n");
    return command_print(&t);
}

static int show_machine(const struct call *c, const char *what, const char *name)
{
    AUTO(slurm_node) struct slurm_node node = SLURM_NODE_INIT;
    AUTO(text) struct text t = TEXT_INIT;
    AUTO_PTR(client_close) struct client *client = command_connect();
    if (!client || node_query(client, &node))
        return EXIT_FAILURE;
    if (abbreviates(what, "config", 1)) {
        scontrol_add_config(&t, &node);
    } else if (abbreviates(what, "partitions", 1)) {
        if (name && strcmp(name, SLURM_PARTITION) != 0)
            return command_fail("Partition %.64s not found; the only one is " SLURM_PARTITION,
                                name);
        scontrol_add_partition(&t, &node, c->one_line);
    } else {
        if (name && !slurm_hostlist_has(name, node.host))
            return command_fail("Node %.64s not found; this one is %s", name, node.host);
        scontrol_add_node(&t, &node, c->one_line);
    }
    return command_print(&t);
}

/* "job 41" and "job=41" are the same. */
static int show(const struct call *c, char **words)
{
    if (!words[0])
        return command_fail("too few arguments for keyword:show");
    auto_free char *what = text_dup(words[0]);
    char *inside = strchr(what, '=');
    const char *name = inside ? inside + 1 : words[1];
    if (inside)
        *inside = '\0';
    if (abbreviates(what, "hostnames", 5) && !abbreviates(what, "hostlist", 5))
        return show_hostnames(name);
    if (abbreviates(what, "hostlistsorted", 5))
        return show_hostlist(name);
    if (abbreviates(what, "jobs", 1) || abbreviates(what, "jobid", 4))
        return show_jobs(c, name);
    if (abbreviates(what, "reservations", 3) || abbreviates(what, "licenses", 2)) {
        (void)puts(what[0] == 'r' ? "No reservations in the system"
                                  : "No licenses configured in Slurm.");
        return EXIT_SUCCESS;
    }
    if (abbreviates(what, "config", 1) || abbreviates(what, "partitions", 1) ||
        abbreviates(what, "nodes", 1))
        return show_machine(c, what, name);
    return command_fail(
        "invalid entity:%.64s for keyword:show; jobs, nodes, partitions, config and "
        "hostnames can be shown here",
        what);
}

/* ---- job actions ---- */

static int act(const struct call *c, enum job_action what, char **words)
{
    int status = EXIT_SUCCESS;
    if (!words[0])
        return command_fail("too few arguments: a job ID is required");
    AUTO_PTR(client_close) struct client *client = command_connect();
    for (; client && *words; words++) {
        for (char *p = *words, *end; *p; p = end) {
            struct err e = ERR_INIT;
            auto_free char *indices = NULL;
            auto_free char *note = NULL;
            uint64_t id = 0;
            p += strncasecmp(p, "JobId=", strlen("JobId=")) == 0 ? strlen("JobId=") : 0;
            end = jobs_id_end(p);
            int r = jobs_parse_id(p, (size_t)(end - p), &id, &indices, &e);
            if (r == 0)
                r = client_job_action(client, id, what, indices, &note, &e);
            bool done = r == 0 || (r == -EALREADY && what == JOB_ACTION_RELEASE);
            if (!done && !c->quiet)
                (void)command_fail("%s%s%.*s", r == -ENOENT ? "Invalid job id specified" : e.text,
                                   r == -ENOENT ? " for job " : "",
                                   r == -ENOENT ? (int)(end - p) : 0, p);
            status |= !done;
            end += *end == ',';
        }
    }
    return client ? status : EXIT_FAILURE;
}

static int parse_ids(char **words, struct job_ids *ret, struct err *e)
{
    for (; *words; words++)
        for (char *p = *words, *end; *p; p = end + (*end == ',')) {
            end = jobs_id_end(p);
            job_ids_add(ret, 0);
            struct job_id_arg *id = &ret->items[ret->count - 1];
            int r = jobs_parse_id(p, (size_t)(end - p), &id->id, &id->indices, e);
            if (r < 0)
                return r;
        }
    return ret->count ? 0 : err_set(e, -EINVAL, "too few arguments: a job ID is required");
}

/* The list is in the order in which the jobs are to start. */
static int top(const struct call *c, char **words)
{
    AUTO(job_ids) struct job_ids jobs = {};
    struct err e = ERR_INIT;
    if (parse_ids(words, &jobs, &e) < 0)
        return command_fail("%s", e.text);
    AUTO_PTR(client_close) struct client *client = command_connect();
    if (!client)
        return EXIT_FAILURE;
    bool failed = job_ids_resolve(&(struct session){}, client, false, &jobs);
    for (size_t i = jobs.count; i-- > 0;) {
        int r = change_put_first(client, &jobs.items[i], &e);
        if (r == -ENOENT && !c->quiet)
            (void)command_fail("Invalid job id specified for job %" PRIu64, jobs.items[i].id);
        else if (r < 0 && !c->quiet)
            (void)command_fail("%s", e.text);
        failed |= r < 0;
    }
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* Writes the script to `path`, or to standard output for "-". */
static int save(const char *script, const char *path, const char *id, bool quiet)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0) {
        text_add(&t, script);
        return command_print(&t);
    }
    FILE *f = fopen(path, "we");
    bool written = f && fputs(script, f) >= 0;
    if (f && fclose(f) != 0)
        written = false;
    if (!written)
        return command_fail("failed to open file `%.200s`: %s", path, strerror(errno));
    text_addf(&t, "batch script for job %s written to %s\n", id, path);
    return quiet ? EXIT_SUCCESS : command_print(&t);
}

/* "batch_script 41 train.sh" */
static int write_script(const struct call *c, char **words)
{
    struct job_view v = {};
    struct err e = ERR_INIT;
    auto_free char *indices = NULL;
    uint64_t id = 0;
    if (!words[0] || !abbreviates(words[0], "batch_script", 5) || !words[1])
        return command_fail("only a job's script can be written: write batch_script ID [FILE|-]");
    if (jobs_parse_id(words[1], strlen(words[1]), &id, &indices, &e) < 0)
        return command_fail("%s", e.text);
    AUTO_PTR(client_close) struct client *client = command_connect();
    if (!client)
        return EXIT_FAILURE;
    auto_free char *usual = text_fmt("slurm-%s.sh", words[1]);
    int r = client_job(client, id, &v, &e);
    int status = EXIT_FAILURE;
    if (r < 0)
        (void)command_fail("job script retrieval failed: %s",
                           r == -ENOENT ? "Invalid job id specified" : e.text);
    else if (!v.argv)
        (void)command_fail("job script retrieval failed: job %s belongs to %s", words[1], v.user);
    else if (!v.script)
        (void)command_fail(
            "job script retrieval failed: job %s runs a command, not a script; see divvy show %s",
            words[1], words[1]);
    else
        status = save(v.script, words[2] ? words[2] : usual, words[1], c->quiet);
    job_view_done(&v);
    return status;
}

/* hold or release with "jobname=train": acts on the caller's pending jobs of that name. */
static int act_on_named(const struct call *c, enum job_action what, const char *name)
{
    AUTO(jobs) struct job_query jobs = {};
    struct err e = ERR_INIT;
    struct job_filter mine = { .has_uid = true, .uid = getuid(), .fold = true };
    size_t found = 0;
    AUTO_PTR(client_close) struct client *client = command_connect();
    int status = EXIT_SUCCESS;
    if (!client)
        return EXIT_FAILURE;
    if (jobs_add_by_filter(client, &mine, &jobs, &e) < 0)
        return command_fail("%s", e.text);
    for (size_t i = 0; i < jobs.count; i++) {
        AUTO(text) struct text id = TEXT_INIT;
        bool applies = job_awaits_first_run(&jobs.list[i].facts) || jobs.list[i].hold;
        if (!applies || !text_same(jobs.list[i].name, name))
            continue;
        job_view_add_id(&id, &jobs.list[i]);
        status |= act(c, what, (char *[]){ id.buf, NULL });
        found++;
    }
    return found ? status : command_fail("you have no pending job named %.64s", name);
}

static int hold_or_release(const struct call *c, enum job_action what, char **words)
{
    const char *value = words[0] ? strchr(words[0], '=') : NULL;
    bool named = value && (strncasecmp(words[0], "jobname=", strlen("jobname=")) == 0 ||
                           strncasecmp(words[0], "name=", strlen("name=")) == 0);
    return named ? act_on_named(c, what, value + 1) : act(c, what, words);
}

static int ping(void)
{
    AUTO(text) struct text t = TEXT_INIT;
    AUTO_PTR(client_close) struct client *client = command_connect();
    text_addf(&t, "Slurmctld(primary) at %s is %s\n", command_host(), client ? "UP" : "DOWN");
    return command_print(&t) || !client;
}

static int run(const struct call *c, char **words)
{
    const char *subcommand = words[0];
    if (abbreviates(subcommand, "show", 2))
        return show(c, words + 1);
    if (abbreviates(subcommand, "hold", 4) || abbreviates(subcommand, "uhold", 5))
        return hold_or_release(c, JOB_ACTION_HOLD, words + 1);
    if (abbreviates(subcommand, "release", 3))
        return hold_or_release(c, JOB_ACTION_RELEASE, words + 1);
    if (abbreviates(subcommand, "requeuehold", 8))
        return act(c, JOB_ACTION_REQUEUE_HOLD, words + 1);
    if (abbreviates(subcommand, "requeue", 3))
        return act(c, JOB_ACTION_REQUEUE, words + 1);
    if (abbreviates(subcommand, "ping", 3))
        return ping();
    if (abbreviates(subcommand, "version", 4))
        return command_version();
    if (abbreviates(subcommand, "update", 3))
        return scontrol_update(words + 1);
    if (abbreviates(subcommand, "write", 5))
        return write_script(c, words + 1);
    if (abbreviates(subcommand, "top", 3))
        return top(c, words + 1);
    if (abbreviates(subcommand, "suspend", 2))
        return act(c, JOB_ACTION_PAUSE, words + 1);
    if (abbreviates(subcommand, "resume", 3))
        return act(c, JOB_ACTION_RESUME, words + 1);
    return command_fail("invalid keyword: %.64s; scontrol --help lists the commands", subcommand);
}

int command_scontrol(int argc, char **argv)
{
    struct call call = {};
    int index = -1;
    for (int key; (key = getopt_long(argc, argv, "oadQvM:V", options, &index)) != -1; index = -1) {
        if (key == 'V')
            return command_version();
        if (key == HELP)
            return fputs(help, stdout) < 0;
        if (key == '?')
            return command_usage();
        call.one_line |= key == 'o';
        call.details |= key == 'd';
        call.quiet |= key == 'Q';
    }
    if (optind == argc) {
        (void)fputs(help, stderr);
        return EXIT_FAILURE;
    }
    return run(&call, argv + optind);
}
