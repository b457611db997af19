#include "cmd/slurm/srun/options.h"

#include <errno.h>
#include <getopt.h>
#include <string.h>

#include "base/cleanup.h"
#include "core/gpu/gpu_request.h"

enum {
    LEFT_OUT = 0x100,
    REFUSED,
    NODES,
    TASKS,
    GPUS, /* "2", "a100:2" */
    GRES, /* "gpu:2,tmpdisk:10" */
    GPUS_PER_TASK,
    TRES_PER_TASK,
    TASKS_PER_GPU,
    GPU_BIND,
    EXPORT,
    OPEN_MODE,
    OVERLAP,
    LABEL,
    SILENT,
    QUIET, /* it is so anyway */
};

#define NOTHING no_argument, NULL
#define VALUE required_argument, NULL
#define MAYBE optional_argument, NULL

static const struct option table[] = {
    { "ntasks", VALUE, TASKS },
    { "ntasks-per-node", VALUE, TASKS },
    { "tasks-per-node", VALUE, TASKS },
    { "nodes", VALUE, NODES },
    { "output", VALUE, 'o' },
    { "error", VALUE, 'e' },
    { "input", VALUE, 'i' },
    { "chdir", VALUE, 'D' },
    { "overlap", NOTHING, OVERLAP },
    { "kill-on-bad-exit", MAYBE, 'K' },
    { "version", NOTHING, 'V' },
    { "unbuffered", NOTHING, QUIET },
    { "exclusive", MAYBE, QUIET },
    { "exact", NOTHING, QUIET },
    { "quiet", NOTHING, SILENT },
    { "verbose", NOTHING, QUIET },
    { "job-name", VALUE, QUIET },
    { "multi-prog", NOTHING, REFUSED },
    { "pty", MAYBE, REFUSED },
    { "gres", VALUE, GRES },
    { "tres-per-node", VALUE, GRES },
    { "gpus", VALUE, GPUS },
    { "gpus-per-node", VALUE, GPUS },
    { "gpus-per-task", VALUE, GPUS_PER_TASK },
    { "tres-per-task", VALUE, TRES_PER_TASK },
    { "ntasks-per-gpu", VALUE, TASKS_PER_GPU },
    { "gpu-bind", VALUE, GPU_BIND },
    { "export", VALUE, EXPORT },
    { "open-mode", VALUE, OPEN_MODE },
    { "label", NOTHING, LABEL },
    { "accel-bind", VALUE, LEFT_OUT },
    { "account", VALUE, LEFT_OUT },
    { "acctg-freq", VALUE, LEFT_OUT },
    { "bb", VALUE, LEFT_OUT },
    { "bbf", VALUE, LEFT_OUT },
    { "bcast", MAYBE, LEFT_OUT },
    { "begin", VALUE, LEFT_OUT },
    { "cluster-constraint", VALUE, LEFT_OUT },
    { "clusters", VALUE, LEFT_OUT },
    { "comment", VALUE, LEFT_OUT },
    { "compress", MAYBE, LEFT_OUT },
    { "constraint", VALUE, LEFT_OUT },
    { "contiguous", NOTHING, LEFT_OUT },
    { "core-spec", VALUE, LEFT_OUT },
    { "cores-per-socket", VALUE, LEFT_OUT },
    { "cpu-bind", VALUE, LEFT_OUT },
    { "cpu-freq", VALUE, LEFT_OUT },
    { "cpus-per-gpu", VALUE, LEFT_OUT },
    { "cpus-per-task", VALUE, LEFT_OUT },
    { "deadline", VALUE, LEFT_OUT },
    { "delay-boot", VALUE, LEFT_OUT },
    { "dependency", VALUE, LEFT_OUT },
    { "disable-status", NOTHING, LEFT_OUT },
    { "distribution", VALUE, LEFT_OUT },
    { "epilog", VALUE, LEFT_OUT },
    { "exclude", VALUE, LEFT_OUT },
    { "extra-node-info", VALUE, LEFT_OUT },
    { "gpu-freq", VALUE, LEFT_OUT },
    { "gpus-per-socket", VALUE, LEFT_OUT },
    { "gres-flags", VALUE, LEFT_OUT },
    { "hint", VALUE, LEFT_OUT },
    { "hold", NOTHING, LEFT_OUT },
    { "immediate", MAYBE, LEFT_OUT },
    { "interactive", NOTHING, LEFT_OUT },
    { "jobid", VALUE, LEFT_OUT },
    { "licenses", VALUE, LEFT_OUT },
    { "mail-type", VALUE, LEFT_OUT },
    { "mail-user", VALUE, LEFT_OUT },
    { "mcs-label", VALUE, LEFT_OUT },
    { "mem", VALUE, LEFT_OUT },
    { "mem-bind", VALUE, LEFT_OUT },
    { "mem-per-cpu", VALUE, LEFT_OUT },
    { "mem-per-gpu", VALUE, LEFT_OUT },
    { "mincpus", VALUE, LEFT_OUT },
    { "mpi", VALUE, LEFT_OUT },
    { "msg-timeout", VALUE, LEFT_OUT },
    { "network", VALUE, LEFT_OUT },
    { "nice", MAYBE, LEFT_OUT },
    { "no-kill", MAYBE, LEFT_OUT },
    { "nodefile", VALUE, LEFT_OUT },
    { "nodelist", VALUE, LEFT_OUT },
    { "ntasks-per-core", VALUE, LEFT_OUT },
    { "ntasks-per-socket", VALUE, LEFT_OUT },
    { "overcommit", NOTHING, LEFT_OUT },
    { "oversubscribe", NOTHING, LEFT_OUT },
    { "partition", VALUE, LEFT_OUT },
    { "power", VALUE, LEFT_OUT },
    { "preserve-env", NOTHING, LEFT_OUT },
    { "priority", VALUE, LEFT_OUT },
    { "profile", VALUE, LEFT_OUT },
    { "prolog", VALUE, LEFT_OUT },
    { "propagate", MAYBE, LEFT_OUT },
    { "qos", VALUE, LEFT_OUT },
    { "quit-on-interrupt", NOTHING, LEFT_OUT },
    { "reboot", NOTHING, LEFT_OUT },
    { "relative", VALUE, LEFT_OUT },
    { "reservation", VALUE, LEFT_OUT },
    { "resv-ports", MAYBE, LEFT_OUT },
    { "send-libs", MAYBE, LEFT_OUT },
    { "signal", VALUE, LEFT_OUT },
    { "slurmd-debug", VALUE, LEFT_OUT },
    { "sockets-per-node", VALUE, LEFT_OUT },
    { "spread-job", NOTHING, LEFT_OUT },
    { "switches", VALUE, LEFT_OUT },
    { "task-epilog", VALUE, LEFT_OUT },
    { "task-prolog", VALUE, LEFT_OUT },
    { "thread-spec", VALUE, LEFT_OUT },
    { "threads", VALUE, LEFT_OUT },
    { "threads-per-core", VALUE, LEFT_OUT },
    { "time", VALUE, LEFT_OUT },
    { "time-min", VALUE, LEFT_OUT },
    { "tmp", VALUE, LEFT_OUT },
    { "tres-bind", VALUE, LEFT_OUT },
    { "use-min-nodes", NOTHING, LEFT_OUT },
    { "wait", VALUE, LEFT_OUT },
    { "wckey", VALUE, LEFT_OUT },
    { "whole", NOTHING, LEFT_OUT },
    { "async", NOTHING, LEFT_OUT },
    { "bcast-exclude", VALUE, LEFT_OUT },
    { "consolidate-segments", NOTHING, LEFT_OUT },
    { "cluster", VALUE, LEFT_OUT },
    { "container", VALUE, LEFT_OUT },
    { "container-id", VALUE, LEFT_OUT },
    { "context", VALUE, LEFT_OUT },
    { "cpu_bind", VALUE, LEFT_OUT }, /* as it was written for long */
    { "external-launcher", MAYBE, LEFT_OUT },
    { "extra", VALUE, LEFT_OUT },
    { "gid", VALUE, LEFT_OUT },
    { "het-group", VALUE, LEFT_OUT },
    { "ignore-signals", VALUE, LEFT_OUT },
    { "mem-update", VALUE, LEFT_OUT },
    { "ntasks-per-tres", VALUE, LEFT_OUT },
    { "oom-kill-step", MAYBE, LEFT_OUT },
    { "pack-group", VALUE, LEFT_OUT },
    { "prefer", VALUE, LEFT_OUT },
    { "resources", VALUE, LEFT_OUT },
    { "runtime", VALUE, LEFT_OUT },
    { "segment", VALUE, LEFT_OUT },
    { "spread-segments", NOTHING, LEFT_OUT },
    { "stepmgr", NOTHING, LEFT_OUT },
    { "treewidth", VALUE, LEFT_OUT },
    { "uid", VALUE, LEFT_OUT },
    { "wait-for-children", NOTHING, LEFT_OUT },
    { "x11", MAYBE, LEFT_OUT },
    { 0 },
};

