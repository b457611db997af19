/* What is known of cards and slices: the store, and what each snapshot adds. */
#include "daemon/gpus/state.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "config/gpu_model_file.h"
#include "core/gpu/gpu_address.h"
#include "core/gpu/predict_step.h"

static void wrote(int r, const struct err *e)
{
    if (r < 0)
        log_line(LOG_ERROR, "the store's cards: %s", e->text);
}

struct card_memory *cards_find(const struct daemon *d, const char *uuid)
{
    for (size_t i = 0; i < d->cards->count; i++)
        if (strcmp(d->cards->list[i]->row.uuid, uuid) == 0)
            return d->cards->list[i];
    return NULL;
}

/* What our file says of such cards; NULL: there is none. */
static const struct board *file_of(struct card_memory *m, const char *name, uint32_t pci_device_id)
{
    if (!m->file_sought) {
        struct board *b = mem_new(sizeof *b);
        m->file_sought = true;
        if (board_find_device(name, pci_device_id, b, NULL) == 0)
            m->file = take_ptr(b);
        free(b);
    }
    return m->file;
}

void cards_know_board(const struct daemon *d, struct inventory_card *c)
{
    struct card_memory *m = cards_find(d, c->card.uuid);
    if (c->card.board.key[0] || !m)
        return;
    const struct board *file = file_of(m, c->card.board.name, c->card.board.pci_device_id);
    if (file)
        board_know(&c->card.board, file);
}

/*
 * A card that is lost tells little or nothing of itself. It is what it was when it comes back, so
 * jobs that need it wait, and are not refused.
 */
static void recall_board(struct card_memory *m, struct card *c)
{
    if (c->board.mem_bytes)
        return;
    const struct board *b = m->last.board.mem_bytes ? &m->last.board : file_of(m, m->row.name, 0);
    if (b && c->board.pci_device_id) {
        c->board.mem_bytes = b->mem_bytes;
    } else if (b) {
        c->board = *b;
        memcpy(c->board.name, m->row.name, sizeof c->board.name);
        c->mig_capable = b->activation != MIG_NONE;
    }
}

/* Only the daemon that holds a card's lock hands it out. */
static void lock_card(struct daemon *d, struct card_memory *m)
{
    struct err e = ERR_INIT;
    m->lock_trouble[0] = '\0';
    if (m->row.pool != POOL_QUEUE || m->lock.fd >= 0)
        return;
    if (card_lock_take(&m->lock, d->paths.driver_root, m->row.uuid, "divvyd", &e) < 0)
        (void)snprintf(m->lock_trouble, sizeof m->lock_trouble, "%s",
                       e.text); /* cut when too long */
}

int cards_lock(struct daemon *d, struct card_memory *m, struct err *e)
{
    if (m->lock.fd >= 0)
        return 0;
    int r = card_lock_take(&m->lock, d->paths.driver_root, m->row.uuid, "divvyd", e);
    if (r == 0)
        m->lock_trouble[0] = '\0';
    return r;
}

static struct card_memory *remember(struct daemon *d, const struct card_row *row)
{
    struct card_memory *m = mem_new(sizeof *m);
    m->row = *row;
    m->row.layout = NULL; /* it ends with the callback */
    m->lock.fd = -1;
    kept_give(d->cards, m);
    ARRAY_ROOM(d->cards->list, d->cards->alloc, d->cards->count + 1);
    size_t i = d->cards->count++;
    for (; i > 0 && d->cards->list[i - 1]->row.ordinal > row->ordinal; i--)
        d->cards->list[i] = d->cards->list[i - 1];
    d->cards->list[i] = m;
    lock_card(d, m);
    return m;
}

static int load_card(const struct card_row *row, void *arg)
{
    (void)remember(arg, row); /* it is in the list now */
    return 0;
}

static int load_slice(const struct slice_row *row, void *arg)
{
    struct daemon *d = arg;
    ARRAY_ROOM(d->cards->slices, d->cards->slice_alloc, d->cards->slice_count + 1);
    d->cards->slices[d->cards->slice_count++] = *row;
    return 0;
}

