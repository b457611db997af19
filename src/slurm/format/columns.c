/* The common fields of squeue and sacct. */
#include "slurm/format/columns.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "base/cleanup.h"
#include "slurm/format/job_values.h"

#define ROW const struct slurm_job *j = row
#define VIEW const struct job_view *v = ((const struct slurm_job *)row)->v

/* "41", "41_7" or "41_[8-95%4]", with ".batch" for that step. */
static void slurm_add_job_id(struct text *t, const struct slurm_job *j)
{
    job_view_add_id(t, j->v);
    text_add(t, j->batch ? ".batch" : "");
}

static void nothing(struct text *, const void *)
{
}

static void null(struct text *t, const void *)
{
    text_add(t, "(null)");
}

static void not_applicable(struct text *t, const void *)
{
    text_add(t, "N/A");
}

static void zero(struct text *t, const void *)
{
    text_add(t, "0");
}

static void one(struct text *t, const void *)
{
    text_add(t, "1");
}

/* ---- job fields ---- */

static void job_id(struct text *t, const void *row)
{
    slurm_add_job_id(t, row);
}

static void raw_id(struct text *t, const void *row)
{
    ROW;
    text_addf(t, "%" PRIu64 "%s", j->v->id, j->batch ? ".batch" : "");
}

static void array_id(struct text *t, const void *row)
{
    VIEW;
    text_addf(t, "%" PRIu64, v->array_id ? v->array_id : v->id);
}

static void array_task(struct text *t, const void *row)
{
    VIEW;
    if (!v->array_id)
        text_add(t, "N/A");
    else if (v->indices)
        text_add(t, v->indices);
    else
        text_addf(t, "%u", v->array_index);
}

static void name(struct text *t, const void *row)
{
    ROW;
    text_add(t, j->batch ? "batch" : j->v->name ? j->v->name : "");
}

static void user(struct text *t, const void *row)
{
    ROW;
    text_add(t, j->batch || !j->v->user ? "" : j->v->user);
}

static void uid(struct text *t, const void *row)
{
    VIEW;
    text_addf(t, "%u", (unsigned)v->uid);
}

static void gid(struct text *t, const void *row)
{
    VIEW;
    text_addf(t, "%u", (unsigned)v->gid);
}

static void account(struct text *t, const void *row)
{
    VIEW;
    text_add(t, v->account ? v->account : "");
}

static void partition(struct text *t, const void *row)
{
    ROW;
    text_add(t, j->batch ? "" : SLURM_PARTITION);
}

static void qos(struct text *t, const void *row)
{
    VIEW;
    text_add(t, v->qos && v->qos[0] ? v->qos : "normal");
}

static void state(struct text *t, const void *row)
{
    VIEW;
    text_add(t, slurm_state(v, v->state));
}

static void state_short(struct text *t, const void *row)
{
    VIEW;
    text_add(t, slurm_state_short(v, v->state));
}

/* Did the job end by a signal, including those of a time limit or scancel? */
static bool ended_from_outside(const struct job_view *v)
{
    enum job_state now = slurm_sacct_state(v);
    return now == JOB_TIMEOUT || now == JOB_CANCELLED || v->exit.kind == EXIT_SIGNAL;
}

/* "CANCELLED by 1500" if the owner cancelled it. A batch step that was killed is CANCELLED. */
static void state_long(struct text *t, const void *row)
{
    ROW;
    const struct job_view *v = j->v;
    enum job_state now = slurm_sacct_state(v);
    const char *who = slurm_cancelled_by(v);
    text_add(t, slurm_state(v, j->batch && ended_from_outside(v) ? JOB_CANCELLED : now));
    if (who && !j->batch && text_same(who, v->user))
        text_addf(t, " by %u", (unsigned)v->uid);
}

static void reason(struct text *t, const void *row)
{
    VIEW;
    text_add(t, slurm_reason(v));
}

static void nodes(struct text *t, const void *row)
{
    ROW;
    text_add(t, j->v->start_wall_us ? j->host : "");
}

static void nodes_or_reason(struct text *t, const void *row)
{
    ROW;
    if (j->v->state == JOB_RUNNING || j->v->state == JOB_ENDING)
        text_add(t, j->host);
    else
        text_addf(t, "(%s)", slurm_reason(j->v));
}

static void nodes_assigned(struct text *t, const void *row)
{
    ROW;
    text_add(t, j->v->start_wall_us ? j->host : "None assigned");
}

