/* Describes the holder of a GPU or slice in as much detail as fits. */
#include "client/render/holder_format.h"

#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/location/id_prefix.h"
#include "client/render/table.h"

static const struct gpu_process *find_process(const struct inventory_gpu *c, pid_t pid)
{
    for (size_t i = 0; i < c->gpu.process_count; i++)
        if (c->gpu.processes[i].pid == pid)
            return &c->gpu.processes[i];
    return NULL;
}

static void add_process(struct text *t, const struct gpu_process *p, pid_t pid,
                        const struct gpus_view_options *options)
{
    text_addf(t, "pid %d", (int)pid);
    if (!p)
        return;
    auto_free char *name = text_sanitize_for_terminal(p->name);
    const char *user = p->uid != (uid_t)-1 && options->user_name
                           ? options->user_name(p->uid, options->user_arg)
                           : NULL;
    if (name[0])
        text_addf(t, " %s", name);
    if (user)
        text_addf(t, " (%s)", user);
    else if (p->uid != (uid_t)-1)
        text_addf(t, " (uid %u)", (unsigned)p->uid);
}

static void add_job(struct text *t, const struct inventory *inv, const struct holder *h,
                    enum holder_detail detail)
{
    if (!h->job_id) { /* in a node's summary, which names only Slurm's jobs */
        text_add(t, "in use");
        return;
    }
    text_addf(t, "%s%s", h->kind == HOLDER_JOB ? id_prefix("#") : "lease ",
              job_label_of(h->job_id, h->array_id, h->array_index).text);
    if (detail <= HOLDER_DETAIL_USER && h->user[0])
        text_addf(t, " %s", h->user);
    if (detail == HOLDER_DETAIL_FULL && h->name[0])
        text_addf(t, " %s", h->name);
    if (detail <= HOLDER_DETAIL_TIME && h->since_boot_us) {
        text_add(t, " ");
        screen_add_elapsed(t, h->since_boot_us, inv->now.boot_us);
    }
}

static void holder_format(struct text *t, const struct inventory *inv,
                          const struct inventory_gpu *c, const struct holder *h,
                          const struct gpus_view_options *options, enum holder_detail detail)
{
    const struct gpu_process *p;
    switch (h->kind) {
    case HOLDER_NOBODY:
        if (c->gpu.health == GPU_OK && !c->gpu.mig_now && !(c->gpu.known & KNOWN_PROCESSES))
            text_add(t, "processes not known");
        else if (c->pool == POOL_SLURM && c->mode == MODE_WHOLE)
            text_add(t, "no process; Slurm allocates it");
        else if (c->pool == POOL_VGPU && c->gpu.mig_now) /* a VM is not a process of its slice */
            text_add(t, "for vGPUs");
        else
            text_add(t, c->owners_known ? "idle" : "no process");
        break;
    case HOLDER_JOB:
    case HOLDER_LEASE:
        add_job(t, inv, h, detail);
        break;
    case HOLDER_UNMANAGED:
    case HOLDER_UNKNOWN:
        p = find_process(c, h->pid);
        if (detail == HOLDER_DETAIL_MINIMAL)
            text_add(t, "in use");
        else if (!h->pid && h->kind == HOLDER_UNMANAGED)
            text_add(t, "an unlisted process");
        else if (detail == HOLDER_DETAIL_FULL && !p && h->name[0]) /* it has just ended */
            text_addf(t, "pid %d %s", (int)h->pid, h->name);
        else
            add_process(t, detail == HOLDER_DETAIL_FULL ? p : NULL, h->pid, options);
        if (detail == HOLDER_DETAIL_FULL && p && p->job_id)
            text_addf(t, " was started by #%s",
                      job_label_of(p->job_id, p->array_id, p->array_index).text);
        else if (detail == HOLDER_DETAIL_FULL)
            text_add(t, h->kind == HOLDER_UNMANAGED ? " is not a Divvy job" : ", owner unknown");
        break;
    }
}

bool holder_format_to_width(struct text *t, const struct inventory *inv,
                            const struct inventory_gpu *c, const struct holder *h,
                            const struct gpus_view_options *options, size_t wide)
{
    for (int detail = HOLDER_DETAIL_FULL; detail <= HOLDER_DETAIL_MINIMAL; detail++) {
        AUTO(text) struct text try = TEXT_INIT;
        holder_format(&try, inv, c, h, options, (enum holder_detail)detail);
        if (!try.len || text_display_width(try.buf) > wide)
            continue;
        text_add(t, try.buf);
        bool foreign = h->kind == HOLDER_UNMANAGED || h->kind == HOLDER_UNKNOWN;
        return foreign ? detail == HOLDER_DETAIL_FULL : detail <= HOLDER_DETAIL_USER;
    }
    return false;
}

void gpus_add_paused(struct text *t, const struct inventory *inv, const struct inventory_gpu *c)
{
    add_job(t, inv, &c->paused, HOLDER_DETAIL_FULL);
    if (c->paused_count > 1)
        text_addf(t, ", and %u more", c->paused_count - 1);
}

void gpus_add_holder(struct text *t, const struct inventory *inv, const struct inventory_gpu *c,
                     const struct holder *h, const struct gpus_view_options *options)
{
    holder_format(t, inv, c, h, options, HOLDER_DETAIL_FULL);
}