/* A letter, and what it is short for. */
static const struct {
    char letter;
    const char *name;
} letters[] = {
    { 'n', "ntasks" },        { 'N', "nodes" },
    { 'u', "unbuffered" },    { 'Q', "quiet" },
    { 'v', "verbose" },       { 'J', "job-name" },
    { 'G', "gpus" },          { 'l', "label" },
    { 'c', "cpus-per-task" }, { 'm', "distribution" },
    { 't', "time" },          { 'A', "account" },
    { 'p', "partition" },     { 'q', "qos" },
    { 'C', "constraint" },    { 'w', "nodelist" },
    { 'x', "exclude" },       { 'r', "relative" },
    { 'W', "wait" },          { 'B', "extra-node-info" },
    { 'b', "begin" },         { 'd', "dependency" },
    { 'E', "preserve-env" },  { 'F', "nodefile" },
    { 'H', "hold" },          { 'I', "immediate" },
    { 'k', "no-kill" },       { 'L', "licenses" },
    { 'M', "clusters" },      { 'O', "overcommit" },
    { 's', "oversubscribe" }, { 'S', "core-spec" },
    { 'T', "threads" },       { 'X', "disable-status" },
};

static const char short_words[] =
    "+:n:N:o:e:i:D:K::VuQvJ:G:lc:m:t:A:p:q:C:w:x:r:W:B:b:d:EF:HI::k::L:M:OsS:T:X";