static void time_used(struct text *t, const void *row)
{
    ROW;
    slurm_add_squeue_duration(t, job_view_limit_used_us(j->v, j->now_wall_us));
}

static void time_limit(struct text *t, const void *row)
{
    VIEW;
    if (v->limit_us)
        slurm_add_squeue_duration(t, v->limit_us);
    else
        text_add(t, "UNLIMITED");
}

static void time_left(struct text *t, const void *row)
{
    ROW;
    int64_t left = j->v->limit_us - job_view_limit_used_us(j->v, j->now_wall_us);
    if (j->v->limit_us)
        slurm_add_squeue_duration(t, left);
    else
        text_add(t, "UNLIMITED");
}

static void elapsed(struct text *t, const void *row)
{
    ROW;
    slurm_add_sacct_duration(t, job_view_limit_used_us(j->v, j->now_wall_us));
}

static void elapsed_raw(struct text *t, const void *row)
{
    ROW;
    text_addf(t, "%" PRId64, job_view_limit_used_us(j->v, j->now_wall_us) / CLOCK_SECOND);
}

static void cpu_time(struct text *t, const void *row)
{
    ROW;
    slurm_add_sacct_duration(t, job_view_limit_used_us(j->v, j->now_wall_us) *
                                    (int64_t)slurm_cpus(j->v));
}

static void cpu_time_raw(struct text *t, const void *row)
{
    ROW;
    text_addf(t, "%" PRId64,
              job_view_limit_used_us(j->v, j->now_wall_us) / CLOCK_SECOND *
                  (int64_t)slurm_cpus(j->v));
}

static void limit_clock(struct text *t, const void *row)
{
    ROW;
    if (j->batch)
        return;
    if (j->v->limit_us)
        slurm_add_sacct_duration(t, j->v->limit_us);
    else
        text_add(t, "UNLIMITED");
}

static void limit_raw(struct text *t, const void *row)
{
    ROW;
    if (!j->batch && j->v->limit_us)
        text_addf(t, "%" PRId64, j->v->limit_us / (60 * CLOCK_SECOND));
}

/* "01:02:03", or below an hour "02:03.456". */
static void total_cpu(struct text *t, const void *row)
{
    VIEW;
    int64_t us = v->exit.cpu_us;
    if (us >= 3600 * CLOCK_SECOND)
        slurm_add_sacct_duration(t, us);
    else
        text_addf(t, "%02d:%02d.%03d", (int)(us / (60 * CLOCK_SECOND)),
                  (int)(us / CLOCK_SECOND % 60), (int)(us % CLOCK_SECOND / 1000));
}

static void start(struct text *t, const void *row)
{
    VIEW;
    int64_t at = v->start_wall_us ? v->start_wall_us : v->end_wall_us;
    slurm_add_timestamp(t, at, "Unknown");
}

static void start_expected(struct text *t, const void *row)
{
    VIEW;
    slurm_add_timestamp(t, v->start_wall_us ? v->start_wall_us : v->expected_start_wall_us, "N/A");
}

static void end(struct text *t, const void *row)
{
    VIEW;
    slurm_add_timestamp(t, v->end_wall_us, "Unknown");
}

static void end_expected(struct text *t, const void *row)
{
    VIEW;
    slurm_add_timestamp(t, slurm_end_us(v), "N/A");
}

static void submitted(struct text *t, const void *row)
{
    VIEW;
    slurm_add_timestamp(t, v->submit_wall_us, "Unknown");
}

static void eligible(struct text *t, const void *row)
{
    VIEW;
    slurm_add_timestamp(t, slurm_eligible_us(v), "Unknown");
}

static void cpus(struct text *t, const void *row)
{
    VIEW;
    text_addf(t, "%" PRIu64, slurm_cpus(v));
}

static void memory(struct text *t, const void *row)
{
    VIEW;
    slurm_add_size(t, slurm_memory(v));
}

static void memory_asked(struct text *t, const void *row)
{
    ROW;
    if (!j->batch && slurm_memory(j->v))
        slurm_add_size(t, slurm_memory(j->v));
}

/* Only on step rows, which is where programs look for it. */
static void memory_peak(struct text *t, const void *row)
{
    ROW;
    if (j->batch && j->v->exit.mem_peak_bytes)
        text_addf(t, "%" PRIu64 "K", j->v->exit.mem_peak_bytes / 1024);
}

