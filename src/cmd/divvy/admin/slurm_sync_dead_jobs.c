/*
 * `divvy slurm sync`: ends the jobs that Slurm still counts as running after this node's reboot.
 *
 * slurmctld requeues a batch job that is missing from slurmd's registration, but not in the first
 * 20 seconds after its own start, and it asks for the next registration after half an hour. It never
 * ends an interactive job whose srun has died too.
 */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/divvy/admin/slurm_sync.h"
#include "slurm/client/program.h"
#include "slurm/conf/slurmd_process.h"

#define SEARCH_US (12 * CLOCK_SECOND) /* the second search is after those 20 seconds */
#define REGISTRATIONS_MAX 10          /* a job on several nodes may really outlive the reboot */

struct running_job {
    char id[21];
    int64_t start_s;
    unsigned batch, nodes;
};

static bool parse_job(const char *line, struct running_job *ret)
{
    return sscanf(line, "%20[0-9] %" SCNd64 " %u %u", ret->id, &ret->start_s, &ret->batch,
                  &ret->nodes) == 4;
}

/* By the controller's clock, like a job's start. 0: unknown. */
static int64_t registered_boot_s(const struct slurm_sync_state *s)
{
    const char *argv[] = { "scontrol", "-o", "show", "node", s->node, NULL };
    AUTO(slurm_output) struct slurm_output shown = { NULL };
    struct err e = ERR_INIT;
    if (slurm_program_run((char *const *)argv, NULL, NULL, &shown, &e) < 0)
        return 0;
    auto_free char *boot = sync_value(shown.out, " BootTime=");
    return strtoll(boot, NULL, 10);
}

/* An allocation that was made on another machine can start new steps after the reboot. */
static bool has_process(struct running_job *job)
{
    auto_free char *pids = NULL, *column = text_fmt(" %s ", job->id);
    char *argv[] = { (char *)"scontrol", (char *)"listpids", job->id, NULL };
    return sync_command(argv, &pids, NULL) == 0 && strstr(pids, column);
}

static void cancel_if_dead(const struct slurm_sync_state *s, struct running_job *job)
{
    struct err e = ERR_INIT;
    if (job->batch || job->nodes != 1)
        return;
    if (job->start_s >= registered_boot_s(s) || has_process(job))
        return;
    printf("%s  job %s: is cancelled, because the reboot ended its processes\n", s->node, job->id);
    if (sync_command((char *[]){ (char *)"scancel", job->id, NULL }, NULL, &e) < 0)
        subcommand_note("%s", e.text);
}

/* SIGHUP is what `systemctl reload slurmd` sends. Running jobs are not affected. */
static void register_again(struct slurm_sync_state *s)
{
    pid_t slurmd = slurmd_process_find().pid;
    if (!slurmd || kill(slurmd, SIGHUP) < 0)
        return;
    printf("%s  slurmd registers again, because jobs from before the boot count as running\n",
           s->node);
    s->dead_jobs.done = ++s->dead_jobs.registrations == REGISTRATIONS_MAX;
}

static void search(struct slurm_sync_state *s, int64_t boot_s)
{
    auto_free char *node = text_fmt("--nodelist=%s", s->node);
    const char *argv[] = { "squeue", "--local",
                           "-ah",    "--states=running,suspended",
                           node,     "--Format=JobID,StartTime,BatchFlag,NumNodes",
                           NULL };
    AUTO(slurm_output) struct slurm_output jobs = { NULL };
    struct err e = ERR_INIT;
    bool found = false;
    if (slurm_program_run((char *const *)argv, NULL, NULL, &jobs, &e) < 0)
        return; /* slurmctld may start later */
    for (char *rest = jobs.out, *line; (line = strsep(&rest, "\n"));) {
        struct running_job job;
        if (!parse_job(line, &job) || job.start_s >= boot_s)
            continue;
        found = true;
        cancel_if_dead(s, &job);
    }
    s->dead_jobs.done = !found;
    if (found)
        register_again(s);
    (void)fflush(stdout); /* the reader may be gone */
}

void sync_dead_jobs(struct slurm_sync_state *s)
{
    struct now now = clock_now();
    if (s->dead_jobs.done || now.boot_us - s->dead_jobs.searched_boot_us < SEARCH_US)
        return;
    search(s, (now.wall_us - now.boot_us) / CLOCK_SECOND);
    s->dead_jobs.searched_boot_us = clock_now().boot_us;
}