static const struct option *by_name(const char *name)
{
    for (const struct option *o = table; o->name; o++)
        if (strcmp(o->name, name) == 0)
            return o;
    return NULL;
}

static const struct option *by_key(int key, int index)
{
    if (index >= 0)
        return &table[index];
    for (size_t i = 0; i < sizeof letters / sizeof *letters; i++)
        if (letters[i].letter == key)
            return by_name(letters[i].name);
    for (const struct option *o = table; o->name; o++)
        if (o->val == key)
            return o;
    return NULL;
}

static void leave_out(struct words *w, const char *name)
{
    text_addf(&w->left_out, "%s--%s", w->left_out.len ? ", " : "", name);
}

static int take_count(const char *name, const char *value, uint32_t *ret, struct err *e)
{
    uint64_t n = 0;
    auto_free char *what = text_fmt("--%s", name);
    int r = text_parse_u64(value, 1, REQUEST_TASKS_MAX, what, &n, e);
    if (r == 0)
        *ret = (uint32_t)n;
    return r < 0 ? -EINVAL : 0;
}

/* A kind of card says nothing new: the job has its cards already. */
static int take_gpus(const struct option *o, const char *value, struct words *w, struct err *e)
{
    bool per_task = o->val == GPUS_PER_TASK || o->val == TRES_PER_TASK;
    bool list = o->val == GRES || o->val == TRES_PER_TASK;
    auto_free char *words = text_fmt("%s%s", list ? "" : "gpu:", value);
    uint32_t n = 0;
    if (!srun_read_gpus(words, &n)) {
        leave_out(w, o->name); /* what else there is of a machine */
        return 0;
    }
    if (per_task && !n)
        return err_set(e, -EINVAL, "--%s: '%.64s' is not a number of GPUs", o->name, value);
    if (per_task)
        w->gpus.per_task = n;
    w->gpus.said = w->gpus.said || !per_task;
    w->gpus.step = per_task ? w->gpus.step : n;
    return 0;
}

