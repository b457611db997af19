/*
 * What divvy.yaml says of a card, against what the card is. The file speaks when a card is
 * new; afterwards `divvy pool` and `divvy mode` do, or, with `cards: {managed: yes}`, the file
 * again at each start. So that a file which was changed since is noticed, the store keeps what it
 * said when the card's pool and mode were decided last.
 */
#include "daemon/daemon.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "config/lint.h"
#include "daemon/gpus/gpus.h"

static char *key_of(const char *uuid)
{
    return text_fmt("card_file:%s", uuid);
}

/* A card of an older store was decided by the built-in values, as far as anybody knows. */
int card_file_said(struct store *s, const char *uuid, struct config_card *ret, struct err *e)
{
    auto_free char *key = key_of(uuid);
    auto_free char *words = NULL;
    enum card_pool pool;
    enum card_mode mode;
    *ret = (struct config_card){ .pool = POOL_OFF, .mode = MODE_AUTO };
    int r = store_meta(s, key, &words, e);
    char *mode_word = r == 0 && words ? strchr(words, ' ') : NULL;
    if (!mode_word)
        return r;
    *mode_word++ = '\0';
    if (card_pool_parse(words, &pool, NULL) == 0 && card_mode_parse(mode_word, &mode, NULL) == 0)
        *ret = (struct config_card){ .pool = (int)pool, .mode = (int)mode };
    return 0;
}

void card_file_decided(struct daemon *d, struct card_memory *m)
{
    struct err e = ERR_INIT;
    struct config_card c = divvyd_config_card(&d->config, m->row.uuid, m->row.bus_id);
    if (c.pool == m->said.pool && c.mode == m->said.mode)
        return;
    auto_free char *key = key_of(m->row.uuid);
    auto_free char *words = text_fmt("%s %s", card_pool_word((enum card_pool)c.pool),
                                     card_mode_word((enum card_mode)c.mode));
    if (turn_write(d) && store_set_meta(d->store, key, words, &e) < 0)
        log_line(LOG_ERROR, "the store's cards: %s", e.text);
    m->said = (struct config_card){ .pool = c.pool, .mode = c.mode };
}

/* A quarantine stays: a restart has not looked at the card. So does a layout that it keeps. */
void card_file_follow(struct daemon *d, struct card_memory *m)
{
    struct err e = ERR_INIT;
    struct config_card c = divvyd_config_card(&d->config, m->row.uuid, m->row.bus_id);
    bool mode = (int)m->row.mode != c.mode && !m->keeps_layout;
    if (!d->config.cards_managed || ((int)m->row.pool == c.pool && !mode) || !turn_write(d))
        return;
    int r = store_set_card_pool(d->store, m->row.uuid, (enum card_pool)c.pool, &e);
    if (r == 0 && mode)
        r = store_set_card_mode(d->store, m->row.uuid, (enum card_mode)c.mode, &e);
    if (r < 0) {
        log_line(LOG_ERROR, "gpu%u is not as %s says: %s", m->row.ordinal, d->paths.config, e.text);
        return;
    }
    m->row.pool = (enum card_pool)c.pool;
    if (mode)
        m->row.mode = (enum card_mode)c.mode;
    log_line(LOG_NOTE, "gpu%u is in pool %s and mode %s, as %s says", m->row.ordinal,
             card_pool_word(m->row.pool), card_mode_word(m->row.mode), d->paths.config);
    card_file_decided(d, m);
}

int card_file_check(const struct daemon *d, const struct card_memory *m, int pool, int mode,
                    struct err *e)
{
    struct config_card c = divvyd_config_card(&d->config, m->row.uuid, m->row.bus_id);
    if (!d->config.cards_managed || ((pool < 0 || pool == c.pool) && (mode < 0 || mode == c.mode)))
        return 0;
    bool is_pool = pool >= 0 && pool != c.pool;
    return err_set(e, -EPERM,
                   "gpu%u has %s %s by %s (cards: managed: yes); change it there and run "
                   "divvy reload (running jobs continue)",
                   m->row.ordinal, is_pool ? "pool" : "mode",
                   is_pool ? card_pool_word((enum card_pool)c.pool)
                           : card_mode_word((enum card_mode)c.mode),
                   d->paths.config);
}

void card_file_doubts(const struct divvyd_config *c, const struct card_row *row,
                      const struct config_card *said, struct remarks *ret)
{
    struct config_card now = divvyd_config_card(c, row->uuid, row->bus_id);
    struct config_card is = { .pool = (int)row->pool, .mode = (int)row->mode };
    if (!c->cards_managed)
        doubts_add_card(row->ordinal, &is, said, &now, ret);
}
