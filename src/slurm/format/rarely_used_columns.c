/*
 * Rarely used Slurm fields. They exist so that a format which includes one still works. Those
 * without meaning on a single node print Slurm's empty value.
 */
#include <inttypes.h>

#include "slurm/format/columns.h"
#include "core/job/attempt_time.h"
#include "slurm/format/job_values.h"

#define ROW const struct slurm_job *j = row
#define VIEW const struct job_view *v = ((const struct slurm_job *)row)->v
#define CONSTANT_FIELD(name, words)                                                                \
    static void name(struct text *t, const void *)                                                 \
    {                                                                                              \
        text_add(t, words);                                                                        \
    }

CONSTANT_FIELD(nothing, "")
CONSTANT_FIELD(null, "(null)")
CONSTANT_FIELD(not_applicable, "N/A")
CONSTANT_FIELD(not_available, "NA")
CONSTANT_FIELD(zero, "0")
CONSTANT_FIELD(one, "1")
CONSTANT_FIELD(any, "*")
CONSTANT_FIELD(no_time, "00:00:00")
CONSTANT_FIELD(no_input, "/dev/null")
CONSTANT_FIELD(unlimited, "UNLIMITED")
CONSTANT_FIELD(off, "OFF")
CONSTANT_FIELD(all, "all")
CONSTANT_FIELD(unknown, "Unknown")
CONSTANT_FIELD(version, SLURM_EMULATED_VERSION)

/* ---- job fields ---- */

static void group(struct text *t, const void *row)
{
    ROW;
    text_add(t, j->batch ? "" : j->group(j->v->gid));
}

static void cluster(struct text *t, const void *row)
{
    ROW;
    text_add(t, j->host);
}

static void submitted_from(struct text *t, const void *row)
{
    ROW;
    text_addf(t, "%s:0", j->host);
}

static void is_batch(struct text *t, const void *row)
{
    VIEW;
    text_add(t, v->attached ? "0" : "1");
}

static void task_count(struct text *t, const void *row)
{
    VIEW;
    text_addf(t, "%u", slurm_tasks(v));
}

static void cpus_per_task(struct text *t, const void *row)
{
    VIEW;
    text_addf(t, "%" PRIu64, slurm_cpus_per_task(v));
}

static void restarts(struct text *t, const void *row)
{
    VIEW;
    text_addf(t, "%u", slurm_restarts(v));
}

static void suspended(struct text *t, const void *row)
{
    ROW;
    slurm_add_sacct_duration(t, job_view_attempt_off_us(j->v, j->now_wall_us));
}

static void tres(struct text *t, const void *row)
{
    VIEW;
    if (v->start_wall_us)
        slurm_add_tres(t, v);
}

static void submitted(struct text *t, const void *row)
{
    VIEW;
    slurm_add_timestamp(t, v->submit_wall_us, "N/A");
}

static void eligible(struct text *t, const void *row)
{
    VIEW;
    slurm_add_timestamp(t, slurm_eligible_us(v), "N/A");
}

static void deadline(struct text *t, const void *row)
{
    VIEW;
    slurm_add_timestamp(t, v->deadline_wall_us, "N/A");
}

static void preempted(struct text *t, const void *row)
{
    VIEW;
    slurm_add_timestamp(t, v->preempted.wall_us, "N/A");
}

/* The time from becoming eligible to starting. */
static int64_t waited_us(const struct slurm_job *j)
{
    const struct job_view *v = j->v;
    int64_t until = v->start_wall_us ? v->start_wall_us
                    : v->end_wall_us ? v->end_wall_us
                                     : j->now_wall_us;
    return until > slurm_eligible_us(v) ? until - slurm_eligible_us(v) : 0;
}

static void waited_seconds(struct text *t, const void *row)
{
    ROW;
    text_addf(t, "%" PRId64, waited_us(j) / CLOCK_SECOND);
}

static void waited(struct text *t, const void *row)
{
    ROW;
    if (!j->batch)
        slurm_add_sacct_duration(t, waited_us(j));
}

/* Only on step rows. The step has one task, so the mean is the total. */
static void cpu_mean(struct text *t, const void *row)
{
    ROW;
    if (j->batch)
        slurm_add_sacct_duration(t, j->v->exit.cpu_us);
}