int cards_load(struct daemon *d, struct err *e)
{
    int r = store_each_card(d->store, load_card, d, e);
    for (size_t i = 0; r == 0 && i < d->cards->count; i++)
        r = card_file_said(d->store, d->cards->list[i]->row.uuid, &d->cards->list[i]->said, e);
    return r < 0 ? r : store_each_slice(d->store, load_slice, d, e);
}

void cards_done(struct daemon *d)
{
    kept_take(d->cards);
    for (size_t i = 0; i < d->cards->count; i++) {
        card_lock_done(&d->cards->list[i]->lock);
        card_done(&d->cards->list[i]->last);
        free(d->cards->list[i]->owners);
        free(d->cards->list[i]->file);
        free(d->cards->list[i]);
    }
    free(d->cards->list);
    free(d->cards->slices);
    d->cards->list = NULL;
    d->cards->slices = NULL;
    d->cards->count = d->cards->alloc = d->cards->slice_count = d->cards->slice_alloc = 0;
    inventory_done(&d->cards->inventory);
}

/* ---- slices and their generations ---- */

struct slice_row *cards_slice(const struct daemon *d, const char *uuid, uint32_t gi, uint32_t ci)
{
    for (size_t i = 0; i < d->cards->slice_count; i++)
        if (d->cards->slices[i].gi == gi && d->cards->slices[i].ci == ci &&
            strcmp(d->cards->slices[i].card_uuid, uuid) == 0)
            return &d->cards->slices[i];
    return NULL;
}

uint64_t cards_generation(const struct daemon *d, const char *card_uuid, uint32_t gi, uint32_t ci)
{
    const struct slice_row *row = cards_slice(d, card_uuid, gi, ci);
    return row ? row->generation : 0;
}

static void end_row(struct daemon *d, struct slice_row *row)
{
    struct err e = ERR_INIT;
    if (!turn_write(d))
        return;
    wrote(store_end_slice(d->store, row->generation, clock_now(), &e), &e);
    *row = d->cards->slices[--d->cards->slice_count];
}

static void add_row(struct daemon *d, const struct card *c, const struct slice *s, bool adopted,
                    uint64_t job_id)
{
    struct err e = ERR_INIT;
    AUTO(text) struct text profile = TEXT_INIT;
    struct slice_row row = { .gi = s->gi,
                             .ci = s->ci,
                             .profile_id = s->profile_id,
                             .start = s->start,
                             .units = s->units,
                             .ci_profile_id = s->ci_profile_id,
                             .ci_start = s->ci_start,
                             .ci_slices = s->ci_slices,
                             .adopted = adopted,
                             .job_id = job_id };
    if (!turn_write(d))
        return;
    memcpy(row.card_uuid, c->uuid, sizeof row.card_uuid);
    memcpy(row.uuid, s->uuid, sizeof row.uuid);
    slice_add_profile(&profile, c, s);
    (void)snprintf(row.profile, sizeof row.profile, "%s",
                   profile.buf); /* both sizes are the same */
    struct now now = clock_now();
    row.made_wall_us = now.wall_us;
    int r = store_add_slice(d->store, &row, now, &row.generation, &e);
    wrote(r, &e);
    if (r == 0)
        (void)load_slice(&row, d); /* cannot fail */
}

void cards_claim_slice(struct daemon *d, const struct card_memory *m, const struct slice *s,
                       uint64_t job_id)
{
    const struct slice_row *row = cards_slice(d, m->last.uuid, s->gi, s->ci);
    if (!row || !row->adopted)
        return;
    end_row(d, &d->cards->slices[row - d->cards->slices]);
    add_row(d, &m->last, s, false, job_id);
    cards_changed(d);
}

static bool row_is(const struct slice_row *row, const struct slice *s)
{
    return row->profile_id == s->profile_id && row->start == s->start &&
           row->ci_start == s->ci_start && row->ci_slices == s->ci_slices;
}

