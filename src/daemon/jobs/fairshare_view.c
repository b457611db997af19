/* Builds the fair-share report from the scheduler's account tree. */
#include "daemon/daemon.h"

#include "daemon/jobs/jobs.h"

struct report_builder {
    struct daemon *daemon;
    struct fairshare_report *view;
};

static uint32_t depth_of(const struct divvyd_config *c, const char *account)
{
    uint32_t depth = 0;
    const struct config_account *a = divvyd_config_account(c, account);
    for (; a && a->parent; a = divvyd_config_account(c, a->parent))
        depth++;
    return depth;
}

static void add_row(const struct sched_account *a, void *arg)
{
    static const char *const insides[] = { [ACCOUNT_POLICY_USERS] = "users",
                                           [ACCOUNT_POLICY_FIFO] = "fifo",
                                           [ACCOUNT_POLICY_LAS] = "las" };
    struct report_builder *t = arg;
    uint32_t depth = depth_of(&t->daemon->config, a->name);
    *fairshare_report_add(t->view) = (struct fairshare_row){ .account = a->name,
                                                             .parent = a->parent,
                                                             .user = a->user,
                                                             .inside = insides[a->inside],
                                                             .depth = depth + (a->user ? 1 : 0),
                                                             .weight = a->weight,
                                                             .share = a->norm_shares,
                                                             .used_gpu_us = a->used_gpu_us,
                                                             .usage = a->norm_usage,
                                                             .level = a->level,
                                                             .factor = a->factor,
                                                             .rank = a->rank,
                                                             .running_ppm = a->running_ppm,
                                                             .running = a->running,
                                                             .pending = a->pending };
}

void fairshare_fill_view(struct daemon *d, struct fairshare_report *ret)
{
    struct report_builder t = { .daemon = d, .view = ret };
    *ret = (struct fairshare_report){ .half_life_us = d->config.half_life_us };
    sched_each_account(d->sched, clock_now(), add_row, &t);
}
