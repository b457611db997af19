#include "core/gpu/health.h"

#include "base/parse/string_table.h"

static const char *const state_words[] = {
    [HEALTH_OK] = "ok",           [HEALTH_UNWATCHED] = "unwatched",
    [HEALTH_SUSPECT] = "suspect", [HEALTH_DEGRADED] = "degraded",
    [HEALTH_SICK] = "sick",       [HEALTH_LOST] = "lost",
};

static const char *const fault_words[FAULT_KINDS] = {
    [FAULT_NONE] = "none",
    [FAULT_XID] = "xid",
    [FAULT_ECC] = "ecc",
    [FAULT_REMAP_PENDING] = "remap_pending",
    [FAULT_REMAP_FAILED] = "remap_failed",
    [FAULT_RECOVERY] = "recovery",
    [FAULT_HOT] = "hot",
    [FAULT_POWER] = "power",
    [FAULT_UNRESPONSIVE] = "silent",
    [FAULT_GONE] = "gone",
    [FAULT_MANUAL] = "by_hand",
    [FAULT_UNREPORTED] = "unreported",
    [FAULT_FABRIC] = "fabric",
    [FAULT_SXID] = "sxid",
    [FAULT_RETIRE_PENDING] = "retire_pending",
};

const char *health_state_name(enum health_state s)
{
    return state_words[s];
}

enum health_state health_state_from_name(const char *word)
{
    int i = STRING_TABLE_FIND(word, state_words);
    return i >= 0 ? (enum health_state)i : word ? HEALTH_SUSPECT : HEALTH_OK;
}

bool health_accepts_jobs(enum health_state s)
{
    return s < HEALTH_SICK;
}

const char *fault_kind_name(enum fault_kind k)
{
    return fault_words[k];
}

enum fault_kind fault_kind_from_name(const char *word)
{
    int i = STRING_TABLE_FIND(word, fault_words);
    return i >= 0 ? (enum fault_kind)i : FAULT_NONE;
}

bool xid_has_severity(uint64_t number)
{
    return number >= 144 && number <= 150;
}