/* What the driver shows against what the store knows: others may cut, too. */
static void reconcile_slices(struct daemon *d, const struct card_memory *m)
{
    const struct card *c = &m->last;
    AUTO(text) struct text gone = TEXT_INIT, found = TEXT_INIT;
    if (c->health != CARD_OK || (c->mig_now && !(c->known & KNOW_SLICES)))
        return;
    for (size_t i = d->cards->slice_count; i > 0; i--) {
        struct slice_row *row = &d->cards->slices[i - 1];
        if (strcmp(row->card_uuid, c->uuid) != 0)
            continue;
        const struct slice *s = card_slice(c, row->gi, row->ci);
        if (s && row_is(row, s))
            continue;
        hands_gone(d, m, row, &gone);
        end_row(d, row);
    }
    for (size_t i = 0; i < c->slice_count; i++) {
        if (c->slices[i].ci == NOT_AN_INSTANCE ||
            cards_slice(d, c->uuid, c->slices[i].gi, c->slices[i].ci))
            continue;
        add_row(d, c, &c->slices[i], true, 0);
        text_add(&found, found.len ? "," : "");
        address_add(&found, c, &c->slices[i]);
    }
    hands_tell(d, m, &gone, &found);
}

void cards_step_done(struct daemon *d, const struct step *s, uint64_t job_id)
{
    struct card_memory *m = cards_find(d, s->card_uuid);
    if (!m)
        return;
    card_expect(&m->last, s);
    m->changed_boot_us = clock_now().boot_us;
    d->cards->stale = true;
    if (s->kind == STEP_CI_CREATE) {
        const struct slice *made = card_slice(&m->last, s->gi, s->ci);
        if (made && !cards_slice(d, s->card_uuid, s->gi, s->ci))
            add_row(d, &m->last, made, false, job_id);
        return;
    }
    for (size_t i = d->cards->slice_count; i > 0; i--) {
        struct slice_row *row = &d->cards->slices[i - 1];
        if (strcmp(row->card_uuid, s->card_uuid) == 0 && !card_slice(&m->last, row->gi, row->ci))
            end_row(d, row);
    }
}

/* ---- snapshots ---- */

static struct card_memory *see_card(struct daemon *d, const struct card *c)
{
    struct err e = ERR_INIT;
    struct card_row row;
    struct card_memory *m = cards_find(d, c->uuid);
    bool known = m && m->seen && strcmp(m->row.bus_id, c->bus_id) == 0;
    if (known || !turn_write(d))
        return m;
    struct config_card first = divvyd_config_card(&d->config, c->uuid, c->bus_id);
    int r = store_see_card(d->store, c, (enum card_pool)first.pool, (enum card_mode)first.mode,
                           clock_now(), &row, &e);
    wrote(r, &e);
    if (r < 0)
        return m;
    if (!m) {
        m = remember(d, &row);
        card_file_decided(d, m);
        return m;
    }
    m->row = row;
    card_file_follow(d, m);
    lock_card(d, m);
    return m;
}

/* A failed listing is no evidence that a slice is gone. */
static void keep_last_slices(const struct card_memory *m, struct card *c)
{
    for (size_t i = 0; i < m->last.slice_count; i++) {
        struct slice *s = card_add_slice(c);
        *s = m->last.slices[i];
        s->mem_known = s->load_known = false;
        s->meters = (struct meters){ .known = 0 };
    }
}

/* Prefers recorded placements to inferred ones; all or none, because a mix could overlap. */
static void recall_placements(const struct daemon *d, struct card *c)
{
    for (size_t i = 0; i < c->slice_count; i++) {
        const struct slice *s = &c->slices[i];
        const struct slice_row *row = cards_slice(d, c->uuid, s->gi, s->ci);
        if (!row || row->profile_id != s->profile_id || strcmp(row->uuid, s->uuid) != 0)
            return;
    }
    for (size_t i = 0; i < c->slice_count; i++) {
        struct slice *s = &c->slices[i];
        const struct slice_row *row = cards_slice(d, c->uuid, s->gi, s->ci);
        s->start = row->start;
        s->ci_start = row->ci_start;
    }
    card_sort_slices(c);
}

