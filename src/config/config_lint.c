#include "config/config_lint.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/macros.h"
#include "base/parse/pci_address.h"
#include "core/gpu/gpu_model_match.h"

static bool is_below(uint64_t limit, uint64_t all)
{
    return limit != LIMIT_NONE && (!all || limit < all);
}

/* True if these limits bound job duration or leave some GPUs for others. */
static bool bounds(const struct limits *l, uint64_t gpus)
{
    return l->time_us > 0 || is_below(l->gpus, gpus) || is_below(l->compute_ppm, gpus * PPM) ||
           is_below(l->mem_ppm, gpus * PPM);
}

static const struct config_account *parent_of(const struct divvyd_config *c,
                                              const struct config_account *a)
{
    return a->parent ? divvyd_config_account(c, a->parent) : NULL;
}

static bool account_bounds(const struct divvyd_config *c, const struct config_account *a,
                           uint64_t gpus)
{
    for (; a; a = parent_of(c, a))
        if (bounds(&a->limits, gpus) || bounds(&a->user_limits, gpus))
            return true;
    return false;
}

/* Without configured accounts, each user gets an unlimited account. */
static bool has_unbounded_account(const struct divvyd_config *c, uint64_t gpus)
{
    for (size_t i = 0; i < c->account_count; i++) {
        const struct config_account *a = &c->accounts[i];
        if ((a->users.count || a->groups.count) && !account_bounds(c, a, gpus))
            return true;
    }
    return !config_has_accounts(c);
}

static bool has_unbounded_qos(const struct divvyd_config *c, uint64_t gpus)
{
    for (size_t i = 0; i < c->qos_count; i++)
        if (!bounds(&c->qos[i].limits, gpus) && !bounds(&c->qos[i].user_limits, gpus))
            return true;
    return !divvyd_config_qos(c, QOS_DEFAULT);
}

/* A job's own QOS decides how it is preempted, and the default is "never". */
static void warn_unpreemptible_qos(const struct divvyd_config *c, struct config_warnings *ret)
{
    for (size_t i = 0; i < c->qos_count; i++) {
        const struct qos *q = &c->qos[i];
        for (char **w = q->preempts; w && *w; w++) {
            const struct qos *other = divvyd_config_qos(c, *w);
            if (!other || other->preempt == PREEMPT_NEVER)
                config_warnings_add(
                    ret, "class_never_preempted",
                    "QOS %s cannot preempt jobs of QOS %s, because %s is not "
                    "preemptible; write qos: {%s: {preempt: pause}}, requeue or cancel",
                    q->name, *w, *w, *w);
        }
    }
}

/* Warns about thresholds that no job can reach within max_time. */
static void warn_unreachable_rules(const struct divvyd_config *c, struct config_warnings *ret)
{
    const struct {
        const char *key, *why;
        int64_t us;
    } rules[] = {
        { "keep: for", "every job counts as short", c->keep.part_ppm ? c->keep.for_us : 0 },
        { "idle: after", "every job ends before that", c->idle.after_us },
    };
    for (size_t i = 0; i < ARRAY_LEN(rules); i++) {
        AUTO(text) struct text is = TEXT_INIT, most = TEXT_INIT;
        if (!c->max_time_us || rules[i].us < c->max_time_us)
            continue;
        text_add_limit(&is, rules[i].us);
        text_add_limit(&most, c->max_time_us);
        config_warnings_add(ret, "rule_never_acts",
                            "%s: %s has no effect, because %s; use less than max_time, which is %s",
                            rules[i].key, is.buf, rules[i].why, most.buf);
    }
}

void config_lint(const struct divvyd_config *c, uint64_t gpus, struct config_warnings *ret)
{
    warn_unpreemptible_qos(c, ret);
    warn_unreachable_rules(c, ret);
    if (!c->max_time_us && !c->preempt_shares && !bounds(&c->limits, gpus) &&
        !bounds(&c->user_limits, gpus) && has_unbounded_account(c, gpus) &&
        has_unbounded_qos(c, gpus))
        config_warnings_add(
            ret, "one_user_holds_all",
            "one user can hold every GPU indefinitely, because jobs have no time limit; on a "
            "shared server, set max_time: 7d and long_jobs: {over: 1d, spare_gpus: auto}");
}

