#include "daemon/jobs/pause_record.h"

#include <errno.h>
#include <stdlib.h>

#include "base/parse/json_table.h"
#include "daemon/jobs/internal.h"
#include "daemon/jobs/job_log.h"
#include "daemon/store/job_update.h"

static const char *obstacle_name(unsigned obstacle)
{
    return pause_obstacle_name((enum pause_obstacle)obstacle);
}

static void write_stop(json_t *json, const void *record)
{
    const struct pause_record *p = record;
    json_put_text(json, "stop_rule", stop_rule_name(p->stop.rule));
    json_put(json, "why", p->why ? json_incref(p->why) : json_null());
}

#define AT(member) JSON_AT(struct pause_record, member)
static const struct json_row rows[] = {
    { "", .write = write_stop },
    { "for_job", AT(stop.for_job) },
    { "final", AT(stop.final) },
    { "refusal", AT(refusal), JSON_NAMED_BY(obstacle_name, PAUSE_REFUSED) },
    { "refusal_text", AT(refusal_text) },
    { "away", AT(away) },
    { "released", AT(released) },
    { "run_us", AT(run_us) },
    { "off_gpu_us", AT(off_gpu_us) },
    { "ram_bytes", AT(ram_bytes) },
    { "returned_wall_us", AT(returned_wall_us) },
    { "told_estimate", AT(told_estimate) },
    { NULL },
};

struct pause_record *pause_record_get(struct job *j)
{
    struct attempt *a = j->attempt;
    if (!a->pause) {
        a->pause = mem_new(sizeof *a->pause);
        a->pause->changed_boot_us = clock_now().boot_us;
    }
    return a->pause;
}

void pause_record_save(struct job *j)
{
    struct daemon *d = j->daemon;
    struct err e = ERR_INIT;
    auto_json json_t *json = json_table_write(rows, j->attempt->pause);
    api_job_changed(d->api, j->id);
    if (!commit_begin_write(d))
        return;
    if (store_set_pause(d->store, j->id, j->attempt->number, json, &e) < 0 ||
        store_set_why(d->store, &j->facts, j->why, &e) < 0)
        job_log(j, LOG_ERROR, "%s", e.text);
}

int pause_record_load(struct job *j, struct err *e)
{
    auto_json json_t *json = NULL;
    int r = store_read_pause(j->daemon->store, j->id, j->attempt->number, &json, e);
    if (r < 0 || !json)
        return r;
    struct pause_record *p = pause_record_get(j);
    const char *rule = json_get_text(json, "stop_rule");
    json_t *why = json_object_get(json, "why");
    p->stop = stop_by_rule(stop_rule_parse(rule ? rule : ""));
    p->why = json_is_array(why) ? json_incref(why) : NULL;
    r = json_table_read(rows, json, "the stored pause of a job", FIELDS_LENIENT, p, e);
    if (r >= 0 && p->away && j->attempt->place.count != 1)
        r = err_set(e, -EINVAL, "the stored pause of job %s is invalid", job_label(&j->facts).text);
    return r;
}

void pause_record_free(struct job *j)
{
    if (j->attempt->pause)
        json_decref(j->attempt->pause->why);
    free(take_ptr(j->attempt->pause));
}