/* Puts what one card showed into the picture, unless it is older than what we did to it. */
static void take_card(struct daemon *d, struct card *c, struct now taken)
{
    struct card_memory *m = see_card(d, c);
    if (!m)
        return;
    m->present = true;
    m->fell_off = c->health == CARD_LOST;
    if (m->changing)
        return; /* a snapshot is asked for when its step is answered */
    if (m->changed_boot_us && taken.boot_us <= m->changed_boot_us) {
        children_refresh(&d->cards->children);
        return;
    }
    m->quarantine_stays |= m->row.quarantine[0] && !m->silent && c->health == CARD_OK;
    c->xid_last = m->last.xid_last; /* no snapshot has it */
    if (c->health != CARD_OK)
        recall_board(m, c);
    else if (c->slices_fixed)
        recall_placements(d, c);
    else if (c->mig_now && !(c->known & KNOW_SLICES))
        keep_last_slices(m, c);
    card_done(&m->last);
    m->last = *c;
    memset(c, 0, sizeof *c);
    m->last.ordinal = m->row.ordinal;
    m->seen = true;
    free(take_ptr(m->owners)); /* its processes are others now: owners_claim */
}

/*
 * A card that is not enumerated any more keeps its number. If the driver lists a GPU that it refuses
 * to identify (`refused`, else NULL), that may be this one, so it does not count as lost.
 */
static void miss_card(struct card_memory *m, const struct card *refused)
{
    struct card *c = &m->last;
    if (!m->seen) {
        memcpy(c->uuid, m->row.uuid, sizeof c->uuid);
        memcpy(c->bus_id, m->row.bus_id, sizeof c->bus_id);
        memcpy(c->board.name, m->row.name, sizeof c->board.name);
        c->minor = UINT32_MAX;
        c->numa_node = -1;
        c->ordinal = m->row.ordinal;
        recall_board(m, c);
    }
    c->health = m->silent ? CARD_UNRESPONSIVE : CARD_LOST;
    c->known = 0;
    (void)snprintf(c->trouble, sizeof c->trouble, "%s",
                   m->silent ? "a call to the driver about it did not come back; it is left alone"
                   : m->seen ? "the driver does not list it any more"
                             : "the driver does not list it");
    if (refused && !m->silent && !m->fell_off) {
        c->health = refused->health;
        memcpy(c->trouble, refused->trouble, sizeof c->trouble);
    }
    m->seen = true;
}

/* A lost card may have lost its UUID, too: then its place on the bus says which it was. */
static void name_lost_card(const struct daemon *d, struct card *c)
{
    for (size_t i = 0; !c->uuid[0] && i < d->cards->count; i++)
        if (c->bus_id[0] && strcmp(d->cards->list[i]->row.bus_id, c->bus_id) == 0)
            memcpy(c->uuid, d->cards->list[i]->row.uuid, sizeof c->uuid);
}

/* Once for each change. Of silence cards_silent tells. */
static void tell_health(struct card_memory *m)
{
    const struct card *c = &m->last;
    if (c->health == m->told || c->health == CARD_UNRESPONSIVE)
        return;
    if (c->health == CARD_OK)
        log_line(LOG_NOTE, "gpu%u works again", m->row.ordinal);
    else
        log_line(LOG_WARN, "gpu%u is %s%s%s", m->row.ordinal, card_health_word(c->health),
                 c->trouble[0] ? ": " : "", c->trouble);
    m->told = c->health;
}

int cards_unknown(const struct daemon *d, struct err *e)
{
    if (d->cards->trouble[0])
        return err_set(e, -EAGAIN, "the cards are not known yet: %s", d->cards->trouble);
    return err_set(e, -EAGAIN,
                   "the cards are not known yet; try again in a moment (the driver starts faster "
                   "with nvidia-persistenced)");
}

