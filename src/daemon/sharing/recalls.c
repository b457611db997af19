/* Warns the jobs whose borrowed memory is needed, and stops those that do not return it. */
#include "daemon/daemon.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "core/gpu/shared_gpu_capacity.h"
#include "core/gpu/unified_memory.h"
#include "core/messages/markers.h"
#include "core/messages/reason.h"
#include "daemon/attempts/attempts.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/job_log.h"
#include "daemon/jobs/jobs.h"
#include "daemon/jobs/stop.h"
#include "daemon/sharing/borrowing.h"
#include "daemon/sharing/internal.h"
#include "daemon/jobs/notes/notes.h"

#define UNSENT                                                                                     \
    "; --recall-signal was not sent, because none of its processes on that GPU handles it"

/* The job's open recall on that GPU, or NULL. */
static const struct borrow_recall *recall_on(const struct job *j, const char *gpu_uuid)
{
    size_t index = j->attempt->shares ? job_share_index(j, gpu_uuid) : SIZE_MAX;
    if (index == SIZE_MAX)
        return NULL;
    const struct borrow_recall *r = &j->attempt->shares->items[index].borrow.recall;
    return r->deadline_us ? r : NULL;
}

static struct reason_clause clause_of(const struct job *j, size_t index, uint64_t used_bytes)
{
    const struct share_record *r = &j->attempt->shares->items[index];
    uint64_t keep = r->borrow.recall.keep_bytes;
    bool known = used_bytes != SHARE_USED_UNKNOWN && used_bytes > keep;
    struct stop s = stop_by_rule(STOP_RECALL);
    return (struct reason_clause){
        .code = job_would_rerun(j, &s) ? REASON_RECALL_REQUEUES : REASON_RECALL_ENDS,
        .gpu = j->attempt->place.items[index].ordinal,
        .job = r->recalled_for,
        .requested = known ? used_bytes - keep : 0,
        .max = keep,
        .until_wall_us = reason_timestamp(r->borrow.recall.deadline_us, clock_now()),
    };
}

/* ---- actions ---- */

/* Any other process could only die of it, as `tee` does, or pass it on, as `timeout` does. */
static bool signal_gpu_processes(const struct job *j, const char *gpu_uuid, int sig)
{
    const struct gpu_record *m = gpus_find(j->daemon, gpu_uuid);
    bool sent = false;
    for (size_t i = 0; m && m->owners && i < m->last.process_count; i++) {
        const struct gpu_process *p = &m->last.processes[i];
        if (m->owners[i] == j->id && gpus_process_catches(p, sig))
            sent |= sharing_signal_process(p->pid, p->start_ticks, sig);
    }
    return sent;
}

/* For --recall-signal. Returns false if the job has one, and no process could be sent it. */
static bool send_signal(const struct job *j, size_t index)
{
    AUTO(job_spec) struct job_spec spec = {};
    struct err e = ERR_INIT;
    struct job_signal signal;
    auto_close int dir = -1;
    if (store_run_spec(j->daemon->store, j->id, &spec, NULL) < 0 || !spec.recall_signal)
        return true;
    int r = job_signal_parse(spec.recall_signal, &signal, &e);
    if (r == 0 && !strchr(spec.recall_signal, ':'))
        return signal_gpu_processes(j, j->attempt->place.items[index].gpu_uuid, signal.signal);
    if (r < 0 || jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, &e) < 0 ||
        jobdir_write_signal(dir, &signal, &e) < 0)
        log_line(LOG_WARN, "cannot signal the recall to job %" PRIu64 ": %s", j->id, e.text);
    return true;
}

/* The note precedes the commit, so no crash can leave a deadline that the job does not know. */
void recall_warn(struct job *j, size_t index, uint64_t used_bytes)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct reason why = { .count = 1, .clauses = { clause_of(j, index, used_bytes) } };
    jobs_name_array_tasks(j->daemon, &why);
    format_reason(&t, &why, clock_now());
    job_log(j, LOG_NOTE, "%s", t.buf);
    auto_free char *note =
        text_fmt(MARKER_JOB_NOTICE " %s%s", t.buf, send_signal(j, index) ? "" : UNSENT);
    attempt_note(j, note);
    job_notify_reason(j, NOTIFICATION_MEMORY, t.buf, &why);
    api_job_changed(j->daemon->api, j->id);
}

void recall_withdraw(struct job *j, size_t index, bool returned)
{
    auto_free char *note =
        text_fmt(returned ? MARKER_JOB_NOTICE " has returned enough of gpu%" PRIu32
                                              "'s memory, and continues"
                          : "the memory that this job borrowed on gpu%" PRIu32
                            " is no longer needed; the warning is withdrawn",
                 j->attempt->place.items[index].ordinal);
    job_log(j, LOG_NOTE, "%s", note);
    job_add_note(j, (struct job_note){ .text = note, .topic = "recall" });
    api_job_changed(j->daemon->api, j->id);
}

