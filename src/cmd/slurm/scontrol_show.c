#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/arch.h"
#include "base/macros.h"
#include "cmd/slurm/scontrol.h"
#include "core/job/job_array.h"
#include "slurm/format/job_values.h"

/* Appends a multi-line record, joining its lines if `one_line` is set. */
static void add_record(struct text *t, const struct text *record, bool one_line)
{
    for (const char *p = record->buf; *p; p++) {
        if (*p != '\n' || !one_line) {
            text_addn(t, p, 1);
            continue;
        }
        text_add(t, " ");
        p += strspn(p + 1, " ");
    }
    text_add(t, one_line ? "\n" : "\n\n");
}

/* Appends user-supplied text, which may contain newlines or terminal control characters. */
static void add_word(struct text *t, const char *words)
{
    auto_free char *word = text_dup(words);
    text_make_printable(word);
    text_add(t, word);
}

static void add_file(struct text *t, const struct job_view *v,
                     void (*add)(struct text *t, const struct job_view *v))
{
    AUTO(text) struct text path = TEXT_INIT;
    add(&path, v);
    add_word(t, path.buf);
}

static void add_array(struct text *t, const struct job_view *v)
{
    if (!v->array_id)
        return;
    text_addf(t, " ArrayJobId=%" PRIu64 " ArrayTaskId=", v->array_id);
    if (v->indices)
        text_add(t, v->indices);
    else
        text_addf(t, "%u", v->array_index);
    if (v->array_max)
        text_addf(t, "%s%.0u ArrayTaskThrottle=%u", v->indices ? "%" : "",
                  v->indices ? v->array_max : 0, v->array_max);
}

static void add_times(struct text *t, const struct slurm_job *j)
{
    const struct job_view *v = j->v;
    text_add(t, "\n   RunTime=");
    slurm_add_sacct_duration(t, job_view_limit_used_us(v, j->now_wall_us));
    text_add(t, " TimeLimit=");
    if (v->limit_us)
        slurm_add_sacct_duration(t, v->limit_us);
    else
        text_add(t, "UNLIMITED");
    text_add(t, " TimeMin=N/A\n   SubmitTime=");
    slurm_add_timestamp(t, v->submit_wall_us, "Unknown");
    text_add(t, " EligibleTime=");
    slurm_add_timestamp(t, slurm_eligible_us(v), "Unknown");
    text_add(t, "\n   AccrueTime=");
    slurm_add_timestamp(t, v->submit_wall_us, "Unknown");
    text_add(t, "\n   StartTime=");
    slurm_add_timestamp(t, v->start_wall_us ? v->start_wall_us : v->expected_start_wall_us,
                        "Unknown");
    text_add(t, " EndTime=");
    slurm_add_timestamp(t, slurm_end_us(v), "Unknown");
    text_add(t, " Deadline=");
    slurm_add_timestamp(t, v->deadline_wall_us, "N/A");
    text_add(t, "\n   SuspendTime=None SecsPreSuspend=0 LastSchedEval=");
    slurm_add_timestamp(t, v->start_wall_us ? v->start_wall_us : j->now_wall_us, "Unknown");
    text_add(t, " Scheduler=Main");
}

/* Appends the line of --details, with the GPUs' numbers as in nvidia-smi. */
static void add_allocation(struct text *t, const struct slurm_job *j)
{
    const struct placement *p = &j->v->place;
    if (!p->count || job_state_ended(j->v->state))
        return;
    text_addf(t, "\n   JOB_GRES=gpu:%zu\n     Nodes=%s Mem=%" PRIu64 " GRES=gpu:%zu(IDX:",
              (size_t)p->count, j->host, slurm_memory(j->v) >> 20, (size_t)p->count);
    for (size_t i = 0; i < p->count; i++)
        text_addf(t, "%s%" PRIu32, i ? "," : "", p->items[i].ordinal);
    text_add(t, ")");
}

