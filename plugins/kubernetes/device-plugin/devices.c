#include "kubernetes/device-plugin/devices.h"

#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "kubernetes/transport/json_items.h"
#include "kubernetes/transport/node.h"
#include "kubernetes/device-plugin/replicas.h"
#include "kubernetes/device-plugin/gpu_shares.h"
#include "libdivvy/divvy.h"

#define DOMAIN "nvidia.com/"
#define GIVEN_US (2 * CLOCK_SECOND) /* after Allocate the kubelet names its pod, or it has none */

void devices_done(struct devices *d)
{
    free(d->list);
    free(d->silent);
    *d = (struct devices)DEVICES_INIT;
}

struct device *devices_find(const struct devices *d, const char *id)
{
    for (size_t i = 0; i < d->count; i++)
        if (strcmp(d->list[i].id, id) == 0)
            return &d->list[i];
    return NULL;
}

static struct device *add(struct devices *d, const struct device *device)
{
    ARRAY_ROOM(d->list, d->alloc, d->count + 1);
    d->list[d->count] = *device;
    return &d->list[d->count++];
}

/* ---- what divvyd says ---- */

static bool is_null(const char *value)
{
    return divvy_value(value, "", NULL, 0) < 0;
}

/* A daemon that does not judge parts says nothing of their health. */
static bool is_well(const char *state)
{
    return !json_item_equals(state, "sick") && !json_item_equals(state, "lost");
}

/* Those that compute on a card. */
struct users {
    struct user {
        int64_t gi, ci; /* -1: not on a slice */
        uint32_t pid;
    } * list;
    size_t count, alloc;
};

static void users_done(struct users *u)
{
    free(u->list);
}

static void read_users(const char *processes, struct users *ret)
{
    static const char *const names[] = { "pid", "gi", "ci", "graphics" };
    const char *v[4];
    struct json_items list = json_items_in_value(processes);
    for (char *p; (p = json_items_next(&list));) {
        json_item_members(p, names, v, 4);
        if (json_item_equals(v[3], "true"))
            continue;
        ARRAY_ROOM(ret->list, ret->alloc, ret->count + 1);
        ret->list[ret->count++] = (struct user){ .gi = json_item_number(v[1], -1),
                                                 .ci = json_item_number(v[2], -1),
                                                 .pid = (uint32_t)json_item_number(v[0], 1) };
    }
}

/* `gi` -1: anywhere on the card. 0: nobody. */
static uint32_t user_of(const struct users *u, int64_t gi, int64_t ci)
{
    for (size_t i = 0; i < u->count; i++)
        if (gi < 0 || (u->list[i].gi == gi && (u->list[i].ci < 0 || u->list[i].ci == ci)))
            return u->list[i].pid;
    return 0;
}

/* A slice that shares its GPU instance has no name of NVIDIA's. */
static void read_slice(struct devices *d, const struct device *gpu, const struct users *users,
                       char *json)
{
    enum { UUID, ADDRESS, PROFILE, GI, CI, FULL, LEAVING, STATE, COUNT };
    static const char *const names[COUNT] = { "uuid", "address", "profile", "gi",
                                              "ci",   "full",    "leaving", "health_state" };
    const char *v[COUNT];
    struct device slice = *gpu;
    json_item_members(json, names, v, COUNT);
    slice.slice = true;
    json_item_text(v[UUID], slice.id, sizeof slice.id);
    json_item_text(v[ADDRESS], slice.address, sizeof slice.address);
    json_item_text(v[PROFILE], slice.kind, sizeof slice.kind);
    bool well = gpu->healthy && is_well(v[STATE]);
    slice.leaves = well && (gpu->leaves || json_item_equals(v[LEAVING], "true"));
    slice.healthy = well && !slice.leaves;
    slice.user = user_of(users, json_item_number(v[GI], -1), json_item_number(v[CI], -1));
    if (slice.id[0] && json_item_equals(v[FULL], "true"))
        (void)add(d, &slice);
}

