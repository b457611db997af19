/* Rules about GPUs in MIG mode whose slices are missing or unusable. */
#include "base/cleanup.h"
#include "doctor/rules/rules.h"

#include "core/gpu/gpu_address.h"

static bool is_empty(const struct facts *f, size_t i)
{
    const struct gpu *c = &f->inv.gpus[i].gpu;
    return c->health == GPU_OK && c->mig_now && c->mig_pending && (c->known & KNOWN_SLICES) &&
           !c->slice_count && !c->vgpu && !facts_is_managed(f, c);
}

/* Appends the largest profile that fits twice, as a list for -cgi: "3g.40gb,3g.40gb". */
static void add_halves(const struct gpu_model *b, struct text *t)
{
    const struct profile *best = NULL;
    for (uint32_t i = 0; i < b->profile_count; i++) {
        const struct profile *p = &b->profiles[i];
        if (p->max == 2 && (!best || p->slices > best->slices))
            best = p;
    }
    if (best)
        text_addf(t, "%s,%s", best->name, best->name);
}

static void mig_empty(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    AUTO(text) struct text halves = TEXT_INIT;
    if (f->daemon == FACT_YES && !f->managed.gpu_count)
        return; /* divvyd listed no GPUs, but may manage this one */
    if (!gpu_selection_find(f, is_empty, &s))
        return;
    struct finding *x =
        finding_add(ret, "%s %s in MIG mode and %s no slices, so nobody can use %s", s.names.buf,
                    ONE_OR_MORE(s.count, "is", "are"), ONE_OR_MORE(s.count, "has", "have"),
                    ONE_OR_MORE(s.count, "it", "them"));
    finding_why(
        x,
        "A reboot or reset removes the slices but keeps the mode. Create slices, or disable MIG:");
    add_halves(&f->inv.gpus[s.first].gpu.gpu_model, &halves);
    if (halves.len)
        finding_next(x, "sudo nvidia-smi mig -i %s -cgi %s -C", s.numbers.buf, halves.buf);
    finding_next(x, "sudo nvidia-smi -i %s -mig 0", s.numbers.buf);
}

/* One finding per GPU, because instance IDs are per GPU. */
static void no_compute(const struct facts *f, struct findings *ret)
{
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct gpu *c = &f->inv.gpus[i].gpu;
        AUTO(text) struct text names = TEXT_INIT;
        AUTO(text) struct text ids = TEXT_INIT;
        for (size_t k = 0; k < c->slice_count; k++) {
            if (c->slices[k].ci != NOT_AN_INSTANCE)
                continue;
            text_add(&names, names.len ? ", " : "");
            address_add_text(&names, c, &c->slices[k]);
            text_addf(&ids, "%s%u", ids.len ? "," : "", c->slices[k].gi);
        }
        if (!ids.len || c->vgpu || facts_is_managed(f, c)) /* a guest creates its own */
            continue;
        struct finding *x = finding_add(ret, "no program can use %s", names.buf);
        finding_why(x, "A GPU instance needs a compute instance in it, which 'nvidia-smi mig -cgi' "
                       "creates only with -C.");
        finding_next(x, "sudo nvidia-smi mig -i %u -gi %s -cci", c->index, ids.buf);
    }
}

static bool has_unnamed_profile(const struct facts *f, size_t i)
{
    const struct gpu_model *b = &f->inv.gpus[i].gpu.gpu_model;
    for (uint32_t k = 0; k < b->profile_count; k++)
        if (!b->profiles[k].name[0])
            return true;
    return false;
}

static void unnamed_profiles(const struct facts *f, struct findings *ret)
{
    AUTO(gpu_selection) struct gpu_selection s = GPU_SELECTION_INIT;
    if (!gpu_selection_find(f, has_unnamed_profile, &s))
        return;
    struct finding *x =
        finding_add(ret, "the driver reports MIG profiles of %s without a name", s.names.buf);
    finding_why(x,
                "Jobs and layouts cannot ask for these profiles. Install another driver than %s, "
                "and report the fault to Divvy's maintainers with a support bundle:",
                f->inv.driver_version);
    finding_next(x, "sudo divvy doctor --bundle snapshot.tar");
}

const struct rule slice_rules[] = {
    { "profile-without-name", SEVERITY_TROUBLE, unnamed_profiles },
    { "mig-empty", SEVERITY_TROUBLE, mig_empty },
    { "slice-without-compute", SEVERITY_TROUBLE, no_compute },
    { NULL },
};
