/*
 * A service has no end, so the identity that its owner had at their last command is compared with
 * the user directory and the configuration again and again. Replicas that run are left alone.
 *
 * A start waits for no lookup, except for up to a second after divvyd has started, because the
 * replica would lose the slice that its predecessor has just freed.
 *
 * getgrouplist hides failures, so a group counts as left only if the directory also answers for
 * that group. Unless divvy.yaml names the group, the directory must also have listed the owner in
 * it before. It stays in the stored identity, and so returns if the directory lists it again.
 *
 * When a group is lost, the service's queued jobs are cancelled.
 */
#include "daemon/services/internal.h"

#include <string.h>

#include "base/log.h"
#include "core/messages/markers.h"
#include "daemon/users/users.h"
#include "daemon/jobs/stop.h"

#define CHECK_US CLOCK_SECOND /* the lookups behind it are cached for a minute */

int service_owner_identity(const struct service *s, struct api_caller *ret, struct err *e)
{
    struct daemon *d = s->daemon;
    *ret = users_current_identity(d, &s->owner.caller);
    int r = users_check_owner(d, ret->uid, s->owner.name, e);
    if (r == 0 && replica_check_user(d, ret, NULL) < 0)
        r = err_set(e, -EPERM, "%s is no longer an operator or under services.users in divvy.yaml",
                    s->owner.name);
    return r;
}

/* A submission repeats this. -EIO only means that the directory does not respond. */
static int check_account(struct service *s, const struct api_caller *who, struct err *e)
{
    const char *account = NULL, *qos = NULL;
    int r = account_of(s->daemon, who, s->spec.job.account, &account, e);
    if (r == 0)
        r = qos_resolve(s->daemon, who, account, s->spec.job.qos, &qos, e);
    if (r == 0 && !(text_same(account, s->account) && text_same(qos, s->qos))) {
        text_fit(s->account, sizeof s->account, account); /* for kept places and the schedule */
        text_fit(s->qos, sizeof s->qos, qos);
        service_mark_changed(s);
    }
    return r == -EIO ? 0 : r;
}

/* A queued job has the groups of its submission. The controller replaces it, if it may. */
static bool cancel_queued_jobs(struct service *s)
{
    for (size_t i = 0; i < s->state.count; i++) {
        struct job *j = replica_live_job(s, &s->state.replicas[i]);
        if (j && j->state == JOB_PENDING && !job_cancel(j, STOP_SERVICE, "its service", NULL))
            return false;
    }
    return true;
}

static void set_problem(struct service *s, const char *problem, struct now now)
{
    if (strcmp(s->rights.problem, problem) == 0)
        return;
    text_fit(s->rights.problem, sizeof s->rights.problem, problem);
    service_mark_changed(s);
    if (problem[0]) {
        log_line(LOG_WARN, "service %s: nothing starts: %s", s->spec.name, problem);
        return;
    }
    log_line(LOG_NOTE, "service %s: its owner may run it again", s->spec.name);
    controller_retry_refused(&s->state, now.boot_us);
}

void service_follow_owner(struct service *s, struct now now)
{
    struct owner_rights *rights = &s->rights;
    const struct api_caller *stored = &s->owner.caller;
    struct err e = ERR_INIT;
    struct api_caller who;
    if (now.boot_us < rights->check_boot_us)
        return;
    int r = service_owner_identity(s, &who, &e);
    auto_free gid_t *groups = who.groups;
    if (r == 0)
        r = check_account(s, &who, &e);
    set_problem(s, r < 0 ? e.text : "", now);
    size_t dropped = stored->group_count - who.group_count + (who.gid != stored->gid);
    bool lost_groups = rights->check_boot_us && dropped > rights->dropped_groups;
    rights->check_boot_us = now.boot_us + CHECK_US;
    if ((r < 0 || lost_groups) && !cancel_queued_jobs(s))
        return; /* nothing can be saved now */
    if (lost_groups)
        log_line(LOG_NOTE,
                 "service %s: new replicas start without %zu group%s that the user directory does "
                 "not list %s in",
                 s->spec.name, dropped, dropped == 1 ? "" : "s", s->owner.name);
    rights->dropped_groups = dropped;
}

void services_add_warnings(const struct daemon *d, struct config_warnings *ret)
{
    for (size_t i = 0; i < services_count(d); i++) {
        const struct service *s = d->services->all[i];
        if (!s->rights.problem[0] || s->removing)
            continue;
        auto_free char *command =
            users_advise_on_owner(d, s->owner.caller.uid, s->owner.name,
                                  text_fmt("divvy service remove %s", s->spec.name));
        config_warnings_add(ret, "owner_departed",
                            "service %s cannot start replicas: %s" MARKER_COMMAND "%s",
                            s->spec.name, s->rights.problem, command);
    }
}
