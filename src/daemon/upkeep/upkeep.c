#include "daemon/upkeep/upkeep.h"

#include <stdlib.h>

#include "base/disk.h"
#include "base/log.h"
#include "daemon/daemon.h"
#include "daemon/jobs/jobs.h"
#include "jobdir/spare.h"
#include "store/reserve.h"

struct upkeep {
    int64_t prune_boot_us; /* next search for expired records */
    size_t spare_attempts; /* attempts that the spare files were last created for */
    bool disk_full;        /* as last logged */
};

#define PRUNE_US (10 * CLOCK_MINUTE)
#define PRUNE_ROWS 200 /* so many a turn: nobody waits for it */

/* Forgets jobs that ended longer ago than divvy.yaml's `retention`, a few at a time. */
static void prune(struct daemon *d)
{
    struct err e = ERR_INIT;
    struct now now = clock_now();
    if (now.boot_us < d->upkeep->prune_boot_us || !turn_write(d))
        return;
    struct now before = { .boot_us = now.boot_us - d->config.retention_us,
                          .wall_us = now.wall_us - d->config.retention_us };
    int n = store_prune(d->store, before, PRUNE_ROWS, &e);
    int32_t day = day_of(now.wall_us - d->config.usage_retention_us);
    int old = n < 0 ? n : store_prune_ledger(d->store, day, PRUNE_ROWS, &e);
    if (n < 0 || old < 0)
        log_line(LOG_ERROR, "cannot delete old jobs: %s", e.text);
    d->upkeep->prune_boot_us = now.boot_us + (n == PRUNE_ROWS || old >= PRUNE_ROWS ? 0 : PRUNE_US);
}

static void fill_spares(struct daemon *d)
{
    d->upkeep->spare_attempts = jobs_active_count(d);
    if (d->upkeep->spare_attempts)
        spare_fill(d->paths.jobs, d->upkeep->spare_attempts);
}

static void log_disk_change(struct daemon *d)
{
    bool full = disk_is_full(d->paths.state);
    if (full && !d->upkeep->disk_full)
        log_line(LOG_ERROR, "the disk of %s is full; no job is accepted or started",
                 d->paths.state);
    else if (!full && d->upkeep->disk_full)
        log_line(LOG_NOTE, "the disk of %s has free space again", d->paths.state);
    d->upkeep->disk_full = full;
}

void upkeep_open(struct daemon *d)
{
    d->upkeep = mem_new(sizeof *d->upkeep);
    store_reserve_space(d->store);
}

void upkeep_close(struct daemon *d)
{
    free(take_ptr(d->upkeep));
}

void upkeep_poll(struct daemon *d)
{
    store_reserve_space(d->store);
    fill_spares(d);
    log_disk_change(d);
    prune(d);
}

void upkeep_before_launch(struct daemon *d)
{
    if (jobs_active_count(d) > d->upkeep->spare_attempts)
        fill_spares(d);
}
