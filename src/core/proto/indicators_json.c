#include "core/proto/indicators_json.h"

#include "base/parse/string_table.h"

static const char *const fabric_words[] = {
    [FABRIC_NONE] = "none",
    [FABRIC_PENDING] = "pending",
    [FABRIC_FAILED] = "failed",
    [FABRIC_READY] = "ready",
};

static void put_flag(json_t *j, const char *key, bool known, bool value)
{
    json_put(j, key, known ? json_boolean(value) : json_null());
}

static void put_number(json_t *j, const char *key, bool known, uint64_t value)
{
    json_put_u64(j, key, known ? value : UINT64_MAX);
}

json_t *signs_to_json(const struct card *c)
{
    const struct card_signs *s = &c->signs;
    bool remap = c->known & KNOW_REMAP;
    json_t *j = json_object();
    put_number(j, "ecc_uncorrected", c->known & KNOW_ECC, s->ecc_uncorrected);
    put_number(j, "rows_correctable", remap, s->rows_correctable);
    put_number(j, "rows_uncorrectable", remap, s->rows_uncorrectable);
    put_flag(j, "remap_pending", remap, s->remap_pending);
    put_flag(j, "remap_failed", remap, s->remap_failed);
    put_number(j, "recovery", c->known & KNOW_RECOVERY, s->recovery);
    put_number(j, "slowdown", c->known & KNOW_SLOWDOWN, s->slowdown);
    put_flag(j, "unreported", c->known & KNOW_REPORTS, s->unreported);
    put_flag(j, "retire_pending", c->known & KNOW_RETIRED, s->retire_pending);
    json_put_text(j, "fabric", s->fabric ? fabric_words[s->fabric] : NULL);
    return j;
}

/* UINT64_MAX: not told. */
static uint64_t read_number(struct fields *f, const char *key, uint64_t max)
{
    return fields_u64(f, key, FIELD_OPTIONAL, 0, max, UINT64_MAX);
}

static void read_rows(struct fields *f, struct card *c)
{
    uint64_t correctable = read_number(f, "rows_correctable", UINT32_MAX);
    uint64_t uncorrectable = read_number(f, "rows_uncorrectable", UINT32_MAX);
    bool pending = fields_bool(f, "remap_pending", false);
    bool failed = fields_bool(f, "remap_failed", false);
    if (correctable == UINT64_MAX || uncorrectable == UINT64_MAX)
        return;
    c->signs.rows_correctable = (uint32_t)correctable;
    c->signs.rows_uncorrectable = (uint32_t)uncorrectable;
    c->signs.remap_pending = pending;
    c->signs.remap_failed = failed;
    c->known |= KNOW_REMAP;
}

int signs_from_json(json_t *j, struct card *c, struct err *e)
{
    struct fields f;
    if (!j)
        return 0;
    fields_open(&f, j, "signs", e);
    uint64_t ecc = read_number(&f, "ecc_uncorrected", INT64_MAX);
    uint64_t recovery = read_number(&f, "recovery", UINT32_MAX);
    uint64_t slowdown = read_number(&f, "slowdown", INT64_MAX);
    read_rows(&f, c);
    int fabric = WORD_FIND(fields_text(&f, "fabric", FIELD_OPTIONAL, 32), fabric_words);
    c->signs.fabric = fabric < 0 ? FABRIC_NONE : (enum card_fabric)fabric;
    c->signs.retire_pending = fields_bool(&f, "retire_pending", false);
    c->known |= json_is_boolean(json_object_get(j, "retire_pending")) ? KNOW_RETIRED : 0u;
    c->signs.unreported = fields_bool(&f, "unreported", false);
    c->known |= json_is_boolean(json_object_get(j, "unreported")) ? KNOW_REPORTS : 0u;
    c->known |= (ecc != UINT64_MAX ? KNOW_ECC : 0u) |
                (recovery != UINT64_MAX ? KNOW_RECOVERY : 0u) |
                (slowdown != UINT64_MAX ? KNOW_SLOWDOWN : 0u);
    c->signs.ecc_uncorrected = ecc != UINT64_MAX ? ecc : 0;
    c->signs.recovery = recovery != UINT64_MAX ? (uint32_t)recovery : 0;
    c->signs.slowdown = slowdown != UINT64_MAX ? slowdown : 0;
    return fields_close(&f, FIELDS_OPEN);
}
