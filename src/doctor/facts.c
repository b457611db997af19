#include "doctor/facts.h"

#include <stdlib.h>
#include <string.h>

#include "base/strv.h"
#include "core/job/job.h"

const char *const facts_tools[] = { "nvidia-smi",     "nvidia-modprobe", "nvidia-ctk", "docker",
                                    "podman",         "dracut",          "apt",        "dnf",
                                    "ubuntu-drivers", "divvy",           NULL };

void facts_done(struct facts *f)
{
    for (size_t i = 0; f->keepers && i < f->inv.card_count; i++)
        free(f->keepers[i].list);
    free(f->keepers);
    inventory_done(&f->inv);
    inventory_done(&f->managed);
    free(f->devices);
    strv_free(f->bound);
    strv_free(f->missing_nodes);
    strv_free(f->programs);
    strv_free(f->tools);
    free(f->daemon_trouble);
    free(f->config_warning);
    free(f->disk_shortage);
    free(f->cdi);
    free(f->cdi_path);
    strv_free(f->slurm.files);
    strv_free(f->slurm.missing);
    strv_free(f->slurm.gres_types);
    strv_free(f->kubelet.devices);
    strv_free(f->unseen);
    *f = (struct facts)FACTS_INIT;
}

bool strv_has(char *const *v, const char *word)
{
    for (size_t i = 0; v && v[i]; i++)
        if (strcmp(v[i], word) == 0)
            return true;
    return false;
}

bool facts_runs(const struct facts *f, const char *comm)
{
    return strv_has(f->programs, comm);
}

bool facts_installed(const struct facts *f, const char *tool)
{
    return strv_has(f->tools, tool);
}

size_t facts_gpus(const struct facts *f, const char *driver)
{
    size_t n = 0;
    for (size_t i = 0; i < f->device_count; i++) {
        const struct pci_device *d = &f->devices[i];
        n += d->pci_class >> 8 == 3 && (!driver || strcmp(d->driver, driver) == 0);
    }
    return n;
}

unsigned facts_branch(const struct facts *f)
{
    const char *version = f->inv.driver_version[0] ? f->inv.driver_version : f->module;
    return (unsigned)strtoul(version, NULL, 10); /* "": 0 */
}

bool facts_managed(const struct facts *f, const struct card *c)
{
    const struct inventory_card *own = inventory_uuid(&f->managed, c->uuid);
    return own && own->pool != POOL_OFF;
}

bool facts_queued(const struct facts *f, const struct card *c)
{
    const struct inventory_card *own = inventory_uuid(&f->managed, c->uuid);
    return own && own->pool == POOL_QUEUE;
}

size_t facts_parts(const struct facts *f)
{
    size_t n = 0;
    for (size_t i = 0; i < f->inv.card_count; i++) {
        const struct card *c = &f->inv.cards[i].card;
        n += !c->mig_now;
        for (size_t k = 0; c->mig_now && k < c->slice_count; k++)
            n += c->slices[k].ci != NOT_AN_INSTANCE;
    }
    return n;
}

void facts_name_cards(struct facts *f)
{
    bool nameless = false;
    for (size_t i = 0; i < f->inv.card_count; i++)
        nameless = nameless || !f->inv.cards[i].card.bus_id[0];
    for (size_t i = 0; i < f->inv.card_count; i++) {
        struct card *c = &f->inv.cards[i].card;
        const struct inventory_card *own = inventory_uuid(&f->managed, c->uuid);
        if (own)
            c->ordinal = own->card.ordinal;
        else if (nameless)
            c->ordinal = c->index; /* NVML counts in the same order */
    }
}

struct keeper *keepers_add(struct keepers *k)
{
    ARRAY_ROOM(k->list, k->alloc, k->count + 1);
    return &k->list[k->count++];
}
