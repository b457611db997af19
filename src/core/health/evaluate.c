#include "core/health/evaluate.h"

#include <string.h>

#include "core/health/xid.h"

#define RELATED_XID_US (30 * CLOCK_SECOND) /* XIDs this close together belong to one event */
#define DUPLICATE_US (2 * CLOCK_SECOND)    /* reports this close together are duplicates */

static void worsen(struct health *h, enum health_state state, enum fault_kind cause,
                   uint64_t number, int64_t since_wall_us)
{
    if (state > h->state)
        *h = (struct health){
            .state = state, .cause = cause, .number = number, .since_wall_us = since_wall_us
        };
}

static bool names_slice(const struct fault *f)
{
    return f->gi != NOT_AN_INSTANCE;
}

static bool is_on(const struct health_fault *f, const struct slice *sl)
{
    const struct fault *x = &f->fault;
    return !f->slice_gone && x->gi == sl->gi &&
           (x->ci == NOT_AN_INSTANCE || sl->ci == NOT_AN_INSTANCE || x->ci == sl->ci);
}

static bool same_instance(const struct health_fault *a, const struct health_fault *b)
{
    return a->fault.gi == b->fault.gi && a->fault.ci == b->fault.ci &&
           a->slice_gone == b->slice_gone;
}

/* True if the GPU also reported XID `number` shortly before or after `f`. */
static bool came_with(const struct health_input *s, const struct fault *f, uint64_t number)
{
    for (size_t i = 0; i < s->fault_count; i++) {
        const struct fault *other = &s->faults[i].fault;
        int64_t apart = other->wall_us - f->wall_us;
        if (other->kind == FAULT_XID && other->number == number && apart <= RELATED_XID_US &&
            apart >= -RELATED_XID_US)
            return true;
    }
    return false;
}

static enum xid_class own_class(const struct fault *f)
{
    enum xid_class class = xid_find(f->number)->class;
    if (f->action == XID_IGNORED)
        return XID_NOTE;
    return f->action == XID_FORCED && class != XID_REBOOT ? XID_RESET : class;
}

/* A double-bit ECC error is followed by an XID that says whether it was contained. */
static enum xid_class class_of(const struct health_input *s, const struct fault *f)
{
    bool double_bit = f->number == 48 || (f->number == 171 && came_with(s, f, 48));
    if (double_bit && f->action == XID_BY_CATALOG && came_with(s, f, 94) && !came_with(s, f, 95) &&
        !came_with(s, f, 64))
        return XID_CONTAINED;
    return own_class(f);
}

/* True if `f` hit a known user's program on the same GPU or slice as `of` in the last day. */
static bool is_program_fault_on(const struct health_input *s, const struct health_fault *f,
                                const struct health_fault *of)
{
    if (f->fault.kind != FAULT_XID || f->uid == (uid_t)-1 || !same_instance(f, of) ||
        f->fault.wall_us <= s->now_wall_us - CLOCK_DAY)
        return false;
    enum xid_class class = class_of(s, &f->fault);
    return class == XID_PROGRAM || class == XID_CONTAINED;
}

static size_t users_with_faults_on(const struct health_input *s, const struct health_fault *of)
{
    size_t count = 0;
    for (size_t i = 0; i < s->fault_count; i++) {
        bool counts = is_program_fault_on(s, &s->faults[i], of);
        for (size_t k = 0; k < i && counts; k++)
            counts =
                s->faults[k].uid != s->faults[i].uid || !is_program_fault_on(s, &s->faults[k], of);
        count += counts;
    }
    return count;
}

static enum health_state state_by_xid(const struct health_input *s, const struct health_fault *f)
{
    switch (class_of(s, &f->fault)) {
    case XID_NOTE:
        break;
    case XID_PROGRAM:
    case XID_CONTAINED:
        return users_with_faults_on(s, f) >= HEALTH_SUSPECT_USERS ? HEALTH_SUSPECT : HEALTH_OK;
    case XID_RESET:
        return HEALTH_SICK;
    case XID_REBOOT:
        return HEALTH_LOST;
    case XID_INVESTIGATE:
        return HEALTH_SUSPECT;
    }
    return HEALTH_OK;
}

/* The state that one fault implies for its GPU or slice. */
static enum health_state state_by(const struct health_input *s, const struct health_fault *f)
{
    switch (f->fault.kind) {
    case FAULT_XID:
        return state_by_xid(s, f);
    case FAULT_ECC: /* slice errors are in SRAM; DRAM errors have already been handled */
        return names_slice(&f->fault) ? HEALTH_SICK : HEALTH_SUSPECT;
    case FAULT_HOT:
    case FAULT_POWER:
        return s->now_wall_us - f->fault.wall_us < HEALTH_THROTTLE_MIN_US ? HEALTH_OK
                                                                          : HEALTH_DEGRADED;
    case FAULT_RETIRE_PENDING:
    case FAULT_REMAP_PENDING:
        return HEALTH_DEGRADED;
    case FAULT_SXID: /* it names no GPU; those that lose a link report their own XID */
        return HEALTH_SUSPECT;
    case FAULT_RECOVERY:
        return health_recovery_disables(f->fault.number) ? HEALTH_SICK : HEALTH_SUSPECT;
    case FAULT_FABRIC:
    case FAULT_REMAP_FAILED:
    case FAULT_MANUAL:
        return HEALTH_SICK;
    case FAULT_UNRESPONSIVE:
    case FAULT_GONE:
        return HEALTH_LOST;
    case FAULT_UNREPORTED:
        return HEALTH_UNWATCHED;
    case FAULT_NONE:
    case FAULT_KINDS:
        break;
    }
    return HEALTH_OK;
}