/* `gpus: 0` is the way to allow only parts of GPUs, so it is no mistake. */
static bool overlooks_parts(const struct limits *limits)
{
    if (limits->gpus == LIMIT_NONE || !limits->gpus)
        return false;
    return limits->compute_ppm == LIMIT_NONE && limits->mem_ppm == LIMIT_NONE;
}

static void warn_whole_gpus_only(const char *where, const char *name, const struct limits *limits,
                                 struct config_warnings *ret)
{
    if (overlooks_parts(limits))
        config_warnings_add(ret, "whole_gpus_only",
                            "%s%s: 'gpus: %" PRIu64 "' counts only whole GPUs; to count slices and "
                            "GPU shares too, write 'compute: %" PRIu64 ", memory: %" PRIu64 "'",
                            where, name, limits->gpus, limits->gpus, limits->gpus);
}

void config_lint_wildcards(const struct divvyd_config *c, struct config_warnings *ret)
{
    const struct config_account *guests = NULL;
    bool has_other_members = false;
    for (size_t i = 0; i < c->account_count; i++) {
        const struct config_account *a = &c->accounts[i];
        bool has_members = a->users.count || a->groups.count;
        if (!guests && config_account_has_wildcard(a))
            guests = a;
        else if (has_members)
            has_other_members = true;
    }
    if (guests && !guests->members_only && has_other_members)
        config_warnings_add(ret, "wildcard_account",
                            "accounts: %s: since 0.9, \"*\" admits no member of another account; "
                            "if one needs %s, list them under its users",
                            guests->name, guests->name);
}

/* `normal` needs no definition, so its absence from the file does not close it. */
static void warn_open_normal_qos(const struct divvyd_config *c, struct config_warnings *ret)
{
    const struct qos *usual = divvyd_config_qos(c, c->default_qos);
    if (!usual || divvyd_config_qos(c, QOS_DEFAULT))
        return;
    if (limits_any(&usual->limits) || limits_any(&usual->user_limits))
        config_warnings_add(ret, "open_qos",
                            "everybody can pass the limits of the QOS %s with --qos " QOS_DEFAULT
                            "; define " QOS_DEFAULT " under qos, with limits or users",
                            usual->name);
}

void config_lint_quotas(const struct divvyd_config *c, struct config_warnings *ret)
{
    warn_open_normal_qos(c, ret);
    warn_whole_gpus_only("limits", "", &c->limits, ret);
    warn_whole_gpus_only("user_limits", "", &c->user_limits, ret);
    for (size_t i = 0; i < c->account_count; i++) {
        const struct config_account *account = &c->accounts[i];
        warn_whole_gpus_only("limits of account ", account->name, &account->limits, ret);
        warn_whole_gpus_only("user_limits of account ", account->name, &account->user_limits, ret);
    }
    for (size_t i = 0; i < c->qos_count; i++) {
        const struct qos *qos = &c->qos[i];
        warn_whole_gpus_only("limits of QOS ", qos->name, &qos->limits, ret);
        warn_whole_gpus_only("user_limits of QOS ", qos->name, &qos->user_limits, ret);
    }
}

static void warn_gpu_differs(uint32_t ordinal, const char *what, const char *is,
                             const char *configured, struct config_warnings *ret)
{
    config_warnings_add(
        ret, "card_differs",
        "gpu%u has %s %s; divvy.yaml says %s, but that applies only to new GPUs. To change this "
        "one: divvy %s gpu%u %s; to apply the file at each start: gpus: {managed: yes}",
        ordinal, what, is, configured, what, ordinal, configured);
}

