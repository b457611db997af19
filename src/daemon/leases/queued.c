/*
 * Leases that wait for their slices. Slurm admits a job when enough memory units are free on the
 * node, but they may be spread over several GPUs or placements. The job's lease then reserves the
 * placement that becomes free first, and later leases go around it.
 */
#include <errno.h>
#include <string.h>

#include "daemon/gpus/gpus.h"
#include "daemon/leases/state.h"
#include "core/plan/multi_request.h"

#define UNSERVABLE_US CLOCK_MINUTE /* outlasts a MIG mode change or a GPU reset */

static bool reserve(struct daemon *d, const struct request *requests, size_t count, uint64_t id,
                    struct place *ret)
{
    const struct inventory *inv = cards_now(d);
    auto_free enum card_ban *bans = mem_new((inv->card_count + 1) * sizeof *bans);
    struct place_rules rules = { .bans = bans, .no_shares = true, .slices_of_all = true };
    for (size_t i = 0; i < inv->card_count; i++)
        bans[i] = inv->cards[i].pool == POOL_SLURM ? BAN_NOTHING : BAN_ALL;
    place_done(ret);
    *ret = (struct place){ .items = NULL };
    return mixed_reserve(inv, &(struct mixed){ requests, count, &rules }, id, ret);
}

int leases_check_mix(struct daemon *d, const struct lease_order *o, struct err *e)
{
    AUTO(place) struct place place = { .items = NULL };
    struct request all[LEASE_REQUESTS_MAX];
    size_t count = lease_requests(o, all);
    if (count == 1 || reserve(d, all, count, UINT64_MAX, &place))
        return 0;
    for (size_t i = 0; i < count; i++)
        if (!reserve(d, &all[i], 1, UINT64_MAX, &place))
            return 0; /* the GPUs are unavailable, which may pass */
    return err_set(e, -EINVAL,
                   "these slices do not fit together on the GPUs of this node; "
                   "divvy profiles shows where each profile can be placed");
}

void leasing_reserve(struct daemon *d, struct leasing *l)
{
    struct request all[LEASE_REQUESTS_MAX];
    size_t count = lease_requests(&l->lease.order, all);
    int64_t now_us = clock_now().boot_us;
    if (reserve(d, all, count, l->lease.id, &l->reserved))
        l->unservable_boot_us = 0;
    else if (!l->unservable_boot_us)
        l->unservable_boot_us = now_us;
    else if (!l->lease.used && now_us - l->unservable_boot_us > UNSERVABLE_US)
        l->back = true; /* Slurm requeues the job, which may then go to another node */
}

void leases_keep_reserved(const struct daemon *d, const struct lease_key *key,
                          const struct inventory *inv, struct place_kept *kept)
{
    const struct leasing *own = leasing_of(d, key);
    for (size_t i = 0; i < d->leases->count && d->leases->list[i] != own; i++) {
        const struct leasing *l = d->leases->list[i];
        if (l->lease.state != LEASE_WAITING || l->cut.open)
            continue;
        for (size_t k = 0; k < l->reserved.count; k++) {
            const struct placed *p = &l->reserved.items[k];
            const struct inventory_card *c = inventory_uuid(inv, p->card_uuid);
            if (!c)
                continue;
            kept[c - inv->cards].whole = true;
            occupancy_add_units(&kept[c - inv->cards].more, p->start, p->units);
        }
    }
}