static void read_gpu(struct devices *d, char *json)
{
    enum {
        POOL,
        GPU,
        UUID,
        NUMA,
        GPU_MODEL,
        HEALTH,
        STATE,
        QUARANTINE,
        RESERVED,
        CHANGING,
        MIG,
        SLICES,
        PROCESSES,
        COUNT
    };
    static const char *const names[COUNT] = { "pool",     "gpu",      "uuid",         "numa_node",
                                              "board",    "health",   "health_state", "quarantine",
                                              "reserved", "changing", "mig_now",      "slices",
                                              "processes" };
    const char *v[COUNT], *name;
    struct device gpu = { .numa = -1 };
    json_item_members(json, names, v, COUNT);
    auto_free char *address = text_fmt("gpu%" PRId64, json_item_number(v[GPU], 0));
    text_fit(gpu.address, sizeof gpu.address, address);
    gpu.numa = (int)json_item_number(v[NUMA], -1);
    json_item_text(v[UUID], gpu.id, sizeof gpu.id);
    memcpy(gpu.gpu, gpu.id, sizeof gpu.gpu);
    gpu.healthy = json_item_equals(v[HEALTH], "ok") && is_well(v[STATE]);
    gpu.later =
        json_item_equals(v[CHANGING], "true"); /* then its slices serve on, but for those that go */
    gpu.elsewhere = !json_item_equals(v[POOL], "kubernetes");
    gpu.leaves = gpu.elsewhere || !is_null(v[QUARANTINE]) || (!is_null(v[RESERVED]) && !gpu.later);
    struct json_items slices = json_items_in_value(v[SLICES]);
    char *slice = json_items_next(&slices);
    if (!json_item_equals(v[HEALTH], "ok") && !slice && gpu.elsewhere)
        return;
    if (!json_item_equals(v[HEALTH], "ok") && !slice) {
        ARRAY_ROOM(d->silent, d->silent_alloc, d->silent_count + 1);
        memcpy(d->silent[d->silent_count++], gpu.id, sizeof gpu.id);
        return;
    }
    AUTO(users) struct users users = { .list = NULL };
    read_users(v[PROCESSES], &users);
    for (; slice && json_item_equals(v[MIG], "true"); slice = json_items_next(&slices))
        read_slice(d, &gpu, &users, slice);
    if (json_item_equals(v[MIG], "true"))
        return;
    json_item_members((char *)(uintptr_t)v[GPU_MODEL], (const char *const[]){ "name" }, &name, 1);
    json_item_text(name, gpu.kind, sizeof gpu.kind);
    gpu.leaves = gpu.healthy && (gpu.leaves || gpu.later);
    gpu.healthy = gpu.healthy && !gpu.leaves;
    gpu.user = user_of(&users, -1, -1);
    (void)add(d, &gpu);
}

/* Looked at as a whole once: while cards are cut there are ten a second, and the kubelet waits. */
int devices_read(const char *json, struct devices *ret, struct err *e)
{
    static const char *const names[] = { "taken_boot_us", "cards" };
    const char *v[2] = { "null", "null" };
    auto_free char *text = text_dup(json);
    if (divvy_value(json, "", NULL, 0) > 0)
        json_item_members(text, names, v, 2);
    struct devices d = { .taken_us = json_item_number(v[0], 0) }; /* 0: an old look */
    struct json_items gpus = json_items_in_value(v[1]);
    if (!gpus.at)
        return err_set(e, -EPROTO, "divvyd's answer has no cards");
    for (char *gpu; (gpu = json_items_next(&gpus));)
        read_gpu(&d, gpu);
    *ret = d;
    return 0;
}

/* ---- what stays on the list ---- */

static bool is_ours(const char *resource)
{
    return text_starts(resource, DOMAIN) || text_starts(resource, SHARES_DOMAIN);
}

