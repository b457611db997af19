#include "doctor/doctor.h"

#include "base/cleanup.h"
#include "base/macros.h"
#include "doctor/rules/rules.h"

static const struct rule *const lists[] = { driver_rules,    gpu_rules,     mig_mode_rules,
                                            slice_rules,     session_rules, container_rules,
                                            scheduler_rules, vgpu_rules };

const struct rule *doctor_rule(size_t n)
{
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (const struct rule *r = lists[i]; r->id; r++)
            if (n-- == 0)
                return r;
    return NULL;
}

void doctor_diagnose(const struct facts *f, struct findings *ret)
{
    const struct rule *r;
    for (size_t i = 0; (r = doctor_rule(i)); i++) {
        size_t before = ret->count;
        r->check(f, ret);
        for (; before < ret->count; before++) {
            ret->list[before].id = r->id;
            ret->list[before].severity = r->severity;
        }
    }
    findings_finalize(ret, f->root);
}

void gpu_selection_done(struct gpu_selection *s)
{
    text_done(&s->names);
    text_done(&s->words);
    text_done(&s->numbers);
}

void finding_next_reset(const struct facts *f, struct finding *x, const char *words,
                        const char *ids)
{
    bool held = f->daemon == FACT_YES; /* divvyd has every GPU open, which prevents a reset */
    if (held)
        finding_next(x, "sudo divvy maintenance begin %s", words);
    finding_next(x, "sudo nvidia-smi --gpu-reset -i %s", ids);
    if (held)
        finding_next(x, "sudo divvy maintenance end");
}

void finding_next_reboot(const struct facts *f, struct finding *x)
{
    bool has_jobs = f->daemon == FACT_YES; /* a reboot would end them */
    if (has_jobs)
        finding_next(x, "sudo divvy maintenance begin");
    finding_next(x, "sudo reboot");
    if (has_jobs)
        finding_next(x, "sudo divvy maintenance end");
}

bool gpu_selection_find(const struct facts *f, gpu_test_fn test, struct gpu_selection *ret)
{
    size_t count = 0;
    for (size_t i = 0; i < f->inv.gpu_count; i++)
        count += test(f, i);
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct gpu *c = &f->inv.gpus[i].gpu;
        if (!test(f, i))
            continue;
        if (!ret->count++)
            ret->first = i;
        text_addf(&ret->names, "%sgpu%u",
                  ret->count == 1       ? ""
                  : ret->count == count ? " and "
                                        : ", ",
                  c->ordinal);
        text_addf(&ret->words, "%sgpu%u", ret->count == 1 ? "" : " ", c->ordinal);
        text_addf(&ret->numbers, "%s%u", ret->count == 1 ? "" : ",", c->index);
    }
    return count > 0;
}