static void add_needs(struct text *t, const struct slurm_job *j, bool details)
{
    const struct job_view *v = j->v;
    AUTO(text) struct text gres = TEXT_INIT;
    const char *host = v->start_wall_us ? j->host : "";
    uint32_t tasks = slurm_tasks(v);
    uint64_t cpus = slurm_cpus(v);
    text_addf(t,
              "\n   Partition=" SLURM_PARTITION " AllocNode:Sid=%s:0"
              "\n   ReqNodeList=(null) ExcNodeList=(null)\n   NodeList=%s",
              j->host, host);
    if (host[0])
        text_addf(t, "\n   BatchHost=%s", host);
    text_addf(t,
              "\n   NumNodes=1 NumCPUs=%" PRIu64 " NumTasks=%u CPUs/Task=%" PRIu64
              " ReqB:S:C:T=0:0:*:*\n   TRES=",
              cpus, tasks, slurm_cpus_per_task(v));
    slurm_add_tres(t, v);
    text_add(t, "\n   Socks/Node=* NtasksPerN:B:S:C=0:0:*:* CoreSpec=*");
    if (details)
        add_allocation(t, j);
    text_addf(t, "\n   MinCPUsNode=%" PRIu64 " MinMemoryNode=", cpus);
    slurm_add_size(t, slurm_memory(v));
    text_add(t, " MinTmpDiskNode=0\n   Features=(null) DelayBoot=00:00:00"
                "\n   OverSubscribe=OK Contiguous=0 Licenses=(null) Network=(null)");
    slurm_add_request(&gres, &v->request);
    if (v->argv) {
        text_add(t, "\n   Command=");
        add_word(t, slurm_command(v));
        text_add(t, "\n   WorkDir=");
        add_word(t, v->cwd ? v->cwd : "(null)");
        if (v->comment) {
            text_add(t, "\n   Comment=");
            add_word(t, v->comment);
        }
        text_add(t, "\n   StdErr=");
        add_file(t, v, slurm_add_error);
        text_add(t, "\n   StdIn=/dev/null\n   StdOut=");
        add_file(t, v, slurm_add_output);
    }
    text_add(t, "\n   Power=");
    if (gres.len)
        text_addf(t, "\n   TresPerNode=gres:%s", gres.buf);
    text_add(t, "\n   ");
}

void scontrol_add_job(struct text *t, const struct slurm_job *j, bool one_line, bool details)
{
    const struct job_view *v = j->v;
    AUTO(text) struct text r = TEXT_INIT;
    const char *user = v->user ? v->user : "nobody";
    text_addf(&r, "JobId=%" PRIu64, v->id);
    add_array(&r, v);
    text_add(&r, " JobName=");
    add_word(&r, v->name ? v->name : "");
    text_addf(&r,
              "\n   UserId=%s(%u) GroupId=%s(%u) MCS_label=N/A"
              "\n   Priority=%d Nice=%u Account=%s QOS=%s\n   JobState=%s Reason=%s Dependency=%s"
              "\n   Requeue=%d Restarts=%u BatchFlag=%d Reboot=0 ExitCode=",
              user, (unsigned)v->uid, j->group(v->gid), (unsigned)v->gid, v->hold ? 0 : 1, v->nice,
              v->account ? v->account : "(null)", v->qos && v->qos[0] ? v->qos : "normal",
              slurm_state(v, v->state), slurm_reason(v), v->dependency ? v->dependency : "(null)",
              !v->no_requeue && !v->attached, slurm_restarts(v), !v->attached);
    slurm_add_exit(&r, &v->exit);
    add_times(&r, j);
    add_needs(&r, j, details);
    add_record(t, &r, one_line);
}

/* ---- node, partition and configuration ---- */