static bool is_silent(const struct devices *d, const char *gpu)
{
    for (size_t i = 0; i < d->silent_count; i++)
        if (strcmp(d->silent[i], gpu) == 0)
            return true;
    return false;
}

/* What leaves is still offered, if it was; what is new on a card that is being cut is not yet. */
static void keep_offer(struct device *x, const struct device *old)
{
    x->later = x->later && (!old || old->later);
    if (x->leaves)
        x->healthy = old && old->healthy;
}

/*
 * A card that is not shared any more: its shares leave first, as slices do, and then it is offered as
 * what it has become.
 */
static bool was_shared(struct devices *d, const struct device *share)
{
    bool there = false;
    for (size_t i = 0; i < d->count; i++)
        if (!d->list[i].share && strcmp(d->list[i].gpu, share->gpu) == 0)
            there = d->list[i].later = true;
    return there;
}

void devices_carry_over(struct devices *d, const struct devices *before, const struct pods *pods)
{
    for (size_t i = d->count; i > 0; i--) {
        struct device *x = &d->list[i - 1];
        const struct device *old = devices_find(before, x->id);
        keep_offer(x, old);
        if (x->elsewhere && !(x->healthy && old->resource[0]))
            *x = d->list[--d->count];
    }
    for (size_t i = 0; i < before->count; i++) {
        const struct device *old = &before->list[i];
        struct device *same = devices_find(d, old->id);
        bool given = old->given_us && pods->asked_us - old->given_us < GIVEN_US;
        if (same) {
            same->given_us = given ? old->given_us : 0;
            memcpy(same->resource, old->resource, sizeof same->resource);
            same->replicas = old->replicas;
        } else if (old->share && (old->healthy || given || pods_find(pods, old->id)) &&
                   was_shared(d, old)) {
            same = add(d, old);
            same->leaves = true;
            same->given_us = given ? old->given_us : 0;
        } else if (given || pods_find(pods, old->id) || is_silent(d, old->gpu)) {
            same = add(d, old);
            same->healthy = same->leaves = false;
            same->gone = true;
            same->user = 0;
        }
    }
    for (size_t i = 0; i < pods->count; i++) { /* of a list that this process never saw */
        const struct pod_device *p = &pods->list[i];
        struct device gone = { .gone = true, .numa = -1, .slice = text_starts(p->id, "MIG-") };
        if (!is_ours(p->resource) || devices_find(d, p->id))
            continue;
        text_fit(gone.id, sizeof gone.id, p->id);
        text_fit(gone.resource, sizeof gone.resource, p->resource);
        (void)add(d, &gone);
    }
}

void devices_prune(struct devices *d, const struct pods *pods)
{
    struct devices now = { .taken_us = d->taken_us,
                           .silent = take_ptr(d->silent),
                           .silent_count = d->silent_count,
                           .silent_alloc = d->silent_alloc };
    for (size_t i = 0; i < d->count; i++)
        if (!d->list[i].gone)
            (void)add(&now, &d->list[i]);
    devices_carry_over(&now, d, pods);
    devices_done(d);
    *d = now;
}

/* ---- what leaves ---- */

size_t devices_offered(const struct devices *d, const char *resource)
{
    size_t n = 0;
    for (size_t i = 0; i < d->count; i++)
        if (d->list[i].healthy && !d->list[i].leaves && strcmp(d->list[i].resource, resource) == 0)
            n += replicas_listed(&d->list[i]);
    return n;
}

static bool must_leave(const struct device *x)
{
    return x->leaves && x->healthy && x->resource[0];
}

bool devices_need_withdrawal(const struct devices *d)
{
    for (size_t i = 0; i < d->count; i++)
        if (must_leave(&d->list[i]))
            return true;
    return false;
}

void devices_retire(struct devices *d)
{
    for (size_t i = 0; i < d->count; i++)
        d->list[i].leaves = d->list[i].leaves || d->list[i].healthy;
}