/* A failed write reloads the state, and the next decision repeats this. */
void recall_evict(struct job *j, size_t index, uint64_t used_bytes)
{
    struct reason why = { .count = 1, .clauses = { clause_of(j, index, used_bytes) } };
    struct reason_clause *c = &why.clauses[0];
    const struct job *other = jobs_find(j->daemon, c->job);
    struct stop s = stop_by_rule(STOP_RECALL);
    s.for_job = c->job;
    c->code = REASON_RECALL_MISSED;
    if (job_stop(j, &s, &why, NULL) == 0)
        preempt_record(j, c->job, other ? other->user : "");
}

/* ---- views ---- */

int64_t recall_latest_end_us(const struct daemon *d, const struct placement *p)
{
    int64_t latest_us = 0;
    for (size_t k = 0; k < p->count; k++)
        for (size_t i = 0; p->items[k].kind == ALLOCATION_SHARE && i < jobs_active_count(d); i++) {
            const struct borrow_recall *r = recall_on(jobs_active(d, i), p->items[k].gpu_uuid);
            if (r && r->deadline_us > latest_us)
                latest_us = r->deadline_us;
        }
    return latest_us ? latest_us + d->config.kill_wait_us : 0;
}

void recall_delay_start(const struct daemon *d, struct sched_explanation *x)
{
    int64_t end_us = x->expected_placement ? recall_latest_end_us(d, x->expected_placement) : 0;
    if (x->expected_boot_us && end_us > x->expected_boot_us)
        x->expected_boot_us = end_us;
}

static uint64_t used_on(const struct job *j, const struct inventory_gpu *c)
{
    for (size_t i = 0; c && i < c->share_count; i++)
        if (c->shares[i].holder.kind == HOLDER_JOB && c->shares[i].holder.job_id == j->id)
            return c->shares[i].used_bytes;
    return SHARE_USED_UNKNOWN;
}

/* Names the borrowers that were asked to return memory, or are being stopped. */
static void add_wait(const struct job *j, const struct inventory_gpu *c, struct reason *ret)
{
    struct reason_clause wait = { .code = REASON_AWAITS_BORROWED, .gpu = c->gpu.ordinal };
    uint64_t wanted = inventory_committed_bytes(c, INT64_MIN) + inventory_borrowed_bytes(c);
    if (wanted <= sharing_capacity_bytes(&c->gpu))
        return;
    wait.requested = wanted - sharing_capacity_bytes(&c->gpu);
    wait.from_wall_us = reason_timestamp(j->attempt->shares->expected_boot_us, clock_now());
    for (size_t i = 0; i < c->share_count; i++) {
        const struct holder *h = &c->shares[i].holder;
        const struct job *other = h->kind == HOLDER_JOB ? jobs_find(j->daemon, h->job_id) : NULL;
        if (!other || !other->attempt || !c->shares[i].borrowed_bytes ||
            (!recall_on(other, c->gpu.uuid) && other->state != JOB_ENDING))
            continue;
        wait.count += wait.job != 0;
        wait.job = wait.job ? wait.job : other->id;
    }
    reason_add(ret, &wait);
}

bool recall_reason(const struct job *j, struct reason *ret)
{
    const struct attempt *a = j->attempt;
    if (!a || !a->shares)
        return false;
    struct reason why = {};
    for (size_t i = 0; i < a->place.count && !why.count; i++) {
        const char *uuid = a->place.items[i].gpu_uuid;
        const struct inventory_gpu *c =
            inventory_gpu_by_uuid(gpus_cached_inventory(j->daemon), uuid);
        if (j->state == JOB_RUNNING && recall_on(j, uuid))
            why.clauses[why.count++] = clause_of(j, i, used_on(j, c));
        else if (c && job_awaits_memory(j))
            add_wait(j, c, &why);
    }
    if (why.count)
        *ret = why;
    return why.count != 0;
}

static bool may_borrow_somewhere(const struct inventory *inv, const struct request *r)
{
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        if (c->pool == POOL_QUEUE && sharing_can_serve(c, r) &&
            !gpu_model_is_unified(&c->gpu.gpu_model))
            return true;
    }
    return false;
}

char *recall_terms(const struct daemon *d, const struct job_spec *s)
{
    const struct request *r = &s->request;
    struct text t = TEXT_INIT;
    if (r->mem_max_bytes <= r->mem_bytes)
        return s->recall_signal ? text_dup("--recall-signal has no effect without --gpu-mem-max")
                                : NULL;
    if (!may_borrow_somewhere(gpus_cached_inventory(d), r))
        return text_dup("--gpu-mem-max has no effect, because no GPU here can lend this job "
                        "memory; only shared GPUs with memory of their own do");
    text_add(&t, "--gpu-mem-max: on a shared GPU, ");
    text_add_size(&t, r->mem_bytes);
    text_add(&t, " is guaranteed and the job may borrow up to a total of ");
    text_add_size(&t, r->mem_max_bytes);
    text_add(&t, "; if another job needs that memory, this job is warned, and is ");
    text_add(&t, s->attached || s->no_requeue ? "terminated" : "requeued");
    text_add(&t, " unless it returns the memory within ");
    text_add_limit(&t, d->config.sharing.borrow_grace_us);
    return text_take(&t);
}
