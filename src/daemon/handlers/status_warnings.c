/*
 * What the administrator should look at, for `divvy status`: what the configuration says and
 * hardly means, and what divvyd cannot put right by itself. Whoever finds more adds his line to
 * remarks_now.
 */
#include "daemon/handlers/state.h"

#include "base/disk.h"
#include "base/log.h"
#include "config/lint.h"
#include "daemon/handlers/dcgm_counters_file.h"
#include "daemon/gpus/gpus.h"
#include "daemon/reconfig/mode_services.h"
#include "daemon/health/health.h"
#include "daemon/reload/reload.h"
#include "daemon/unmanaged/unmanaged.h"
#include "daemon/housekeeping/housekeeping.h"
#include "core/metrics/dcgm.h"

/* Nothing can be submitted or started any more when it is gone. */
static void room_doubts(const struct daemon *d, struct remarks *ret)
{
    auto_free char *shortage = disk_shortage(d->paths.state);
    if (shortage)
        remarks_add(ret, "disk_full", "%s; when it is full, jobs cannot be submitted or started",
                    shortage);
}

/* An operator set it by hand, or it was so before the card was shared. */
static void exclusive_doubts(const struct inventory *inv, struct remarks *ret)
{
    for (size_t i = 0; i < inv->card_count; i++) {
        const struct inventory_card *c = &inv->cards[i];
        if (c->mode == MODE_SHARED && c->card.known & KNOW_COMPUTE_MODE &&
            c->card.settings.compute_mode && inventory_card_free(c))
            remarks_add(ret, "shared_exclusive",
                        "gpu%u is shared, but its compute mode lets only one program in; run: "
                        "nvidia-smi -i %s -c DEFAULT",
                        c->card.ordinal, c->card.uuid);
    }
}

void remarks_now(const struct daemon *d, struct remarks *ret)
{
    uint64_t cards = 0;
    for (size_t i = 0; i < cards_count(d); i++)
        cards += cards_at(d, i)->row.pool == POOL_QUEUE;
    size_t before = ret->count;
    reload_add_warning(d, ret);
    bool current = ret->count == before; /* otherwise the file may already have the advised lines */
    remarks_add_all(ret, &d->config.remarks);
    if (current && !d->private_root) /* there nobody else could wait */
        doubts_add(&d->config, cards, ret);
    for (size_t i = 0; i < cards_count(d); i++)
        card_file_doubts(&d->config, &cards_at(d, i)->row, &cards_at(d, i)->said, ret);
    const struct inventory *inv = cards_inventory(d);
    if (cards_seen(d))
        doubts_add_absent(&d->config, inv, ret);
    for (size_t i = 0; d->config.dcgm_names && i < inv->card_count; i++)
        if (card_mode_cuts(inv->cards[i].mode))
            dcgm_add_doubt(ret, inv->cards[i].card.ordinal, &inv->cards[i].card.board);
    counters_file_add_warnings(d->config.dcgm_counters, ret);
    room_doubts(d, ret);
    upkeep_add_remarks(d, ret);
    exclusive_doubts(inv, ret);
    strangers_remarks(d, ret);
    mode_services_doubts(d, ret);
    health_doubts(d, ret);
}

void remarks_log(const struct remarks *r)
{
    for (size_t i = 0; i < r->count; i++)
        log_line(LOG_WARN, "%s", r->list[i].text);
}