void cards_take(struct daemon *d, struct snapshot *take)
{
    if (!d->cards->came)
        d->look_soon = true; /* what was to be launched can be bound from now on */
    d->cards->came = true;
    d->cards->taken = take->taken;
    d->cards->trouble[0] = '\0';
    memcpy(d->cards->driver_version, take->driver_version, sizeof d->cards->driver_version);
    memcpy(d->cards->cuda_version, take->cuda_version, sizeof d->cards->cuda_version);
    for (size_t i = 0; i < d->cards->count; i++)
        d->cards->list[i]->present = false;
    const struct card *refused = NULL;
    for (size_t i = 0; i < take->card_count; i++) {
        name_lost_card(d, &take->cards[i]);
        if (take->cards[i].uuid[0])
            take_card(d, &take->cards[i], take->taken);
        else if (take->cards[i].health == CARD_HIDDEN || take->cards[i].health == CARD_UNRESPONSIVE)
            refused = &take->cards[i];
    }
    for (size_t i = 0; i < d->cards->count; i++) {
        if (!d->cards->list[i]->present)
            miss_card(d->cards->list[i], refused);
        if (card_lock_is_lost(&d->cards->list[i]->lock)) { /* as with another driver's root */
            card_lock_done(&d->cards->list[i]->lock);
            lock_card(d, d->cards->list[i]);
        }
        if (d->cards->list[i]->lock_trouble[0])
            lock_card(d, d->cards->list[i]); /* whoever has it may be gone */
    }
    snapshot_done(take);
    for (size_t i = 0; i < d->cards->count; i++)
        tell_health(d->cards->list[i]);
    cards_changed(d);
}

void cards_reconcile(struct daemon *d)
{
    for (size_t i = 0; i < d->cards->count; i++)
        if (!d->cards->list[i]->changing)
            reconcile_slices(d, d->cards->list[i]);
    d->cards->compared = true;
}

void cards_release(struct daemon *d, struct card_memory *m)
{
    struct err e = ERR_INIT;
    log_line(LOG_NOTE, "gpu%u takes jobs again", m->row.ordinal);
    m->row.quarantine[0] = '\0';
    m->quarantine_stays = false;
    if (turn_write(d))
        wrote(store_set_card_quarantine(d->store, m->row.uuid, "", &e), &e);
}

void cards_silent(struct daemon *d, const struct driver_skip *card, bool silent)
{
    for (size_t i = 0; i < d->cards->count; i++) {
        struct card_memory *m = d->cards->list[i];
        if (!(card->uuid[0] && strcmp(card->uuid, m->row.uuid) == 0) &&
            !(card->bus_id[0] && strcmp(card->bus_id, m->row.bus_id) == 0))
            continue;
        log_line(LOG_WARN, "gpu%u %s", m->row.ordinal,
                 silent ? "does not answer the driver and is left out" : "answers again");
        m->silent = silent;
        if (silent)
            m->last.health = CARD_UNRESPONSIVE;
        else if (m->row.quarantine[0] && !m->quarantine_stays)
            cards_release(d, m); /* nothing was known of a step on it: the next snapshot tells */
    }
    cards_changed(d);
}

void cards_quarantine(struct daemon *d, const char *uuid, const char *why)
{
    struct err e = ERR_INIT;
    struct card_memory *m = cards_find(d, uuid);
    char cut[sizeof m->row.quarantine];
    (void)snprintf(cut, sizeof cut, "%s", why); /* cut when too long */
    if (!m || strcmp(m->row.quarantine, cut) == 0)
        return; /* said already */
    memcpy(m->row.quarantine, cut, sizeof cut);
    log_line(LOG_ERROR, "gpu%u takes no more jobs: %s", m->row.ordinal, why);
    if (turn_write(d))
        wrote(store_set_card_quarantine(d->store, uuid, m->row.quarantine, &e), &e);
    d->cards->stale = true;
}

void cards_no_turn(struct daemon *d, const char *uuid)
{
    struct err e = ERR_INIT;
    struct card_memory *m = cards_find(d, uuid);
    if (!m || m->row.no_turn)
        return;
    m->row.no_turn = true;
    if (turn_write(d))
        wrote(store_set_card_no_turn(d->store, uuid, &e), &e);
    d->cards->stale = true;
}

/* ---- who is on them ---- */

bool cards_is_on(const struct gpu_process *p, const struct placed *item)
{
    return item->kind != PART_SLICE || (p->gi == item->gi && p->ci == item->ci);
}

bool cards_in_place(const struct place *place, const char *card_uuid, const struct gpu_process *p)
{
    for (size_t i = 0; i < place->count; i++)
        if (strcmp(place->items[i].card_uuid, card_uuid) == 0 &&
            (p->gi == NOT_AN_INSTANCE || cards_is_on(p, &place->items[i])))
            return true;
    return false;
}

