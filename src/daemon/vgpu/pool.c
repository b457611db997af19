/* Moves GPUs into and out of pool vgpu, and marks their saved state in the inventory. */
#include <string.h>

#include "base/log.h"
#include "daemon/vgpu/internal.h"

/* Other holders may be the processes of VMs that already run on it. */
static bool has_job_or_lease(const struct inventory_gpu *c)
{
    const struct inventory_allocation *a;
    for (size_t i = 0; (a = inventory_allocation(c, i)); i++)
        if (a->holder.kind == HOLDER_JOB || a->holder.kind == HOLDER_LEASE)
            return true;
    return c->paused_count;
}

static int check_entry(const struct daemon *d, const struct inventory_gpu *c, struct err *e)
{
    uint32_t n = c->gpu.ordinal;
    if (!c->gpu.vgpu)
        return err_set(e, -ENOTSUP,
                       "gpu%u stays in pool %s, because it is not under NVIDIA's vGPU manager; "
                       "install the vGPU host driver, and check it with divvy doctor --vgpu",
                       n, gpu_pool_name(c->pool));
    if (has_job_or_lease(c) || reconfig_affects_gpu(d, c->gpu.uuid))
        return err_set(e, -EBUSY,
                       "gpu%u is in use; to move it when it is idle, run: divvy pool gpu%u vgpu "
                       "--when-free",
                       n, n);
    return 0;
}

/* Without the vGPU manager there are no vGPUs, and the saved ones could not be removed. */
static int check_exit(const struct daemon *d, const struct inventory_gpu *c, struct err *e)
{
    const struct vgpu_host *h = c->gpu.vgpu;
    const struct saved_gpu *saved = saved_gpus_find(&d->vgpus->saved, c->gpu.uuid);
    size_t count = !h ? 0 : h->count + (saved ? vgpu_count_missing(h, saved->host) : 0);
    if (saved_gpus_find(&d->vgpus->running.next, c->gpu.uuid))
        return err_set(e, -EBUSY, "the vGPUs of gpu%u are being changed; try again",
                       c->gpu.ordinal);
    if (count)
        return err_set(e, -EBUSY,
                       "gpu%u stays in pool vgpu, because it has %zu vGPU%s; divvy vgpu lists "
                       "them, and divvy vgpu remove removes them",
                       c->gpu.ordinal, count, count == 1 ? "" : "s");
    return 0;
}

int vgpus_check_pool(struct daemon *d, uint32_t ordinal, enum gpu_pool pool, struct err *e)
{
    const struct inventory_gpu *c = inventory_gpu(gpus_current_inventory(d), ordinal);
    if (!c)
        return pool == POOL_VGPU && !gpus_have_snapshot(d) ? gpus_no_snapshot_error(d, e) : 0;
    if (c->pool == pool)
        return 0;
    return pool == POOL_VGPU      ? check_entry(d, c, e)
           : c->pool == POOL_VGPU ? check_exit(d, c, e)
                                  : 0;
}

void vgpus_pool_changed(struct daemon *d)
{
    struct saved_gpus *saved = &d->vgpus->saved;
    size_t before = saved->count;
    for (size_t i = before; i > 0; i--) {
        const struct gpu_record *m = gpus_find(d, saved->list[i - 1].uuid);
        if (m && (m->row.pool == POOL_VGPU || m->ignored))
            continue;
        vgpu_host_free(saved->list[i - 1].host);
        saved->list[i - 1] = saved->list[--saved->count];
    }
    if (saved->count != before)
        vgpus_write_saved(d);
}

static void mark_gpu(const struct saved_gpu *g, struct vgpu_host *h)
{
    for (size_t i = 0; i < h->count; i++) {
        const struct vgpu *saved = vgpu_find_same(g->host, &h->vgpus[i]);
        h->vgpus[i].persistent = saved != NULL;
        if (saved)
            memcpy(h->vgpus[i].user, saved->user, sizeof saved->user);
    }
    h->missing = vgpu_count_missing(h, g->host);
    if (vgpu_needs_restore(h, g->host))
        text_fit(h->restore_error, sizeof h->restore_error, g->error);
}

/* divvy.yaml can move a GPU with vGPUs to any pool, and other programs can create them there. */
static void keep_jobs_off(struct inventory_gpu *c)
{
    if (c->pool != POOL_VGPU && c->pool != POOL_OFF && c->gpu.vgpu && c->gpu.vgpu->count &&
        !c->reserved[0])
        text_fit(c->reserved, sizeof c->reserved, "it has vGPUs; divvy vgpu lists them");
}

/* The inventory shows a GPU as it will be after the running plan. */
void vgpus_mark(struct daemon *d)
{
    struct inventory *inv = gpus_cached_inventory(d);
    for (size_t i = 0; d->vgpus && i < inv->gpu_count; i++) {
        struct inventory_gpu *c = &inv->gpus[i];
        keep_jobs_off(c);
        if (c->pool != POOL_VGPU || !c->gpu.vgpu)
            continue;
        const struct saved_gpu *next = saved_gpus_find(&d->vgpus->running.next, c->gpu.uuid);
        const struct saved_gpu *saved = saved_gpus_find(&d->vgpus->saved, c->gpu.uuid);
        bool forward = next && d->vgpus->reconfig.apply.state == APPLY_RUNNING;
        if (forward || saved)
            mark_gpu(forward ? next : saved, c->gpu.vgpu);
    }
}

void vgpus_reclaim_gpus(struct daemon *d)
{
    const struct saved_gpus *saved = &d->vgpus->saved;
    d->vgpus->reclaiming = !gpus_have_snapshot(d);
    for (size_t i = 0; i < saved->count; i++) {
        struct err e = ERR_INIT;
        const struct gpu_record *m = gpus_find(d, saved->list[i].uuid);
        if (!m || m->ignored || m->row.pool == POOL_VGPU || !saved->list[i].host->count)
            continue;
        if (gpus_set_pool_and_mode(d, m->row.ordinal, POOL_VGPU, -1, &e) < 0)
            log_line(LOG_ERROR, "gpu%u has vGPUs, but is not in pool vgpu: %s", m->row.ordinal,
                     e.text);
        else
            log_line(LOG_WARN, "gpu%u stays in pool vgpu, because it has vGPUs", m->row.ordinal);
    }
}
