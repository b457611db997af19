/* What only this divvyd knows of a card: it outlives a picture that is thrown away and read again. */
#include "daemon/gpus/state.h"

#include <stdlib.h>
#include <string.h>

struct card_kept {
    char uuid[CARD_UUID_SIZE];
    bool silent, quarantine_stays, memory_held;
    enum card_health told;
    struct card_xid xids[CARD_XIDS_MAX];
};

void kept_take(struct cards *c)
{
    free(c->kept);
    c->kept = mem_new((c->count + 1) * sizeof *c->kept);
    c->kept_count = c->count;
    for (size_t i = 0; i < c->count; i++) {
        const struct card_memory *m = c->list[i];
        struct card_kept *k = &c->kept[i];
        *k = (struct card_kept){ .silent = m->silent,
                                 .quarantine_stays = m->quarantine_stays,
                                 .memory_held = m->memory_held,
                                 .told = m->told };
        memcpy(k->uuid, m->row.uuid, sizeof k->uuid);
        memcpy(k->xids, m->xids, sizeof k->xids);
    }
}

void kept_give(const struct cards *c, struct card_memory *m)
{
    for (size_t i = 0; i < c->kept_count; i++) {
        const struct card_kept *k = &c->kept[i];
        if (strcmp(k->uuid, m->row.uuid) != 0)
            continue;
        m->silent = k->silent;
        m->quarantine_stays = k->quarantine_stays && m->row.quarantine[0];
        m->memory_held = k->memory_held;
        m->told = k->told;
        memcpy(m->xids, k->xids, sizeof m->xids);
        m->last.xid_last = m->xids[0].xid; /* the newest */
    }
}