static void tasks(struct text *t, const void *row)
{
    ROW;
    if (j->batch)
        text_add(t, "1");
}

static void gres(struct text *t, const void *row)
{
    VIEW;
    AUTO(text) struct text one_gres = TEXT_INIT;
    slurm_add_request(&one_gres, &v->request);
    text_addf(t, "%s%s", one_gres.len ? "gres:" : "N/A", one_gres.buf);
}

static void tres_asked(struct text *t, const void *row)
{
    ROW;
    if (!j->batch)
        slurm_add_tres(t, j->v);
}

static void tres_given(struct text *t, const void *row)
{
    VIEW;
    if (v->start_wall_us)
        slurm_add_tres(t, v);
}

static void exit_code(struct text *t, const void *row)
{
    ROW;
    if (j->batch && ended_from_outside(j->v) && j->v->exit.kind != EXIT_SIGNAL)
        text_addf(t, "0:%d", SIGTERM);
    else
        slurm_add_exit(t, &j->v->exit);
}

static void nice_by(struct text *t, const void *row)
{
    VIEW;
    text_addf(t, "%u", v->nice);
}

static void comment_or_nothing(struct text *t, const void *row)
{
    VIEW;
    auto_free char *text = text_dup(v->comment ? v->comment : "");
    text_make_printable(text);
    text_add(t, text);
}

static void comment(struct text *t, const void *row)
{
    VIEW;
    if (v->comment)
        comment_or_nothing(t, row);
    else
        null(t, row);
}

static void dependency(struct text *t, const void *row)
{
    VIEW;
    text_add(t, v->dependency ? v->dependency : "(null)");
}

static void dir(struct text *t, const void *row)
{
    VIEW;
    text_add(t, v->cwd ? v->cwd : "(null)");
}

static void command(struct text *t, const void *row)
{
    VIEW;
    text_add(t, slurm_command(v));
}

static void output(struct text *t, const void *row)
{
    VIEW;
    slurm_add_output(t, v);
}

static void error(struct text *t, const void *row)
{
    VIEW;
    slurm_add_error(t, v);
}

static void no(struct text *t, const void *)
{
    text_add(t, "NO");
}

const struct slurm_field slurm_squeue_fields[] = {
    { 'i', "JobArrayID", "JOBID", 0, job_id },
    { 'A', "JobID", "JOBID", 0, raw_id },
    { 'F', "ArrayJobID", "ARRAY_JOB_ID", 0, array_id },
    { 'K', "ArrayTaskID", "ARRAY_TASK_ID", 0, array_task },
    { 'j', "Name", "NAME", 0, name },
    { 'u', "UserName", "USER", 0, user },
    { 'U', "UserID", "UID", 0, uid },
    { 'G', "GroupID", "GROUP", 0, gid },
    { 'a', "Account", "ACCOUNT", 0, account },
    { 'P', "Partition", "PARTITION", 0, partition },
    { 'q', "QOS", "QOS", 0, qos },
    { 'T', "State", "STATE", 0, state },
    { 't', "StateCompact", "ST", 0, state_short },
    { 'M', "TimeUsed", "TIME", 0, time_used },
    { 'l', "TimeLimit", "TIME_LIMIT", 0, time_limit },
    { 'L', "TimeLeft", "TIME_LEFT", 0, time_left },
    { 'S', "StartTime", "START_TIME", 0, start_expected },
    { 'e', "EndTime", "END_TIME", 0, end_expected },
    { 'V', "SubmitTime", "SUBMIT_TIME", 0, submitted },
    { 'D', "NumNodes", "NODES", 0, one },
    { 'C', "NumCPUs", "CPUS", 0, cpus, .details = true },
    { 'm', "MinMemory", "MIN_MEMORY", 0, memory, .details = true },
    { 'b', "tres-per-node", "TRES_PER_NODE", 0, gres },
    { 0, "Gres", "TRES_PER_NODE", 0, gres },
    { 0, "tres-alloc", "TRES_ALLOC", 0, tres_given, .details = true },
    { 'R', "ReasonList", "NODELIST(REASON)", 0, nodes_or_reason },
    { 'r', "Reason", "REASON", 0, reason },
    { 'N', "NodeList", "NODELIST", 0, nodes },
    { 'B', "BatchHost", "EXEC_HOST", 0, nodes },
    { 'E', "Dependency", "DEPENDENCY", 0, dependency, .details = true },
    { 'Z', "WorkDir", "WORK_DIR", 0, dir, .details = true },
    { 'o', "Command", "COMMAND", 0, command, .details = true },
    { 0, "StdOut", "STDOUT", 0, output, .details = true },
    { 0, "StdErr", "STDERR", 0, error, .details = true },
    { 'y', "Nice", "NICE", 0, nice_by },
    { 'Q', "Priority", "PRIORITY", 0, one },
    { 'p', "PriorityLong", "PRIORITY", 0, one },
    { 'k', "Comment", "COMMENT", 0, comment, .details = true },
    { 'w', "WCKey", "WCKEY", 0, null },
    { 'f', "Feature", "FEATURES", 0, null },
    { 'v', "Reservation", "RESERVATION", 0, null },
    { 'n', "ReqNodes", "REQ_NODES", 0, nothing },
    { 'x', "ExcNodes", "EXC_NODES", 0, nothing },
    { 'd', "MinTmpDisk", "MIN_TMP_DISK", 0, zero },
    { 'c', "MinCPUs", "MIN_CPUS", 0, cpus, .details = true },
    { 'h', "OverSubscribe", "OVER_SUBSCRIBE", 0, no },
    { 'z', "SCT", "S:C:T", 0, null },
    { 0, "exit_code", "EXIT_CODE", 0, exit_code },
    { .more = slurm_squeue_rare_fields },
};

