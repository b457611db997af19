#include "daemon/jobs/outages.h"

#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "core/job/start/start_retry.h"
#include "daemon/jobs/internal.h"

#define SLOW_FAILURE_US (15 * CLOCK_SECOND) /* less than any of the supervisor's timeouts */

/* The plain jobs of one user, or their container jobs. */
struct lane {
    uint32_t hung;          /* directories; 0: nothing waits */
    int64_t since_wall_us;  /* of the first slow failure */
    int64_t resume_wall_us; /* until then, the GPU of the last probe is left to others */
    uint64_t probe;         /* the job that is trying; 0: none */
    char *cause;            /* of the latest slow failure; owned */
};

enum directory_state { DIRECTORY_UNTRIED = 0, DIRECTORY_HANGS, DIRECTORY_RESPONDS };

struct directory {
    char *name; /* owned */
    struct lane *lane;
    enum directory_state state;
    int64_t due_wall_us; /* of its next try, if it hangs */
    uint64_t witness;    /* a job that was last seen to use it */
};

/* An entry of jobs->outages. It exists while one of its directories hangs. */
struct outage {
    uid_t uid;
    struct lane plain, containers;
    struct map directories; /* name -> struct directory; owned */
    struct map submissions; /* ID of a job or an array -> one of these */
    int64_t next_wall_us;   /* when a wait ends; INT64_MAX: none does by time */
};

static bool is_exempt(const struct job *j)
{
    if (job_is_replica(&j->facts) || j->attached)
        return true;
    return j->tenant || j->gpu_test || j->warns_in_time;
}

/* NULL if no outage concerns the job. */
static struct outage *outage_of(const struct job *j)
{
    struct outage *o = map_get(&j->daemon->jobs->outages, j->uid);
    return o && !is_exempt(j) ? o : NULL;
}

static void outage_free(struct outage *o)
{
    struct directory *dir;
    for (size_t i = 0; (dir = map_next(&o->directories, &i)); free(dir))
        free(dir->name);
    map_done(&o->directories);
    map_done(&o->submissions);
    free(o->plain.cause);
    free(o->containers.cause);
    free(o);
}

bool outages_end(struct daemon *d, uid_t uid)
{
    struct outage *o = map_remove(&d->jobs->outages, uid);
    if (!o)
        return false;
    outage_free(o);
    return true;
}

void outages_done(struct jobs *all)
{
    struct outage *o;
    for (size_t i = 0; (o = map_next(&all->outages, &i));)
        outage_free(o);
    map_done(&all->outages);
}

/* ---- directories ---- */

static void add_place_of_log(struct text *name, const char *log)
{
    const char *slash = log ? strrchr(log, '/') : NULL;
    text_addf(name, "\n%.*s", slash ? (int)(slash - log) : 0, slash ? log : "");
}

static struct directory *find_directory(struct outage *o, const struct job_spec *spec)
{
    AUTO(text) struct text name = TEXT_INIT;
    struct lane *lane = spec->container.image ? &o->containers : &o->plain;
    text_addf(&name, "%d\n%s", lane == &o->containers, spec->cwd ? spec->cwd : "");
    add_place_of_log(&name, spec->output);
    add_place_of_log(&name, spec->error);
    struct directory *dir = map_get_name(&o->directories, name.buf);
    if (dir)
        return dir;
    dir = mem_new(sizeof *dir);
    *dir = (struct directory){ .name = text_take(&name), .lane = lane };
    map_put_name(&o->directories, dir->name, dir);
    return dir;
}

/* Reads the database once for each submission. */
static struct directory *directory_of(struct outage *o, const struct job *j)
{
    uint64_t submission = j->array_id ? j->array_id : j->id;
    struct directory *dir = map_get(&o->submissions, submission);
    if (dir)
        return dir;
    struct job_spec spec = {};
    (void)store_run_spec(j->daemon->store, j->id, &spec, NULL); /* its launch reports a failure */
    dir = find_directory(o, &spec);
    job_spec_done(&spec);
    map_put(&o->submissions, submission, dir);
    return dir;
}

static void set_state(struct directory *dir, enum directory_state state)
{
    dir->lane->hung -= dir->state == DIRECTORY_HANGS;
    dir->lane->hung += state == DIRECTORY_HANGS;
    dir->state = state;
    dir->due_wall_us = 0;
}

static int64_t turn_wall_us(const struct directory *dir)
{
    return MAX_OF(dir->due_wall_us, dir->lane->resume_wall_us);
}

static bool is_in_use(struct outage *o, struct directory *dir, const struct daemon *d)
{
    const struct job *j = jobs_find(d, dir->witness);
    if (j && !job_state_ended(j->state))
        return true;
    for (size_t i = 0; (j = jobs_next(d, &i));) {
        if (outage_of(j) == o && !job_state_ended(j->state) && directory_of(o, j) == dir) {
            dir->witness = j->id;
            return true;
        }
    }
    return false;
}

/* Ends the outage if nothing hangs any more, and otherwise finds the end of the next wait. */
static void settle(struct daemon *d, struct outage *o)
{
    const struct directory *dir;
    int64_t now_wall_us = clock_now().wall_us;
    if (!o->plain.hung && !o->containers.hung) {
        (void)outages_end(d, o->uid); /* it exists */
        return;
    }
    o->next_wall_us = INT64_MAX;
    for (size_t i = 0; (dir = map_next(&o->directories, &i));) {
        const int64_t ends_us[] = { dir->due_wall_us, dir->lane->resume_wall_us };
        for (size_t k = 0; k < ARRAY_LEN(ends_us); k++)
            if (ends_us[k] > now_wall_us && ends_us[k] < o->next_wall_us)
                o->next_wall_us = ends_us[k];
    }
}

