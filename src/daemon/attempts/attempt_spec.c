/* Builds the specification that an attempt's supervisor reads from the job directory. */
#include "daemon/attempts/internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/paths.h"
#include "core/job/job_params.h"
#include "core/job/own_variables.h"
#include "core/job/start/start_retry.h"
#include "daemon/attempts/systemd_units.h"
#include "daemon/jobs/moved.h"
#include "daemon/jobs/notes/notes.h"
#include "daemon/jobs/retries.h"

#define ATTACH_WAIT_US (30 * CLOCK_SECOND)

char *attempt_attach_path(const struct daemon *d, uint64_t job_id, uint32_t attempt)
{
    return text_fmt("%s/%" PRIu64 ".%u.sock", d->paths.attach, job_id, attempt);
}

/* Users must not fill the host's /run. A socket's path is short, and tmux splits it at colons. */
static char *tmux_template(const struct daemon *d)
{
    bool own = d->private_root && strlen(d->paths.root) <= 32 && !strchr(d->paths.root, ':');
    return own ? file_under(d->paths.root, PATH_RUN_DIR "/tmux-XXXXXX")
               : text_dup("/tmp/divvy-tmux-XXXXXX");
}

/* Turns the spec of an array into that of one task. Returns its values, or NULL. */
static json_t *apply_params(struct job_spec *s, uint32_t index)
{
    json_t *values = job_params_values(s->params, index);
    AUTO(task_command) struct job_command submitted = s->command;
    s->command = job_params_command(&submitted, values);
    free((char *)s->params);
    s->params = NULL;
    return values;
}

static void replace_text(const char **text, const char *by)
{
    free((char *)*text);
    *text = text_dup(by);
}

int attempt_fill_spec(struct job *j, struct jobdir_spec *s, struct err *e)
{
    struct daemon *d = j->daemon;
    int r = store_run_spec(d->store, j->id, &s->job, e);
    auto_json json_t *values = s->job.params ? apply_params(&s->job, j->array_index) : NULL;
    if (r == 0)
        r = store_job_groups(d->store, j->id, &s->groups, &s->group_count, e);
    if (r < 0)
        return r;
    output_names_fill(j, s);
    own_variables_forget(s->job.env);
    s->job.request =
        j->request; /* the stored spec is shared by the array's tasks and may have changed */
    replace_text(&s->job.account, j->account);
    replace_text(&s->job.qos, j->qos[0] ? j->qos : NULL);
    s->job.mem_bytes = j->mem_bytes;
    s->job.cpu_milli = j->cpu_milli;
    recover_note_membership(j, &s->job);
    s->job.limit_us = eligibility_time_limit(j, job_attempt_limit_us(j), clock_now().wall_us);
    s->reruns_at_limit = retries_apply_at_limit(j, s->job.limit_us);
    s->job.earlier_run_us = j->earlier_run_us;
    s->job.has_run = j->has_run;
    s->lacked_script = j->has_run && job_had_note(j, JOBDIR_TOPIC_NO_SCRIPT);
    s->job.submit_wall_us = j->submit_wall_us;
    s->job.notify_only = j->notify_flags & JOB_NOTIFY_ONLY;
    s->job.request.mps = job_uses_mps(j);
    s->job_id = j->id;
    s->attempt = j->attempt->number;
    s->uid = j->uid;
    s->gid = j->gid;
    s->user = text_dup(j->user);
    s->first_line = j->moving ? moved_notice(j) : text_dup(job_rerun_notice(j));
    placement_copy(&j->attempt->place, &s->place);
    s->kill_grace_us = j->attempt->kill_wait_us ? j->attempt->kill_wait_us : d->config.kill_wait_us;
    s->attach_wait_us = ATTACH_WAIT_US;
    s->may_wait = start_retry_applies(&j->facts, clock_now().wall_us);
    s->root = text_dup(d->paths.root);
    s->driver_root = text_dup(d->paths.driver_root);
    s->cgroup_root = text_dup(systemd_units_cgroup_root(d));
    s->attach_socket = attempt_attach_path(d, j->id, s->attempt);
    /* A hook, or a batch script on an existing server, may rely on the user's own tmux. */
    if (s->job.attached || (d->config.confine_containers && !(j->notify_flags & JOB_NOTIFY_ONLY)))
        s->tmux_dir = tmux_template(d);
    s->prolog = text_dup(d->config.prolog);
    s->epilog = text_dup(d->config.epilog);
    s->hook_limit_us = d->config.prolog_time_us;
    s->pam = d->config.pam ? text_dup("divvy") : NULL;
    s->setuid = d->config.setuid && j->uid != 0; /* root would have all capabilities at once */
    /* sendmail is setuid or setgid. A stored hook may have a GPU. */
    s->new_privileges = j->notify_flags & JOB_NOTIFY_ONLY && !s->place.count;
    r = bind_tasks(d, j, s, e);
    for (size_t i = 0; i < s->task_count; i++)
        job_params_add_env(&s->tasks[i].env, values);
    if (r == 0)
        container_bind(d, s);
    return r;
}