const struct slurm_field slurm_sacct_fields[] = {
    { 0, "JobID", NULL, -12, job_id },
    { 0, "JobIDRaw", NULL, -12, raw_id },
    { 0, "JobName", NULL, 10, name },
    { 0, "Partition", NULL, 10, partition },
    { 0, "Account", NULL, 10, account },
    { 0, "AllocCPUS", NULL, 10, cpus, .details = true },
    { 0, "State", NULL, 10, state_long },
    { 0, "ExitCode", NULL, 8, exit_code },
    { 0, "DerivedExitCode", NULL, 15, exit_code },
    { 0, "User", NULL, 9, user },
    { 0, "UID", NULL, 6, uid },
    { 0, "GID", NULL, 6, gid },
    { 0, "Elapsed", NULL, 10, elapsed },
    { 0, "ElapsedRaw", NULL, 10, elapsed_raw },
    { 0, "Timelimit", NULL, 10, limit_clock },
    { 0, "TimelimitRaw", NULL, 10, limit_raw },
    { 0, "Submit", NULL, 19, submitted },
    { 0, "Eligible", NULL, 19, eligible },
    { 0, "Start", NULL, 19, start },
    { 0, "End", NULL, 19, end },
    { 0, "NodeList", NULL, 15, nodes_assigned },
    { 0, "NNodes", NULL, 8, one },
    { 0, "NCPUS", NULL, 10, cpus, .details = true },
    { 0, "ReqCPUS", NULL, 8, cpus, .details = true },
    { 0, "NTasks", NULL, 8, tasks },
    { 0, "ReqMem", NULL, 10, memory_asked, .details = true },
    { 0, "MaxRSS", NULL, 10, memory_peak },
    { 0, "AveRSS", NULL, 10, memory_peak },
    { 0, "TotalCPU", NULL, 10, total_cpu },
    { 0, "CPUTime", NULL, 10, cpu_time, .details = true },
    { 0, "CPUTimeRAW", NULL, 10, cpu_time_raw, .details = true },
    { 0, "ReqTRES", NULL, 10, tres_asked, .details = true },
    { 0, "AllocTRES", NULL, 10, tres_given, .details = true },
    { 0, "QOS", NULL, 10, qos },
    { 0, "Reason", NULL, 22, reason },
    { 0, "WorkDir", NULL, 20, dir, .details = true },
    { 0, "Priority", NULL, 10, one },
    { 0, "Comment", NULL, 14, comment_or_nothing, .details = true },
    { 0, "AdminComment", NULL, 15, nothing },
    { 0, "SystemComment", NULL, 15, nothing },
    { 0, "WCKey", NULL, 10, nothing },
    { 0, "Reservation", NULL, 20, nothing },
    { 0, "Constraints", NULL, 19, nothing },
    { 0, "Cluster", NULL, 10, not_applicable },
    { .more = slurm_sacct_rare_fields },
};