static bool confined_to_slice(const struct health_fault *f)
{
    const struct xid *x = xid_find(f->fault.kind == FAULT_XID ? f->fault.number : 0);
    bool disables = f->fault.kind == FAULT_XID && (x->class == XID_RESET || x->class == XID_REBOOT);
    return names_slice(&f->fault) && (!disables || x->confined_to_slice);
}

static void worsen_by(struct health *h, const struct health_input *s, const struct health_fault *f)
{
    worsen(h, state_by(s, f), f->fault.kind, f->fault.number, f->fault.wall_us);
}

/* An unusable slice degrades its GPU, which otherwise keeps working until a reset. */
static void degrade_for_slice(struct health *gpu, const struct health *part)
{
    if (!health_accepts_jobs(part->state))
        worsen(gpu, HEALTH_DEGRADED, part->cause, part->number, part->since_wall_us);
}

void health_evaluate(const struct health_input *s, struct health *ret_gpu,
                     struct health *ret_slices)
{
    struct health whole = { .state = HEALTH_OK }, gone = { .state = HEALTH_OK };
    for (size_t i = 0; i < s->fault_count; i++) {
        const struct health_fault *f = &s->faults[i];
        if (!confined_to_slice(f))
            worsen_by(&whole, s, f);
        else if (f->slice_gone)
            worsen_by(&gone, s, f);
    }
    *ret_gpu = whole;
    degrade_for_slice(ret_gpu, &gone);
    for (size_t i = 0; i < s->gpu->slice_count; i++) {
        struct health *h = &ret_slices[i];
        *h = (struct health){ .state = HEALTH_OK };
        for (size_t k = 0; k < s->fault_count; k++)
            if (confined_to_slice(&s->faults[k]) && is_on(&s->faults[k], &s->gpu->slices[i]))
                worsen_by(h, s, &s->faults[k]);
        degrade_for_slice(ret_gpu, h);
        if (!health_accepts_jobs(whole.state) && whole.state >= h->state)
            *h = whole;
    }
}

bool health_fault_persists(const struct fault *f)
{
    enum xid_class class = own_class(f);
    return f->kind != FAULT_XID || class == XID_RESET || class == XID_REBOOT ||
           class == XID_INVESTIGATE;
}

bool health_fault_ends_with_reset(const struct fault *f)
{
    enum xid_class class = f->action == XID_FORCED ? XID_RESET : xid_find(f->number)->class;
    return f->kind == FAULT_SXID ||
           (f->kind == FAULT_XID && (class == XID_RESET || class == XID_REBOOT));
}

bool health_recovery_disables(uint64_t action)
{
    return action != RECOVERY_NONE && action != RECOVERY_IMEX_DOMAIN &&
           action <= RECOVERY_SYSTEM_REBOOT;
}

static enum health_cleared cleared_recovery(uint64_t action)
{
    switch (action) {
    case RECOVERY_RESET:
    case RECOVERY_DRAIN_AND_RESET:
        return CLEARED_BY_RESET;
    case RECOVERY_REBOOT:
    case RECOVERY_BUS_RESET:
    case RECOVERY_SYSTEM_REBOOT:
        return CLEARED_BY_REBOOT;
    default:
        return CLEARED_BY_ITSELF;
    }
}

enum health_cleared health_cleared_by(const struct health *h)
{
    switch (h->cause) {
    case FAULT_XID:
        if (xid_find(h->number)->class == XID_REBOOT)
            return CLEARED_BY_REBOOT;
        return h->state == HEALTH_SUSPECT ? CLEARED_BY_OPERATOR : CLEARED_BY_RESET;
    case FAULT_ECC:
    case FAULT_REMAP_PENDING:
        return CLEARED_BY_RESET;
    case FAULT_RECOVERY:
        return cleared_recovery(h->number);
    case FAULT_REMAP_FAILED:
    case FAULT_MANUAL:
        return CLEARED_BY_OPERATOR;
    case FAULT_SXID:
    case FAULT_RETIRE_PENDING:
        return CLEARED_BY_REBOOT;
    case FAULT_FABRIC:
    case FAULT_NONE:
    case FAULT_HOT:
    case FAULT_POWER:
    case FAULT_UNRESPONSIVE:
    case FAULT_GONE:
    case FAULT_UNREPORTED:
    case FAULT_KINDS:
        break;
    }
    return CLEARED_BY_ITSELF;
}

bool health_fault_is_conclusive(const struct fault *f)
{
    return f->kind == FAULT_GONE || f->kind == FAULT_FABRIC ||
           (f->kind == FAULT_XID && own_class(f) == XID_REBOOT) ||
           (f->kind == FAULT_RECOVERY && cleared_recovery(f->number) == CLEARED_BY_REBOOT);
}

bool health_may_quarantine(size_t others, size_t gpus)
{
    return others == 0 || (others + 1) * 3 <= gpus;
}

bool health_same_event(const struct fault *a, const struct fault *b)
{
    int64_t apart = a->wall_us > b->wall_us ? a->wall_us - b->wall_us : b->wall_us - a->wall_us;
    bool one_slice = !names_slice(a) || !names_slice(b) || (a->gi == b->gi && a->ci == b->ci);
    bool one_process = !a->pid || !b->pid || a->pid == b->pid;
    return a->kind == b->kind && a->number == b->number && apart <= DUPLICATE_US && one_slice &&
           one_process && strcmp(a->gpu_uuid, b->gpu_uuid) == 0;
}