void config_lint_gpu(uint32_t ordinal, const struct config_gpu *is,
                     const struct config_gpu *previous, const struct config_gpu *configured,
                     struct config_warnings *ret)
{
    if (configured->pool != previous->pool && configured->pool != is->pool)
        warn_gpu_differs(ordinal, "pool", gpu_pool_name((enum gpu_pool)is->pool),
                         gpu_pool_name(configured->pool), ret);
    if (configured->mode != previous->mode && configured->mode != is->mode)
        warn_gpu_differs(ordinal, "mode", gpu_mode_name((enum gpu_mode)is->mode),
                         gpu_mode_name(configured->mode), ret);
}

static bool names_gpu(const struct divvyd_config *c, const struct gpu *gpu)
{
    for (size_t i = 0; i < c->gpu_count; i++)
        if (strcmp(c->gpus[i].which, gpu->uuid) == 0 ||
            pci_address_same(c->gpus[i].which, gpu->bus_id))
            return true;
    return false;
}

static bool names_gpu_model(const struct divvyd_config *c, const struct gpu_model *b)
{
    for (size_t i = 0; i < c->charge_count; i++)
        if (strcasecmp(c->charges[i].gpu_model, b->name) == 0 ||
            strcasecmp(c->charges[i].gpu_model, gpu_model_short_name(b)) == 0)
            return true;
    return false;
}

/* The entry of `charge` that spells the model as `divvy gpus` does in a pipe, or NULL. */
static const char *hyphenated_charge(const struct divvyd_config *c, const struct gpu_model *model)
{
    auto_free char *piped = text_dup(gpu_model_short_name(model));
    for (char *p = piped; *p; p++)
        if (*p == ' ')
            *p = '-';
    for (size_t i = 0; i < c->charge_count; i++)
        if (strcasecmp(c->charges[i].gpu_model, piped) == 0)
            return c->charges[i].gpu_model;
    return NULL;
}

/* Such an entry is meant for this machine, even if other entries match. True after a warning. */
static bool warn_of_hyphenated_charge(const struct divvyd_config *c, const struct inventory *inv,
                                      struct config_warnings *ret)
{
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct gpu_model *model = &inv->gpus[i].gpu.gpu_model;
        const char *entry = hyphenated_charge(c, model);
        if (!entry || names_gpu_model(c, model))
            continue;
        config_warnings_add(ret, "charge_absent",
                            "charge: the entry %s has no effect; write the name with spaces: %s",
                            entry, gpu_model_short_name(model));
        return true;
    }
    return false;
}

void config_lint_absent_gpus(const struct divvyd_config *c, const struct inventory *inv,
                             struct config_warnings *ret)
{
    size_t first = 0; /* an ignored GPU is not in the inventory */
    while (first < c->gpu_count && c->gpus[first].ignore)
        first++;
    bool gpus = first == c->gpu_count, charges = !c->charge_count, kind = !c->default_gpu;
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct gpu *gpu = &inv->gpus[i].gpu;
        gpus = gpus || names_gpu(c, gpu);
        charges = charges || names_gpu_model(c, &gpu->gpu_model);
        kind = kind || gpu_matches(gpu, c->default_gpu);
    }
    if (!inv->gpu_count)
        return;
    const char *here = gpu_model_short_name(&inv->gpus[0].gpu.gpu_model);
    if (!gpus)
        config_warnings_add(ret, "card_absent",
                            "gpus: this machine has no GPU %s, so that entry has no effect; divvy "
                            "gpus --json lists its GPUs",
                            c->gpus[first].which);
    bool warned = warn_of_hyphenated_charge(c, inv, ret);
    if (!charges && !warned)
        config_warnings_add(ret, "charge_absent",
                            "charge: this machine has no GPU model %s, so that entry has no "
                            "effect; write the name as divvy gpus shows it: %s",
                            c->charges[0].gpu_model, here);
    if (!kind)
        config_warnings_add(
            ret, "default_card_absent",
            "default_gpu_type: no GPU here matches %s, so jobs without --gpu-type are "
            "rejected; this machine has %s",
            c->default_gpu, here);
}