/* ---- events ---- */

static struct outage *begin_outage(const struct job *j)
{
    struct outage *o = mem_new(sizeof *o);
    o->uid = j->uid;
    map_put(&j->daemon->jobs->outages, j->uid, o);
    return o;
}

static void record_hang(struct directory *dir, const struct job *j, int64_t took_us)
{
    struct lane *lane = dir->lane;
    int64_t now_wall_us = clock_now().wall_us;
    if (!lane->hung)
        lane->since_wall_us = now_wall_us;
    set_state(dir, DIRECTORY_HANGS);
    /* Unlike a job, a directory has no last try. */
    int64_t first_us = MAX_OF(lane->since_wall_us, now_wall_us - START_RETRY_MAX_US);
    dir->due_wall_us = start_retry_next_us(first_us, now_wall_us, took_us, lane->hung);
    lane->resume_wall_us = now_wall_us + MIN_OF(took_us, CLOCK_MINUTE);
    free(lane->cause);
    lane->cause =
        text_fmt("job %s could not start: %s", job_label(&j->facts).text, j->attempt->exit.text);
}

/* Directories mostly hang together, so the others are tried at once if one recovers. */
static bool record_response(struct outage *o, struct directory *dir)
{
    struct directory *other;
    enum directory_state before = dir->state;
    set_state(dir, DIRECTORY_RESPONDS);
    if (before != DIRECTORY_HANGS)
        return before == DIRECTORY_UNTRIED;
    dir->lane->resume_wall_us = 0;
    for (size_t i = 0; (other = map_next(&o->directories, &i));)
        if (other->lane == dir->lane)
            other->due_wall_us = 0;
    return true;
}

bool outages_on_failed_try(const struct job *j, int64_t took_us)
{
    struct outage *o = outage_of(j);
    bool is_slow = took_us >= SLOW_FAILURE_US;
    if (is_exempt(j) || (!o && !is_slow))
        return false;
    if (!o)
        o = begin_outage(j);
    bool changed = true;
    if (is_slow)
        record_hang(directory_of(o, j), j, took_us);
    else
        changed = record_response(o, directory_of(o, j));
    settle(j->daemon, o);
    return changed;
}

static bool awaits_probe(const struct directory *dir)
{
    return dir->lane->hung && dir->state != DIRECTORY_RESPONDS;
}

static bool begin_probe(const struct directory *dir, const struct job *j)
{
    if (!awaits_probe(dir))
        return false;
    dir->lane->probe = j->id;
    return true;
}

bool outages_on_state_change(const struct job *j)
{
    struct outage *o = outage_of(j);
    if (!o)
        return false;
    struct directory *dir = directory_of(o, j);
    if (j->state == JOB_PREPARING)
        return begin_probe(dir, j);
    bool changed = dir->lane->probe == j->id;
    if (changed)
        dir->lane->probe = 0;
    if (j->state == JOB_RUNNING) {
        changed |= record_response(o, dir);
    } else if (dir->state == DIRECTORY_HANGS && !is_in_use(o, dir, j->daemon)) {
        set_state(dir, DIRECTORY_UNTRIED);
        changed = true;
    }
    if (changed)
        settle(j->daemon, o);
    return changed;
}

void outages_make_due(struct daemon *d)
{
    struct outage *o;
    struct directory *dir;
    for (size_t i = 0; (o = map_next(&d->jobs->outages, &i));) {
        o->next_wall_us = o->plain.resume_wall_us = o->containers.resume_wall_us = 0;
        for (size_t k = 0; (dir = map_next(&o->directories, &k));)
            dir->due_wall_us = 0;
    }
}

bool outages_take_due(struct daemon *d, uid_t *ret)
{
    struct outage *o;
    for (size_t i = 0; (o = map_next(&d->jobs->outages, &i));) {
        if (o->next_wall_us > clock_now().wall_us)
            continue;
        *ret = o->uid;
        settle(d, o);
        return true;
    }
    return false;
}

/* ---- queries ---- */

bool outages_delay(const struct job *j)
{
    struct outage *o = outage_of(j);
    const struct directory *dir = o ? directory_of(o, j) : NULL;
    if (!dir || !awaits_probe(dir))
        return false;
    return dir->lane->probe || clock_now().wall_us < turn_wall_us(dir);
}

bool outages_directory_hangs(const struct job *j)
{
    struct outage *o = outage_of(j);
    return o && directory_of(o, j)->state == DIRECTORY_HANGS;
}

struct reason_clause outages_clause(const struct job *j)
{
    struct reason_clause c = { .code = REASON_START_FAILED };
    struct outage *o = outage_of(j);
    if (!o)
        return c;
    const struct directory *dir = directory_of(o, j);
    text_fit(c.text, sizeof c.text, dir->lane->cause);
    c.from_wall_us = dir->lane->since_wall_us;
    c.until_wall_us = dir->lane->probe ? 0 : turn_wall_us(dir);
    return c;
}