void devices_withdraw(struct devices *d, struct text *ret)
{
    for (size_t i = 0; i < d->count; i++)
        if (must_leave(&d->list[i])) {
            text_addf(ret, "%s%s", ret->len ? ", " : "", d->list[i].address);
            d->list[i].healthy = false;
        }
}

/* ---- names ---- */

const struct device *devices_most_common(const struct devices *d)
{
    const struct device *best = NULL;
    size_t most = 0;
    for (size_t i = 0; i < d->count; i++) {
        size_t count = 0;
        for (size_t k = 0; k < d->count; k++)
            count += !d->list[k].gone && !d->list[k].share &&
                     d->list[k].slice == d->list[i].slice &&
                     (!d->list[i].slice || strcmp(d->list[k].kind, d->list[i].kind) == 0);
        if (!d->list[i].gone && count > most) {
            best = &d->list[i];
            most = count;
        }
    }
    return best;
}

static bool is_listed(const struct device *x, enum mig_strategy strategy, const struct device *only)
{
    switch (strategy) {
    case STRATEGY_NONE:
        return !x->slice;
    case STRATEGY_SINGLE:
        return only && x->slice == only->slice && (!x->slice || strcmp(x->kind, only->kind) == 0);
    case STRATEGY_MIXED:
        break;
    }
    return true;
}

static void name(struct device *x, const struct settings *s)
{
    bool slice = x->slice && s->strategy == STRATEGY_MIXED;
    auto_free char *given = NULL;
    for (size_t i = 0; !given && i < s->name_count; i++)
        if (s->names[i].slice == x->slice && fnmatch(s->names[i].pattern, x->kind, 0) == 0)
            given = text_dup(s->names[i].name);
    if (!given)
        given = slice ? text_fmt("mig-%s", x->kind) : text_dup("gpu");
    for (char *p = given; *p; p++)
        if (*p == '+')
            *p = '.';
    auto_free char *whole = text_fmt(DOMAIN "%s", given);
    text_fit(x->resource, sizeof x->resource, whole);
    replicas_apply(x, &s->time_slicing);
}

/* A GPU is never offered both in shares and under NVIDIA's names: its pods have to end first. */
static bool is_held_otherwise(const struct device *x, const struct pods *pods)
{
    if (x->share)
        return pods_find(pods, x->gpu);
    for (size_t i = 0; i < pods->count; i++)
        if (text_starts(pods->list[i].id, x->id) &&
            text_starts(pods->list[i].id + strlen(x->id), SHARES_ID_SEPARATOR))
            return true;
    return false;
}

void devices_assign_resources(struct devices *d, const struct pods *pods, const struct settings *s,
                              struct text *remark)
{
    const struct device *only = s->strategy == STRATEGY_SINGLE ? devices_most_common(d) : NULL;
    size_t left_out = 0;
    for (size_t i = 0; i < d->count; i++) {
        struct device *x = &d->list[i];
        const struct pod_device *pod = pods_find(pods, x->id);
        if (pod && is_ours(pod->resource)) {
            text_fit(x->resource, sizeof x->resource, pod->resource);
            replicas_keep(x, pods, &s->time_slicing);
        }
        if (x->gone || x->given_us || (pod && x->resource[0]))
            continue;
        x->resource[0] = '\0';
        if (x->later || (x->elsewhere && !x->healthy) || is_held_otherwise(x, pods))
            continue;
        if (x->share)
            gpu_shares_set_resource(x);
        else if (is_listed(x, s->strategy, only))
            name(x, s);
        else
            text_addf(remark, "%s%s", left_out++ ? ", " : "", x->address);
    }
    if (left_out && s->strategy == STRATEGY_NONE)
        text_add(remark, " not listed: with --mig-strategy=none only whole cards are; take mixed");
    else if (left_out && only)
        text_addf(remark,
                  " not listed: with --mig-strategy=single only one kind is, and most are %s; take "
                  "mixed",
                  only->slice ? only->kind : "whole cards");
}
