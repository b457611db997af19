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

json_t *health_indicators_to_json(const struct gpu *c)
{
    const struct health_indicators *s = &c->indicators;
    bool remap = c->known & KNOWN_REMAP;
    json_t *j = json_object();
    put_number(j, "ecc_uncorrected", c->known & KNOWN_ECC, s->ecc_uncorrected);
    put_number(j, "rows_correctable", remap, s->rows_correctable);
    put_number(j, "rows_uncorrectable", remap, s->rows_uncorrectable);
    put_flag(j, "remap_pending", remap, s->remap_pending);
    put_flag(j, "remap_failed", remap, s->remap_failed);
    put_number(j, "recovery", c->known & KNOWN_RECOVERY, s->recovery);
    put_number(j, "slowdown", c->known & KNOWN_SLOWDOWN, s->slowdown);
    put_flag(j, "unreported", c->known & KNOWN_REPORTS, s->unreported);
    put_flag(j, "retire_pending", c->known & KNOWN_RETIRED, s->retire_pending);
    json_put_text(j, "fabric", s->fabric ? fabric_words[s->fabric] : NULL);
    return j;
}

/* Returns UINT64_MAX if the value is absent. */
static uint64_t read_number(struct fields *f, const char *key, uint64_t max)
{
    return fields_u64(f, key, FIELD_OPTIONAL, 0, max, UINT64_MAX);
}

static void read_rows(struct fields *f, struct gpu *c)
{
    uint64_t correctable = read_number(f, "rows_correctable", UINT32_MAX);
    uint64_t uncorrectable = read_number(f, "rows_uncorrectable", UINT32_MAX);
    bool pending = fields_bool(f, "remap_pending", false);
    bool failed = fields_bool(f, "remap_failed", false);
    if (correctable == UINT64_MAX || uncorrectable == UINT64_MAX)
        return;
    c->indicators.rows_correctable = (uint32_t)correctable;
    c->indicators.rows_uncorrectable = (uint32_t)uncorrectable;
    c->indicators.remap_pending = pending;
    c->indicators.remap_failed = failed;
    c->known |= KNOWN_REMAP;
}

int health_indicators_from_json(json_t *j, struct gpu *c, struct err *e)
{
    struct fields f;
    if (!j)
        return 0;
    fields_open(&f, j, "signs", e);
    uint64_t ecc = read_number(&f, "ecc_uncorrected", INT64_MAX);
    uint64_t recovery = read_number(&f, "recovery", UINT32_MAX);
    uint64_t slowdown = read_number(&f, "slowdown", INT64_MAX);
    read_rows(&f, c);
    int fabric = STRING_TABLE_FIND(fields_text(&f, "fabric", FIELD_OPTIONAL, 32), fabric_words);
    c->indicators.fabric = fabric < 0 ? FABRIC_NONE : (enum gpu_fabric)fabric;
    c->indicators.retire_pending = fields_bool(&f, "retire_pending", false);
    c->known |= json_is_boolean(json_object_get(j, "retire_pending")) ? KNOWN_RETIRED : 0u;
    c->indicators.unreported = fields_bool(&f, "unreported", false);
    c->known |= json_is_boolean(json_object_get(j, "unreported")) ? KNOWN_REPORTS : 0u;
    c->known |= (ecc != UINT64_MAX ? KNOWN_ECC : 0u) |
                (recovery != UINT64_MAX ? KNOWN_RECOVERY : 0u) |
                (slowdown != UINT64_MAX ? KNOWN_SLOWDOWN : 0u);
    c->indicators.ecc_uncorrected = ecc != UINT64_MAX ? ecc : 0;
    c->indicators.recovery = recovery != UINT64_MAX ? (uint32_t)recovery : 0;
    c->indicators.slowdown = slowdown != UINT64_MAX ? slowdown : 0;
    return fields_close(&f, FIELDS_LENIENT);
}
