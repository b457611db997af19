/* Keeps faults that arrive while the database is not writable, as on a full disk. */
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "daemon/health/internal.h"

#define AGAIN_US (5 * CLOCK_SECOND)

struct health_tracker *health_detach(struct daemon *d)
{
    struct health_tracker *kept = mem_new(sizeof *kept);
    kept->logged = d->health->logged;
    for (size_t i = 0; i < d->health->count; i++) {
        struct health_record *p = d->health->list[i], *q = mem_new(sizeof *q);
        ARRAY_ROOM(kept->list, kept->alloc, kept->count + 1);
        kept->list[kept->count++] = q;
        memcpy(q->uuid, p->uuid, sizeof q->uuid);
        q->health = p->health;
        q->count = p->count;
        q->rows = take_ptr(p->rows);
        q->part_count = p->part_count;
        q->parts = take_ptr(p->parts);
        p->count = p->part_count = 0;
    }
    return kept;
}

static bool has_row(const struct health_record *p, const struct fault_row *row)
{
    const struct fault *a = &row->fault;
    for (size_t i = 0; i < p->count; i++) {
        const struct fault *b = &p->rows[i].fault;
        if (a->kind == b->kind && a->number == b->number && a->wall_us == b->wall_us &&
            a->gi == b->gi && a->ci == b->ci)
            return true;
    }
    return false;
}

/*
 * Only XIDs and SXids are kept, since other faults are reported again. Keeping the health avoids
 * repeated notifications.
 */
static void restore(struct health_record *p, struct health_record *q)
{
    for (size_t i = 0; i < q->count; i++) {
        enum fault_kind kind = q->rows[i].fault.kind;
        if ((kind == FAULT_XID || kind == FAULT_SXID) && !has_row(p, &q->rows[i]))
            health_record_add_fault(p, &q->rows[i])->seq = 0;
    }
    p->health = q->health;
    p->part_count = q->part_count;
    free(p->parts);
    p->parts = take_ptr(q->parts);
}

void health_restore(struct daemon *d, struct health_tracker *take)
{
    for (size_t i = 0; i < take->count; i++) {
        struct health_record *q = take->list[i];
        if (d->health)
            restore(health_record_of(d, q->uuid), q);
        free(q->rows);
        free(q->parts);
        free(q);
    }
    if (d->health) {
        d->health->again_boot_us = clock_now().boot_us + AGAIN_US;
        d->health->logged = take->logged; /* or a restart would repeat faults that were cleared */
    }
    free(take->list);
    free(take);
}

void unsaved_faults_write(struct daemon *d)
{
    struct err e = ERR_INIT;
    for (size_t i = 0; i < d->health->count; i++)
        for (size_t k = 0; k < d->health->list[i]->count; k++) {
            struct fault_row *row = &d->health->list[i]->rows[k];
            if (!row->seq && commit_begin_write(d) && store_add_fault(d->store, row, &e) < 0)
                log_line(LOG_ERROR, "cannot save GPU faults: %s", e.text);
        }
}
