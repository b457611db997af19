#include "client/command/subcommand.h"

#include <string.h>

#include "cmd/divvy/admin/reload.h"
#include "base/parse/suggest.h"

const struct subcommand subcommands[] = {
    { "submit", subcommand_submit, "put a command or a script into the queue" },
    { "run", subcommand_run, "run a command on a GPU in this terminal" },
    { "queue", subcommand_queue, "running and waiting jobs, and why they wait" },
    { "show", subcommand_show, "all about one job" },
    { "attach", subcommand_attach, "open a shell or run a command inside a running job" },
    { "logs", subcommand_logs, "the output of a job" },
    { "why", subcommand_why, "why a job waits, and what would start it sooner" },
    { "usage", subcommand_usage, "GPU time by user or account, and how much of it was idle" },
    { "history", subcommand_history, "jobs of the past, as a table or CSV" },
    { "shares", subcommand_shares,
      "shares of accounts and users, what they used, and who goes first" },
    { "wait", subcommand_wait, "wait for jobs to end, and exit with their status" },
    { "cancel", subcommand_cancel, "stop jobs, or remove them from the queue" },
    { "replay", subcommand_replay, "try another policy or other cards on past jobs" },
    { "hold", subcommand_hold, "keep waiting jobs from starting" },
    { "release", subcommand_release, "let held jobs start" },
    { "requeue", subcommand_requeue, "stop running jobs and put them back into the queue" },
    { "change", subcommand_change, "change waiting jobs, or how long running ones may take" },
    { "signal", subcommand_signal, "send running jobs a signal" },
    { "gpus", subcommand_gpus, "the cards, their slices, and who has them" },
    { "profiles", subcommand_profiles, "how a card can be cut" },
    { "layout", subcommand_layout,
      "give the cards a layout from a file: check, plan, apply, export" },
    { "mig-parted", subcommand_mig_parted, "the same commands as nvidia-mig-parted" },
    { "health", subcommand_health,
      "how cards and slices are, and why; put one back, or take it out" },
    { "maintenance", subcommand_maintenance,
      "give cards to the administrator, and take them back" },
    { "lease", subcommand_lease, "give a card or a slice to somebody outside the queue" },
    { "slice", subcommand_slice, "make or destroy one slice, and touch nothing else" },
    { "cdi", subcommand_cdi, "cards and slices for container runtimes (CDI)" },
    { "pool", subcommand_pool, "who may give out a card: queue, slurm, kubernetes or off" },
    { "mode", subcommand_mode, "what a card may become: whole, slices, auto or shared" },
    { "status", subcommand_status, "the daemon, the driver and the queue in a few lines" },
    { "doctor", subcommand_doctor, "what is wrong with the GPUs here, why, and the next command" },
    { "slurm", subcommand_slurm, "what is wrong with Slurm's files on this node" },
    { "kubernetes", subcommand_kubernetes, "what keeps pods of this node from its cards" },
    { "verify", subcommand_verify, "prove that jobs get exactly their GPU, and nobody else's" },
    { "setup", subcommand_setup, "make this machine ready: group, folders, units, divvy.yaml" },
    { "reload", subcommand_reload, "apply a changed divvy.yaml; jobs keep running" },
    { "version", subcommand_version, "the version of this command" },
    { "help", subcommand_help, "this list, or the options of a verb" },
    { NULL, NULL, NULL },
};

subcommand_fn subcommand_find(const char *name)
{
    for (const struct subcommand *v = subcommands; v->name; v++)
        if (strcmp(v->name, name) == 0)
            return v->run;
    return NULL;
}

