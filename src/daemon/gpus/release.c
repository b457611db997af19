/* Releases some GPUs for maintenance, while the driver workers keep serving the others. */
#include "daemon/gpus/internal.h"

#include "base/parse/pci_address.h"
#include "base/strv.h"

#define WORDS_PER_GPU 2 /* --ignore ADDRESS */

static char **released_options(const struct daemon *d)
{
    size_t words = d->gpus->released_count * WORDS_PER_GPU;
    return d->child_options + strv_count(d->child_options) - words;
}

bool release_covers(const struct daemon *d, const struct gpu_record *m)
{
    return d->gpus->released_count && pci_address_in(released_options(d), m->row.bus_id);
}

void gpus_release_at_start(struct daemon *d, char *const *uuids)
{
    for (char **word = released_options(d); *word; word++)
        free(take_ptr(*word));
    d->gpus->released_count = 0;
    for (; uuids && *uuids; uuids++) {
        const struct gpu_record *m = gpus_find(d, *uuids);
        if (!m)
            continue;
        strv_add(&d->child_options, "--ignore");
        strv_add(&d->child_options, m->row.bus_id);
        d->gpus->released_count++;
    }
}

void gpus_release(struct daemon *d, char *const *uuids)
{
    if (!uuids && !d->gpus->released_count)
        return;
    if (!uuids)
        d->gpus->compared = false; /* a reset has destroyed their slices, as a reboot does */
    gpus_release_at_start(d, uuids);
    driver_workers_replace(&d->gpus->children, d->child_options);
}