static void step_node(struct text *t, const void *row)
{
    ROW;
    text_add(t, j->batch ? j->host : "");
}

static void step_task(struct text *t, const void *row)
{
    ROW;
    text_add(t, j->batch ? "0" : "");
}

const struct slurm_field slurm_squeue_rare_fields[] = {
    { 'g', "GroupName", "GROUP", 0, group },
    { 'H', "Sockets", "SOCKETS_PER_NODE", 0, any },
    { 'I', "Cores", "CORES_PER_SOCKET", 0, any },
    { 'J', "Threads", "THREADS_PER_CORE", 0, any },
    { 'O', "Contiguous", "CONTIGUOUS", 0, zero },
    { 'W', "Licenses", "LICENSES", 0, null },
    { 'X', "CoreSpec", "CORE_SPEC", 0, not_applicable },
    { 'Y', "SchedNodes", "SCHEDNODES", 0, null },
    { 's', "SelectJobInfo", "", 0, nothing },
    { 0, "AccrueTime", "ACCRUE_TIME", 0, submitted },
    { 0, "admin_comment", "ADMIN_COMMENT", 0, null },
    { 0, "AllocNodes", "ALLOC_NODES", 0, cluster },
    { 0, "AllocSID", "ALLOC_SID", 0, submitted_from },
    { 0, "AssocID", "ASSOC_ID", 0, zero },
    { 0, "BatchFlag", "BATCH_FLAG", 0, is_batch },
    { 0, "BoardsPerNode", "BOARDS_PER_NODE", 0, not_applicable },
    { 0, "BurstBuffer", "BURST_BUFFER", 0, null },
    { 0, "BurstBufferState", "BURST_BUFFER_STATE", 0, null },
    { 0, "Cluster", "CLUSTER", 0, cluster },
    { 0, "ClusterFeature", "CLUSTER_FEATURES", 0, null },
    { 0, "Container", "CONTAINER", 0, null },
    { 0, "cpus-per-task", "CPUS_PER_TASK", 0, cpus_per_task, .details = true },
    { 0, "cpus-per-tres", "CPUS_PER_TRES", 0, not_applicable },
    { 0, "CPUsPerTask", "CPUS_PER_TASK", 0, cpus_per_task, .details = true },
    { 0, "Deadline", "DEADLINE", 0, deadline },
    { 0, "DelayBoot", "DELAY_BOOT", 0, no_time },
    { 0, "DerivedEC", "DERIVED_EC", 0, zero },
    { 0, "EligibleTime", "ELIGIBLE_TIME", 0, eligible },
    { 0, "HetJobID", "HET_JOB_ID", 0, not_applicable },
    { 0, "HetJobIDSet", "HET_JOB_ID_SET", 0, not_applicable },
    { 0, "HetJobOffset", "HET_JOB_OFFSET", 0, not_applicable },
    { 0, "LastSchedEval", "LAST_SCHED_EVAL", 0, not_applicable },
    { 0, "MaxCPUs", "MAX_CPUS", 0, zero },
    { 0, "MaxNodes", "MAX_NODES", 0, zero },
    { 0, "MCSLabel", "MCSLABEL", 0, not_applicable },
    { 0, "mem-per-tres", "MEM_PER_TRES", 0, not_applicable },
    { 0, "MinTime", "TIME_MIN", 0, not_applicable },
    { 0, "Network", "NETWORK", 0, null },
    { 0, "NumTasks", "TASKS", 0, task_count, .details = true },
    { 0, "NTPerBoard", "NTASKS_PER_BOARD", 0, not_applicable },
    { 0, "NTPerCore", "NTASKS_PER_CORE", 0, not_applicable },
    { 0, "NTPerNode", "NTASKS_PER_NODE", 0, not_applicable },
    { 0, "NTPerSocket", "NTASKS_PER_SOCKET", 0, not_applicable },
    { 0, "Origin", "ORIGIN", 0, not_available },
    { 0, "OriginRaw", "ORIGIN_RAW", 0, not_available },
    { 0, "PackJobID", "HET_JOB_ID", 0, not_applicable },
    { 0, "PackJobIDSet", "HET_JOB_ID_SET", 0, not_applicable },
    { 0, "PackJobOffset", "HET_JOB_OFFSET", 0, not_applicable },
    { 0, "PendingTime", "PENDING_TIME", 0, waited_seconds },
    { 0, "PreemptTime", "PREEMPT_TIME", 0, preempted },
    { 0, "Prefer", "PREFER", 0, null },
    { 0, "Profile", "PROFILE", 0, not_applicable },
    { 0, "Reboot", "REBOOT", 0, zero },
    { 0, "ReqSwitch", "REQ_SWITCH", 0, zero },
    { 0, "Requeue", "REQUEUE", 0, one },
    { 0, "ResizeTime", "RESIZE_TIME", 0, not_applicable },
    { 0, "RestartCnt", "RESTART_COUNT", 0, restarts },
    { 0, "SiblingsActive", "ACTIVE_SIBLINGS", 0, not_available },
    { 0, "SiblingsActiveRaw", "ACTIVE_SIBLINGS_RAW", 0, not_available },
    { 0, "SiblingsViable", "VIABLE_SIBLINGS", 0, not_available },
    { 0, "SiblingsViableRaw", "VIALBLE_SIBLINGS_RAW", 0, not_available },
    { 0, "SPerBoard", "SOCKETS_PER_BOARD", 0, zero },
    { 0, "StdIn", "STDIN", 0, no_input },
    { 0, "system_comment", "SYSTEM_COMMENT", 0, null },
    { 0, "tres", "TRES_ALLOC", 0, tres, .details = true },
    { 0, "tres-bind", "TRES_BIND", 0, not_applicable },
    { 0, "tres-freq", "TRES_FREQ", 0, not_applicable },
    { 0, "tres-per-job", "TRES_PER_JOB", 0, not_applicable },
    { 0, "tres-per-socket", "TRES_PER_SOCKET", 0, not_applicable },
    { 0, "tres-per-task", "TRES_PER_TASK", 0, not_applicable },
    { 0, "Wait4Switch", "WAIT4SWITCH", 0, zero },
    { 0, NULL, NULL, 0, NULL },
};