/* Words that users of other systems and of the shell bring along. */
static const struct {
    const char *word, *subcommand;
} habits[] = {
    /* Slurm */
    { "sbatch", "submit" },
    { "srun", "run" },
    { "salloc", "run" },
    { "squeue", "queue" },
    { "scancel", "cancel" },
    { "sinfo", "gpus" },
    { "sacct", "history" },
    { "sreport", "usage" },
    { "sprio", "why" },
    { "sshare", "shares" },
    { "sstat", "show" },
    { "sattach", "attach" },
    /* gflow, task-spooler, PBS and LSF */
    { "gbatch", "submit" },
    { "gqueue", "queue" },
    { "gcancel", "cancel" },
    { "gjob", "show" },
    { "ginfo", "gpus" },
    { "tsp", "submit" },
    { "ts", "submit" },
    { "qsub", "submit" },
    { "bsub", "submit" },
    { "qstat", "queue" },
    { "bjobs", "queue" },
    { "qdel", "cancel" },
    { "bkill", "cancel" },
    /* docker, kubectl and nvidia-smi */
    { "ps", "queue" },
    { "exec", "attach" },
    { "inspect", "show" },
    { "describe", "show" },
    { "get", "queue" },
    { "apply", "submit" },
    { "create", "submit" },
    { "delete", "cancel" },
    { "rm", "cancel" },
    { "stop", "cancel" },
    { "top", "gpus" },
    { "nvidia-smi", "gpus" },
    { "nodes", "gpus" },
    { "node", "gpus" },
    /* what comes to mind */
    { "add", "submit" },
    { "start", "submit" },
    { "alloc", "run" },
    { "shell", "run" },
    { "ls", "queue" },
    { "list", "queue" },
    { "jobs", "queue" },
    { "q", "queue" },
    { "kill", "cancel" },
    { "remove", "cancel" },
    { "abort", "cancel" },
    { "drop", "cancel" },
    { "end", "cancel" },
    { "dequeue", "cancel" }, /* all but requeue, which would start it again */
    { "enqueue", "submit" },
    { "push", "submit" },
    { "batch", "submit" },
    { "log", "logs" },
    { "tail", "logs" },
    { "cat", "logs" },
    { "output", "logs" },
    { "info", "status" },
    { "pause", "hold" },
    { "suspend", "hold" },
    { "resume", "release" },
    { "continue", "release" },
    { "unhold", "release" },
    { "restart", "requeue" },
    { "rerun", "requeue" },
    { "retry", "requeue" },
    { "fairshare", "shares" },
    { "quota", "shares" },
    { "limits", "shares" },
    { "accounts", "shares" },
    { "users", "shares" },
    { "report", "usage" },
    { "diagnose", "doctor" },
    { "troubleshoot", "doctor" },
    { "nvidia-bug-report", "doctor" },
    { "cost", "usage" },
};

#define CHANGE                                                                                     \
    "to change a job that waits: divvy change ID --time 4h; divvy change --help lists what else"

/* What no verb does alone. */
static const struct {
    const char *word, *advice;
} advices[] = {
    { "modify", CHANGE },
    { "update", CHANGE },
    { "alter", CHANGE },
    { "edit", CHANGE },
    { "set", CHANGE },
    { "scontrol", "divvy show ID has the details of a job, and divvy gpus those of the cards" },
    { "nice", "to start a job after your others: divvy submit --nice 10 -- COMMAND" },
    { "priority", "shares decide the order; --qos CLASS of divvy submit chooses another class" },
    { "reserve",
      "to start a job later: divvy submit --begin 22:00 -- COMMAND; operators keep cards "
      "free with divvy maintenance plan" },
    { "watch", "to keep watching: watch divvy queue" },
    { "drain", "operators take cards out with divvy maintenance begin" },
    { "cordon", "operators take cards out with divvy maintenance begin" },
};

const char *subcommand_advice(const char *name)
{
    for (size_t i = 0; i < sizeof advices / sizeof *advices; i++)
        if (strcmp(advices[i].word, name) == 0)
            return advices[i].advice;
    return NULL;
}

/* A guess leads to these only from a word that is all but theirs: they end or change something. */
static bool does_harm(const char *subcommand)
{
    static const char *const names[] = { "cancel",      "release", "requeue", "hold",
                                         "maintenance", "lease",   "slice",   "layout",
                                         "health",      "mode",    "pool",    "setup",
                                         "mig-parted",  "signal",  "change",  "reload" };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(names[i], subcommand) == 0)
            return true;
    return false;
}

const char *subcommand_suggest(const char *name, bool of_job)
{
    const char *names[sizeof subcommands / sizeof *subcommands];
    size_t n = 0;
    if (of_job && strcmp(name, "info") == 0)
        return "show";
    for (size_t i = 0; i < sizeof habits / sizeof *habits; i++)
        if (strcmp(habits[i].word, name) == 0)
            return habits[i].subcommand;
    for (const struct subcommand *v = subcommands; v->name; v++)
        if (!does_harm(v->name) || suggest_is_typo(name, v->name))
            names[n++] = v->name;
    return suggest_name(name, names, n);
}