uint64_t cards_job_of(const struct daemon *d, const char *card_uuid, pid_t pid)
{
    const struct card_memory *m = cards_find(d, card_uuid);
    for (size_t i = 0; pid && m && m->owners && i < m->last.process_count; i++)
        if (m->last.processes[i].pid == pid)
            return m->owners[i];
    return 0;
}

/* Is any process on that part of the card, by a snapshot that is young enough? */
static bool placed_clear(const struct daemon *d, const struct placed *item, uint64_t job_id,
                         int64_t since_boot_us)
{
    const struct card_memory *m = cards_find(d, item->card_uuid);
    if (!m || m->last.health != CARD_OK)
        return true; /* nothing can be asked of it, and it takes no job */
    if (d->cards->taken.boot_us <= since_boot_us)
        return false;
    for (size_t i = 0; i < m->last.process_count && m->owners; i++) {
        const struct gpu_process *p = &m->last.processes[i];
        bool counts = item->kind == PART_SHARE ? m->owners[i] == job_id : m->owners[i] != 0;
        if (cards_is_on(p, item) && counts)
            return false;
    }
    return true;
}

bool cards_clear(const struct daemon *d, const struct place *p, uint64_t job_id,
                 int64_t since_boot_us)
{
    for (size_t i = 0; i < p->count; i++)
        if (!d->cards->trouble[0] && !placed_clear(d, &p->items[i], job_id, since_boot_us))
            return false;
    return true;
}

/* ---- pool and mode ---- */

static int check_mode(const struct card_memory *m, int mode, struct err *e)
{
    if (mode == MODE_SLICES && m->seen && m->last.health == CARD_OK && !m->last.mig_capable)
        return err_set(e, -EINVAL, "gpu%u (%s) has no MIG; its modes are whole and shared",
                       m->row.ordinal, board_short_name(&m->last.board));
    if (mode == MODE_SHARED && m->last.known & KNOW_COMPUTE_MODE && m->last.settings.compute_mode)
        return err_set(e, -EINVAL,
                       "gpu%u lets only one program in (its compute mode), and so nobody can share "
                       "it; first: nvidia-smi -i %s -c DEFAULT",
                       m->row.ordinal, m->row.uuid);
    return 0;
}

static int set_pool(struct daemon *d, struct card_memory *m, enum card_pool pool, struct err *e)
{
    struct err busy = ERR_INIT;
    int r = 0;
    if (pool == POOL_QUEUE && m->lock.fd < 0)
        r = card_lock_take(&m->lock, d->paths.driver_root, m->row.uuid, "divvyd", &busy);
    if (r < 0)
        return err_set(e, r, "gpu%u stays in pool %s: %s", m->row.ordinal,
                       card_pool_word(m->row.pool), busy.text);
    r = store_set_card_pool(d->store, m->row.uuid, pool, e);
    if (r < 0)
        return r;
    m->row.pool = pool;
    m->lock_trouble[0] = '\0';
    if (pool == POOL_QUEUE && m->row.quarantine[0])
        cards_release(d, m); /* whoever puts it back has looked at it */
    return 0;
}

int cards_set(struct daemon *d, uint32_t ordinal, int pool, int mode, struct err *e)
{
    struct card_memory *m = NULL;
    for (size_t i = 0; i < d->cards->count; i++)
        if (d->cards->list[i]->row.ordinal == ordinal)
            m = d->cards->list[i];
    if (!m)
        return err_set(e, -ENOENT, "there is no gpu%u here; divvy gpus shows what there is",
                       ordinal);
    if (!turn_write(d))
        return turn_refused(d, e);
    int r = card_file_check(d, m, pool, mode, e);
    if (r == 0)
        r = check_mode(m, mode, e);
    if (r == 0 && pool >= 0)
        r = set_pool(d, m, (enum card_pool)pool, e);
    if (r == 0 && mode >= 0) {
        r = store_set_card_mode(d->store, m->row.uuid, (enum card_mode)mode, e);
        if (r == 0)
            m->row.mode = (enum card_mode)mode;
    }
    if (r == 0)
        card_file_decided(d, m);
    cards_changed(d);
    return r;
}