const struct slurm_field slurm_sacct_rare_fields[] = {
    { 0, "AllocNodes", NULL, 10, one },
    { 0, "AssocID", NULL, 7, nothing },
    { 0, "AveCPU", NULL, 10, cpu_mean },
    { 0, "AveCPUFreq", NULL, 10, nothing },
    { 0, "AveDiskRead", NULL, 14, nothing },
    { 0, "AveDiskWrite", NULL, 14, nothing },
    { 0, "AvePages", NULL, 10, nothing },
    { 0, "AveVMSize", NULL, 10, nothing },
    { 0, "BlockID", NULL, 16, nothing },
    { 0, "ConsumedEnergy", NULL, 14, nothing },
    { 0, "ConsumedEnergyRaw", NULL, 17, nothing },
    { 0, "Container", NULL, 19, nothing },
    { 0, "DBIndex", NULL, -10, nothing },
    { 0, "Flags", NULL, 19, nothing },
    { 0, "Group", NULL, 9, group },
    { 0, "Layout", NULL, 9, nothing },
    { 0, "MaxDiskRead", NULL, 12, nothing },
    { 0, "MaxDiskReadNode", NULL, 15, nothing },
    { 0, "MaxDiskReadTask", NULL, 15, nothing },
    { 0, "MaxDiskWrite", NULL, 12, nothing },
    { 0, "MaxDiskWriteNode", NULL, 16, nothing },
    { 0, "MaxDiskWriteTask", NULL, 16, nothing },
    { 0, "MaxPages", NULL, 8, nothing },
    { 0, "MaxPagesNode", NULL, 12, nothing },
    { 0, "MaxPagesTask", NULL, 14, nothing },
    { 0, "MaxRSSNode", NULL, 10, step_node },
    { 0, "MaxRSSTask", NULL, 10, step_task },
    { 0, "MaxVMSize", NULL, 10, nothing },
    { 0, "MaxVMSizeNode", NULL, 14, nothing },
    { 0, "MaxVMSizeTask", NULL, 14, nothing },
    { 0, "McsLabel", NULL, 12, nothing },
    { 0, "MinCPU", NULL, 10, cpu_mean },
    { 0, "MinCPUNode", NULL, 10, step_node },
    { 0, "MinCPUTask", NULL, 10, step_task },
    { 0, "QOSRAW", NULL, 6, nothing },
    { 0, "ReqCPUFreq", NULL, 10, nothing },
    { 0, "ReqCPUFreqGov", NULL, 13, nothing },
    { 0, "ReqCPUFreqMax", NULL, 13, nothing },
    { 0, "ReqCPUFreqMin", NULL, 13, nothing },
    { 0, "ReqNodes", NULL, 8, one },
    { 0, "ReservationId", NULL, 8, nothing },
    { 0, "Reserved", NULL, 10, waited },
    { 0, "ResvCPU", NULL, 10, nothing },
    { 0, "ResvCPURAW", NULL, 10, nothing },
    { 0, "SubmitLine", NULL, 20, nothing },
    { 0, "Suspended", NULL, 10, suspended },
    { 0, "SystemCPU", NULL, 10, nothing },
    { 0, "TRESUsageInAve", NULL, 14, nothing },
    { 0, "TRESUsageInMax", NULL, 14, nothing },
    { 0, "TRESUsageInMaxNode", NULL, 18, nothing },
    { 0, "TRESUsageInMaxTask", NULL, 18, nothing },
    { 0, "TRESUsageInMin", NULL, 14, nothing },
    { 0, "TRESUsageInMinNode", NULL, 18, nothing },
    { 0, "TRESUsageInMinTask", NULL, 18, nothing },
    { 0, "TRESUsageInTot", NULL, 14, nothing },
    { 0, "TRESUsageOutAve", NULL, 15, nothing },
    { 0, "TRESUsageOutMax", NULL, 15, nothing },
    { 0, "TRESUsageOutMaxNode", NULL, 19, nothing },
    { 0, "TRESUsageOutMaxTask", NULL, 19, nothing },
    { 0, "TRESUsageOutMin", NULL, 15, nothing },
    { 0, "TRESUsageOutMinNode", NULL, 19, nothing },
    { 0, "TRESUsageOutMinTask", NULL, 19, nothing },
    { 0, "TRESUsageOutTot", NULL, 15, nothing },
    { 0, "UserCPU", NULL, 10, nothing },
    { 0, "WCKeyID", NULL, 10, nothing },
    { 0, NULL, NULL, 0, NULL },
};

