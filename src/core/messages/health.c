#include "core/messages/health.h"

#include <inttypes.h>

#include "core/health/xid.h"

static void add_xid(struct text *t, uint64_t number)
{
    const char *name = xid_find(number)->words;
    text_addf(t, name[0] ? "XID %" PRIu64 " (%s)" : "XID %" PRIu64, number, name);
}

static void add_recovery(struct text *t, uint64_t action)
{
    static const char *const asks[] = {
        [RECOVERY_NONE] = "nothing",
        [RECOVERY_RESET] = "a reset",
        [RECOVERY_REBOOT] = "a reboot of this machine",
        [RECOVERY_DRAIN_P2P] = "an end of all traffic between it and other cards",
        [RECOVERY_DRAIN_AND_RESET] = "a reset once it is empty",
        [RECOVERY_IMEX_DOMAIN] = "a recovery of its IMEX domain",
        [RECOVERY_BUS_RESET] = "a reset of its PCIe bus",
        [RECOVERY_SYSTEM_REBOOT] = "a reboot of the whole system",
    };
    if (action < sizeof asks / sizeof *asks)
        text_addf(t, "the driver asks for %s", asks[action]);
    else
        text_addf(t, "the driver asks for something that this Divvy does not know (%" PRIu64 ")",
                  action);
}

void format_fault(struct text *t, enum fault_kind kind, uint64_t number)
{
    static const char *const says[FAULT_KINDS] = {
        [FAULT_NONE] = "nothing",
        [FAULT_REMAP_PENDING] = "broken rows of its memory are replaced with the next reset",
        [FAULT_REMAP_FAILED] = "its memory is broken, and no rows are left to replace it",
        [FAULT_HOT] = "it is slowed down because it is too hot",
        [FAULT_POWER] = "it is slowed down because its power supply brakes it",
        [FAULT_UNRESPONSIVE] = "it does not answer the driver",
        [FAULT_GONE] = "the driver has lost it",
        [FAULT_MANUAL] = "an administrator took it out",
        [FAULT_UNREPORTED] = "neither the driver nor the kernel's log reports its errors",
        [FAULT_RETIRE_PENDING] = "faulty pages of its memory are retired with the next reboot",
    };
    if (kind == FAULT_XID)
        add_xid(t, number);
    else if (kind == FAULT_RECOVERY)
        add_recovery(t, number);
    else if (kind == FAULT_SXID)
        text_addf(t, "SXid %" PRIu64 " (fatal NVSwitch error)", number);
    else if (kind == FAULT_FABRIC)
        text_addf(t, "its NVLink fabric registration %s (check nvidia-fabricmanager)",
                  number == FABRIC_FAILED ? "failed" : "is in progress");
    else if (kind == FAULT_ECC)
        text_addf(t, "%" PRIu64 " memory error%s that could not be corrected", number,
                  number == 1 ? "" : "s");
    else
        text_add(t, says[kind]);
}

void format_health(struct text *t, const struct health *h)
{
    if (h->state == HEALTH_OK)
        return;
    if (h->state == HEALTH_DEGRADED && (h->cause == FAULT_XID || h->cause == FAULT_ECC))
        text_add(t, "a part of it is of no use before a reset: ");
    if (h->state == HEALTH_SUSPECT && h->cause == FAULT_XID &&
        xid_find(h->number)->class != XID_INVESTIGATE)
        text_addf(t, "programs of %u people failed on it within a day: ", HEALTH_SUSPECT_USERS);
    format_fault(t, h->cause, h->number);
}

const char *health_cleared_by_text(enum health_cleared by)
{
    static const char *const words[] = {
        [CLEARED_BY_ITSELF] = "itself",
        [CLEARED_BY_RESET] = "a reset",
        [CLEARED_BY_REBOOT] = "a reboot",
        [CLEARED_BY_OPERATOR] = "divvy health clear",
    };
    return words[by];
}
