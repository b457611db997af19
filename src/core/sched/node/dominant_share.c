#include "core/sched/node/dominant_share.h"

#include "base/macros.h"
#include "core/sched/internal.h"

void sched_expect_gpus(struct sched *s, uint32_t gpus)
{
    s->headroom.gpus = s->policy.dominant_charge ? gpus : 0;
}

static uint64_t in_gpus(const struct sched *s, uint64_t amount, uint64_t all)
{
    return all ? (uint64_t)((double)MIN_OF(amount, all) / (double)all * s->headroom.gpus * PPM) : 0;
}

struct node_share node_share_of(const struct sched *s, const struct node_need *n)
{
    struct sched_amount a = node_amount(s, n);
    return (struct node_share){ { in_gpus(s, a.cpu_milli, s->policy.node.cpu_milli),
                                  in_gpus(s, a.mem_bytes, s->policy.node.mem_bytes) } };
}

struct node_share dominant_share_with_ram(const struct sched *s, const struct job_group *g,
                                          uint64_t reserved_bytes)
{
    struct node_share share = g->node;
    if (reserved_bytes)
        share.ppm[NODE_RAM] = in_gpus(s, reserved_bytes, s->policy.node.mem_bytes);
    return share;
}

static struct node_share charged_share(const struct sched *s, const struct entry *e)
{
    return dominant_share_with_ram(s, e->group,
                                   e->state == ENTRY_RUNNING ? e->run->ram.reserved_bytes : 0);
}

/* Only the part beyond its GPUs is added, so that these keep the cost of their model. */
void dominant_share_set_rate(const struct sched *s, const struct entry *e, uint64_t cost_ppm)
{
    struct running_job *r = e->run;
    uint64_t beyond = MAX_OF(node_share_max(charged_share(s, e)), r->held_ppm) - r->held_ppm;
    e->group->leaf->running_ppm -= r->share_ppm;
    r->cost_ppm = cost_ppm;
    r->share_ppm = (uint64_t)((double)(cost_ppm + beyond) * e->group->qos->charge + 0.5);
    e->group->leaf->running_ppm += r->share_ppm;
}

static void explain(struct node_share share, uint64_t gpu_ppm, struct reason *r)
{
    struct reason_clause c = { .code = REASON_COUNTS_AS, .requested = node_share_max(share) };
    text_fit(c.name, sizeof c.name, c.requested == share.ppm[NODE_RAM] ? "RAM" : "CPU");
    if (c.requested >= gpu_ppm + PPM / 100) /* less would not show */
        reason_add(r, &c);
}

void dominant_share_explain(const struct job_group *g, uint64_t gpu_ppm, struct reason *r)
{
    explain(g->node, gpu_ppm, r);
}

void sched_explain_charge(struct sched *s, const struct inventory *inv, uint64_t id,
                          struct reason *r)
{
    const struct entry *e = entries_get(&s->entries, id);
    if (!e || !node_share_max(charged_share(s, e)))
        return;
    fit_query_refresh(s, inv, e->group->query);
    explain(charged_share(s, e),
            e->state == ENTRY_RUNNING ? e->run->held_ppm : e->group->query->need.dominant_ppm, r);
}