static int take(const struct option *o, const char *value, struct words *w, struct err *e)
{
    switch (o->val) {
    case TASKS:
        return take_count(o->name, value, &w->tasks, e);
    case GPUS:
    case GRES:
    case GPUS_PER_TASK:
    case TRES_PER_TASK:
        return take_gpus(o, value, w, e);
    case TASKS_PER_GPU:
        return take_count(o->name, value, &w->gpus.tasks_per, e);
    case GPU_BIND:
        w->gpus.bind = strcmp(value, "closest") == 0 ? NULL : value; /* they all are near */
        return 0;
    case EXPORT:
        w->exported = value;
        return 0;
    case OPEN_MODE:
        w->append = value[0] == 'a' || value[0] == 'A';
        return 0;
    case NODES:
        return strcmp(value, "1") == 0 || strcmp(value, "1-1") == 0
                   ? 0
                   : err_set(e, -EINVAL, "this is one machine: --nodes can only be 1");
    case REFUSED:
        return err_set(e, -EINVAL, "--%s does not work here; %s", o->name,
                       strcmp(o->name, "pty") == 0 ? "divvy attach opens a shell inside the job"
                                                   : "SLURM_PROCID has the number of each process");
    case 'o':
        w->output = value;
        return 0;
    case 'e':
        w->error = value;
        return 0;
    case 'i':
        w->input = value;
        return 0;
    case 'D':
        w->cwd = value;
        return 0;
    case 'K':
        w->kill_on_bad_exit = !value || strcmp(value, "0") != 0;
        return 0;
    case 'V':
        w->version = true;
        return 0;
    case OVERLAP:
        w->overlap = true;
        return 0;
    case SILENT:
        w->silent = true;
        return 0;
    case LABEL:
        w->label = true;
        return 0;
    case LEFT_OUT:
        leave_out(w, o->name);
        return 0;
    default:
        return 0;
    }
}

static int unknown(int key, char **argv, struct err *e)
{
    const char *word = argv[optind - 1];
    if (key == ':')
        return err_set(e, -EINVAL, "%.64s needs a value", word);
    if (optopt)
        return err_set(e, -EINVAL, "there is no option -%c here", optopt);
    return err_set(e, -EINVAL, "there is no option %.64s here", word);
}

void words_done(struct words *w)
{
    text_done(&w->left_out);
}

int words_parse(int argc, char **argv, struct words *ret, struct err *e)
{
    int r = 0;
    *ret = (struct words){ .left_out = TEXT_INIT };
    optind = 0; /* anew, also in tests */
    opterr = 0;
    while (r == 0) {
        int index = -1;
        int key = getopt_long(argc, argv, short_words, table, &index);
        if (key == -1)
            break;
        const struct option *o = key == '?' || key == ':' ? NULL : by_key(key, index);
        r = o ? take(o, optarg, ret, e) : unknown(key, argv, e);
    }
    if (r < 0)
        return r;
    ret->command = argv + optind;
    if (optind >= argc && !ret->version)
        return err_set(e, -EINVAL, "which command? srun ./train");
    return 0;
}
