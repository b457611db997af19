#include "events.h"

#include "host/nvml/nvml.h"

#include "gpus.h"

/* subdeviceCtrlCmdEventSetNotification */
NV_STATUS events_set_notification(const struct object *subdevice,
                                  const NV2080_CTRL_EVENT_SET_NOTIFICATION_PARAMS *p)
{
    bool enable = p->action != NV2080_CTRL_EVENT_SET_NOTIFICATION_ACTION_DISABLE;
    if (enable && gpus_has_fault(subdevice->gpu, SIM_FAULT_NO_EVENTS))
        return NV_ERR_NOT_SUPPORTED;
    NV_STATUS status = NV_ERR_INVALID_STATE;
    for (struct object *o = objects_first(); o; o = o->next) {
        if (o->class != NV01_EVENT_OS_EVENT || o->parent != subdevice)
            continue;
        status = NV_OK;
        if (o->listener.notifier != p->event || o->listener.enabled == enable)
            continue;
        o->listener.enabled = enable;
        o->listener.seen = gpus_state()->last_event;
    }
    return status;
}

static bool has_notifier(const struct sim_event *e, NvU32 notifier)
{
    if (e->type == nvmlEventTypeXidCriticalError)
        return notifier == NV2080_NOTIFIERS_RC_ERROR;
    return e->type == nvmlEventMigConfigChange && notifier == NV2080_NOTIFIERS_SMC_CONFIG_UPDATE;
}

/* _gpuFilterSubDeviceEventInfo */
static bool reaches(const struct sim_event *e, const struct object *o)
{
    if (e->gpu != o->gpu || !has_notifier(e, o->listener.notifier))
        return false;
    if (gpus_has_fault(o->gpu, SIM_FAULT_NO_EVENTS))
        return false;
    if (sim_gpu_instances(gpus_at(o->gpu)) == 0)
        return true;
    struct scope scope = objects_scope(o);
    if (scope.gi == SIM_NO_INSTANCE)
        return objects_has_monitor_session(o) || gpus_caller_is_admin(o->gpu);
    if (e->type != nvmlEventTypeXidCriticalError || e->gi == SIM_NO_INSTANCE)
        return true;
    return e->gi == scope.gi && e->ci == scope.ci;
}

/* Skips what is not for this object, and what the machine has already overwritten. */
static const struct sim_event *next_for(struct object *o)
{
    const struct sim_state *st = gpus_state();
    for (; o->listener.seen < st->last_event; o->listener.seen++) {
        const struct sim_event *e = &st->events[(o->listener.seen + 1) % SIM_EVENTS_MAX];
        if (e->seq == o->listener.seen + 1 && reaches(e, o))
            return e;
    }
    return NULL;
}

static struct object *with_oldest_event(int fd)
{
    struct object *oldest = NULL;
    for (struct object *o = objects_first(); o; o = o->next) {
        if (!o->listener.enabled || o->listener.fd != fd || !next_for(o))
            continue;
        if (!oldest || o->listener.seen < oldest->listener.seen)
            oldest = o;
    }
    return oldest;
}

bool events_are_pending(int fd)
{
    return with_oldest_event(fd) != NULL;
}

/* kmigmgrGetAttributionIdFromMIGReference */
static NvU16 attribution_of(const struct sim_event *e)
{
    uint32_t gi = e->gi == SIM_NO_INSTANCE ? SIM_GI_MAX : e->gi;
    uint32_t ci = e->ci == SIM_NO_INSTANCE ? SIM_CI_MAX : e->ci;
    return (NvU16)(gi * SIM_GI_MAX + ci);
}

bool events_take(int fd, NvUnixEvent *ret_event)
{
    struct object *o = with_oldest_event(fd);
    if (!o)
        return false;
    const struct sim_event *e = &gpus_state()->events[++o->listener.seen % SIM_EVENTS_MAX];
    *ret_event = (NvUnixEvent){ .hObject = o->handle, .NotifyIndex = o->listener.notifier };
    if (e->type == nvmlEventTypeXidCriticalError) {
        ret_event->info32 = (NvU32)e->data;
        ret_event->info16 = attribution_of(e);
    }
    return true;
}
