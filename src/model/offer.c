#include "model/offer.h"

#include <stdlib.h>
#include <string.h>

void offer_done(struct offer *o)
{
    strv_free(o->parts);
    *o = (struct offer)OFFER_INIT;
}

int offer_from_json(json_t *j, struct offer *ret, struct err *e)
{
    struct fields f;
    struct offer o = OFFER_INIT;
    fields_open(&f, j, "the body", e);
    fields_copy(&f, "kind", FIELD_REQUIRED, o.kind, sizeof o.kind);
    fields_copy(&f, "warning", FIELD_OPTIONAL, o.warning, sizeof o.warning);
    o.parts = fields_strv(&f, "parts", FIELD_REQUIRED, OFFER_PARTS_MAX, OFFER_PARTS_MAX * 128u);
    o.for_us = 1000 * fields_i64(&f, "for_ms", FIELD_OPTIONAL, 1, OFFER_MAX_US / 1000,
                                 CLOCK_MINUTE / 1000);
    int r = fields_close(&f, FIELDS_STRICT);
    if (r < 0) {
        offer_done(&o);
        return r;
    }
    *ret = o;
    return 0;
}

json_t *offer_to_json(const struct offer *o)
{
    json_t *j = json_object();
    json_put_text(j, "kind", o->kind);
    json_put(j, "parts", json_strv(o->parts));
    json_put_i64(j, "for_ms", o->for_us / 1000);
    return j;
}

bool offer_has(const struct offer *o, const char *uuid)
{
    for (char **p = o->parts; p && *p; p++)
        if (strcmp(*p, uuid) == 0)
            return true;
    return false;
}
