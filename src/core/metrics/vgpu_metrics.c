#include "core/metrics/vgpu_metrics.h"

#include "base/macros.h"
#include "core/metrics/gpu_metrics.h"

/* Adds the vGPU's sample, if it has one. `labels` identifies the vGPU, and may be extended. */
typedef void sample_fn(struct metrics *m, struct text *labels, const struct vgpu *v);

static void add_info(struct metrics *m, struct text *labels, const struct vgpu *v)
{
    metrics_label(labels, "type", v->type);
    if (v->user[0])
        metrics_label(labels, "user", v->user);
    if (v->active && vgpu_vm_label(v)[0])
        metrics_label(labels, "vm", vgpu_vm_label(v));
    metrics_row(m, labels->buf, 1);
}

static void add_active(struct metrics *m, struct text *labels, const struct vgpu *v)
{
    metrics_row(m, labels->buf, v->active);
}

static void add_license(struct metrics *m, struct text *labels, const struct vgpu *v)
{
    const char *state = vgpu_license_name(v->license);
    metrics_label(labels, "state", state ? state : "unknown");
    if (v->active)
        metrics_row(m, labels->buf, 1);
}

static void add_memory(struct metrics *m, struct text *labels, const struct vgpu *v)
{
    if (v->mem_bytes)
        metrics_row_u64(m, labels->buf, v->mem_bytes);
}

static void add_memory_used(struct metrics *m, struct text *labels, const struct vgpu *v)
{
    if (v->active && v->mem_used_bytes != UINT64_MAX)
        metrics_row_u64(m, labels->buf, v->mem_used_bytes);
}

static void add_utilization(struct metrics *m, struct text *labels, const struct vgpu *v)
{
    if (v->active && v->load_percent != VGPU_NONE)
        metrics_row(m, labels->buf, v->load_percent / 100.0);
}

static const struct family {
    const char *name, *help;
    sample_fn *add;
} families[] = {
    { "divvy_vgpu_info", "The type, user and VM of each vGPU.", add_info },
    { "divvy_vgpu_active", "1 while a VM is running on the vGPU.", add_active },
    { "divvy_vgpu_license", "1 for the license state of each running guest.", add_license },
    { "divvy_vgpu_memory_bytes", "The framebuffer size of the vGPU.", add_memory },
    { "divvy_vgpu_memory_used_bytes", "Framebuffer that the guest is using.", add_memory_used },
    { "divvy_vgpu_utilization_ratio", "Fraction of time that the guest computes.",
      add_utilization },
};

static void add_family(struct metrics *m, const struct family *f, const struct inventory *inv)
{
    AUTO(text) struct text labels = TEXT_INIT;
    metrics_family(m, f->name, METRICS_GAUGE, f->help);
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct gpu *c = &inv->gpus[i].gpu;
        for (size_t k = 0; c->vgpu && k < c->vgpu->count; k++) {
            gpu_metrics_labels(c, &labels);
            metrics_label(&labels, "vgpu", vgpu_id(&c->vgpu->vgpus[k]));
            f->add(m, &labels, &c->vgpu->vgpus[k]);
        }
    }
}

static void add_missing(struct metrics *m, const struct inventory *inv)
{
    AUTO(text) struct text labels = TEXT_INIT;
    metrics_family(m, "divvy_vgpus_missing", METRICS_GAUGE,
                   "Persistent vGPUs that do not exist now, for each GPU in the pool vgpu.");
    for (const struct inventory_gpu *c = inv->gpus; c < inv->gpus + inv->gpu_count; c++) {
        gpu_metrics_labels(&c->gpu, &labels);
        if (c->pool == POOL_VGPU && c->gpu.vgpu)
            metrics_row_u64(m, labels.buf, c->gpu.vgpu->missing);
    }
}

void vgpu_metrics(struct metrics *m, const struct inventory *inv)
{
    bool any = false;
    for (size_t i = 0; inv && i < inv->gpu_count; i++)
        any = any || inv->gpus[i].gpu.vgpu;
    if (!any)
        return;
    for (size_t i = 0; i < ARRAY_LEN(families); i++)
        add_family(m, &families[i], inv);
    add_missing(m, inv);
}