/* ---- node fields ---- */

static void memory_used(struct text *t, const void *row)
{
    const struct slurm_node *n = row;
    text_addf(t, "%" PRIu64, n->mem_used_bytes >> 20);
}

static void machine(struct text *t, const void *row)
{
    const struct slurm_node *n = row;
    text_add(t, n->host);
}

static void state_whole(struct text *t, const void *row)
{
    text_add(t, slurm_node_state(row, false));
}

static void nodes_by_use(struct text *t, const void *row)
{
    const char *now = slurm_node_state(row, false);
    text_add(t, now[0] == 'i' ? "0/1" : now[0] == 'd' ? "0/0" : "1/0");
}

const struct slurm_field slurm_sinfo_rare_fields[] = {
    { 'A', "NodeAI", "NODES(A/I)", 0, nodes_by_use },
    { 'B', "MaxCPUsPerNode", "MAX_CPUS_PER_NODE", 0, unlimited },
    { 'I', "PriorityJobFactor", "PRIO_JOB_FACTOR", 0, one },
    { 'M', "PreemptMode", "PREEMPT_MODE", 0, off },
    { 'O', "CPUsLoad", "CPU_LOAD", 0, not_applicable },
    { 'S', "AllocNodes", "ALLOCNODES", 0, all },
    { 'U', "UserLong", "USER", 0, unknown },
    { 'V', "Cluster", "CLUSTER", 0, machine },
    { 'v', "Version", "VERSION", 0, version },
    { 0, "AllocMem", "ALLOCMEM", 0, memory_used },
    { 0, "Comment", "COMMENT", 0, null },
    { 0, "Extra", "EXTRA", 0, null },
    { 0, "Port", "PORT", 0, zero },
    { 0, "StateComplete", "STATECOMPLETE", 0, state_whole },
    { 0, NULL, NULL, 0, NULL },
};
