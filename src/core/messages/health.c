/* Texts for GPU faults and health states. */
#include "core/messages/health.h"

#include "core/health/xid.h"
#include "core/messages/texts.h"

void format_fault_as(struct text *t, enum fault_kind kind, uint64_t number, enum wording w)
{
    const char *action = number < RECOVERY_ACTIONS ? texts_find(TEXTS_RECOVERY, number, w) : "";
    template_expand(t, texts_find(TEXTS_FAULT, kind, w),
                    TEMPLATE_VALUES({ "number", .number = number }, { "action", .text = action },
                                    { "xid", .text = xid_find(number)->description },
                                    { "fabric_failed", .number = number == FABRIC_FAILED }),
                    (struct now){ .wall_us = 0 }, NULL);
}

void format_fault(struct text *t, enum fault_kind kind, uint64_t number)
{
    format_fault_as(t, kind, number, WORDING_RELEASED);
}

void format_health_as(struct text *t, const struct health *h, enum wording w)
{
    if (h->state == HEALTH_OK)
        return;
    if (h->state == HEALTH_DEGRADED && (h->cause == FAULT_XID || h->cause == FAULT_ECC))
        text_add(t, phrase_text(PHRASE_DEGRADED, w));
    if (h->state == HEALTH_SUSPECT && h->cause == FAULT_XID &&
        xid_find(h->number)->class != XID_INVESTIGATE)
        phrase_add(t, PHRASE_SUSPECT, w,
                   TEMPLATE_VALUES({ "users", .number = HEALTH_SUSPECT_USERS }));
    format_fault_as(t, h->cause, h->number, w);
}

void format_health(struct text *t, const struct health *h)
{
    format_health_as(t, h, WORDING_RELEASED);
}

const char *health_cleared_by_text(enum health_cleared by)
{
    static const char *const texts[] = {
        [CLEARED_BY_ITSELF] = "itself",
        [CLEARED_BY_RESET] = "a reset",
        [CLEARED_BY_REBOOT] = "a reboot",
        [CLEARED_BY_OPERATOR] = "divvy health clear",
    };
    return texts[by];
}