void scontrol_add_node(struct text *t, const struct slurm_node *n, bool one_line)
{
    AUTO(text) struct text r = TEXT_INIT;
    AUTO(text) struct text state = TEXT_INIT;
    uint64_t cpus = n->cpu_milli / 1000, used = (n->cpu_used_milli + 999) / 1000;
    for (const char *p = slurm_node_state(n, false); *p; p++)
        text_addf(&state, "%c", *p - 'a' + 'A');
    text_addf(&r,
              "NodeName=%s Arch=" ARCH_NAME " CoresPerSocket=1 \n   CPUAlloc=%" PRIu64
              " CPUEfctv=%" PRIu64 " CPUTot=%" PRIu64 " CPULoad=N/A\n   AvailableFeatures=(null)"
              "\n   ActiveFeatures=(null)\n   Gres=%s\n   NodeAddr=%s NodeHostName=%s Version=%s",
              n->host, used, cpus, cpus, n->gres.len ? n->gres.buf : "(null)", n->host, n->host,
              SLURM_EMULATED_VERSION);
    text_addf(&r,
              "\n   RealMemory=%" PRIu64 " AllocMem=%" PRIu64 " FreeMem=%" PRIu64
              " Sockets=%" PRIu64
              " Boards=1\n   State=%s ThreadsPerCore=1 TmpDisk=0 Weight=1 Owner=N/A MCS_label=N/A"
              "\n   Partitions=" SLURM_PARTITION " \n   CfgTRES=",
              n->mem_bytes >> 20, n->mem_used_bytes >> 20,
              n->mem_bytes > n->mem_used_bytes ? (n->mem_bytes - n->mem_used_bytes) >> 20 : 0, cpus,
              state.buf);
    slurm_add_node_tres(&r, n, false, "");
    text_add(&r, "\n   AllocTRES=");
    slurm_add_node_tres(&r, n, true, "");
    add_record(t, &r, one_line);
}

static char *partition_time(int64_t us, const char *none)
{
    struct text t = TEXT_INIT;
    if (us)
        slurm_add_sacct_duration(&t, us);
    else
        text_add(&t, none);
    return text_take(&t);
}

void scontrol_add_partition(struct text *t, const struct slurm_node *n, bool one_line)
{
    AUTO(text) struct text r = TEXT_INIT;
    uint64_t cpus = n->cpu_milli / 1000;
    auto_free char *default_time = partition_time(n->default_time_us, "NONE");
    auto_free char *max_time = partition_time(n->max_time_us, "UNLIMITED");
    text_addf(
        &r,
        "PartitionName=" SLURM_PARTITION "\n   AllowGroups=ALL AllowAccounts=ALL AllowQos=ALL"
        "\n   AllocNodes=ALL Default=YES QoS=N/A\n   DefaultTime=%s DisableRootJobs=NO "
        "ExclusiveUser=NO GraceTime=0 Hidden=NO\n   MaxNodes=1 MaxTime=%s MinNodes=0 "
        "LLN=NO MaxCPUsPerNode=UNLIMITED\n   Nodes=%s\n   PriorityJobFactor=1 PriorityTier=1 "
        "RootOnly=NO ReqResv=NO OverSubscribe=NO\n   OverTimeLimit=NONE PreemptMode=OFF"
        "\n   State=UP TotalCPUs=%" PRIu64 " TotalNodes=1 SelectTypeParameters=NONE"
        "\n   JobDefaults=(null)\n   DefMemPerNode=UNLIMITED MaxMemPerNode=UNLIMITED\n   TRES=",
        default_time, max_time, n->host, cpus);
    slurm_add_node_tres(&r, n, false, "node=1,");
    add_record(t, &r, one_line);
}

void scontrol_add_config(struct text *t, const struct slurm_node *n)
{
    auto_free char *max = text_fmt("%u", JOB_ARRAY_TASKS_MAX + 1);
    auto_free char *keeps = text_fmt("%d sec", SLURM_MIN_JOB_AGE_S);
    const struct {
        const char *key, *value;
    } lines[] = {
        { "ClusterName", n->host },
        { "GresTypes", "gpu" },
        { "MaxArraySize", max },
        { "MinJobAge", keeps },
        { "SelectType", "select/cons_tres" },
        { "SLURM_VERSION", SLURM_EMULATED_VERSION },
        { "SlurmctldHost[0]", n->host },
    };
    text_add(t, "Configuration data as of ");
    slurm_add_timestamp(t, n->now_wall_us, "Unknown");
    text_add(t, "\n");
    for (size_t i = 0; i < ARRAY_LEN(lines); i++)
        text_addf(t, "%-23s = %s\n", lines[i].key, lines[i].value);
    text_add(t, "\n");
}
