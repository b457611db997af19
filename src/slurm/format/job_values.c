#include "slurm/format/job_values.h"

#include <errno.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/cleanup.h"
#include "core/job/job_array.h"

#define BIT(s) (1u << JOB_##s)
#define SUSPENDED (1u << 30)
#define NO_JOB (1u << 31) /* matches no state, but keeps the mask nonzero */

/* A state's name is the first row with its bit. Rows without bits are states that Divvy lacks. */
static const struct {
    const char *name, *brief;
    uint32_t states;
} words[] = {
    { "PENDING", "PD", BIT(PENDING) | BIT(PREPARING) | BIT(STARTING) },
    { "RUNNING", "R", BIT(RUNNING) },
    { "COMPLETING", "CG", BIT(ENDING) },
    { "COMPLETED", "CD", BIT(COMPLETED) },
    { "FAILED", "F", BIT(FAILED) },
    { "CANCELLED", "CA", BIT(CANCELLED) },
    { "TIMEOUT", "TO", BIT(TIMEOUT) },
    { "OUT_OF_MEMORY", "OOM", BIT(OOM) },
    { "PREEMPTED", "PR", BIT(PREEMPTED) },
    { "NODE_FAIL", "NF", BIT(LOST) },
    { "SUSPENDED", "S", SUSPENDED },
    { "ALL", "ALL", ((1u << JOB_STATES) - 1) | SUSPENDED },
    { "BOOT_FAIL", "BF", 0 },
    { "CONFIGURING", "CF", 0 },
    { "DEADLINE", "DL", 0 },
    { "REQUEUED", "RQ", 0 },
    { "REQUEUE_FED", "RF", 0 },
    { "REQUEUE_HOLD", "RH", 0 },
    { "RESIZING", "RS", 0 },
    { "RESV_DEL_HOLD", "RD", 0 },
    { "REVOKED", "RV", 0 },
    { "SIGNALING", "SI", 0 },
    { "SPECIAL_EXIT", "SE", 0 },
    { "STAGE_OUT", "SO", 0 },
    { "STOPPED", "ST", 0 },
};
#define WORDS (sizeof words / sizeof *words)

uint32_t slurm_state_bit(const struct job_view *v, enum job_state s)
{
    return (s == JOB_RUNNING || s == JOB_PENDING) && v->paused ? SUSPENDED : 1u << s;
}

uint32_t slurm_restarts(const struct job_view *v)
{
    if (v->state == JOB_PENDING && (v->has_run || v->retried))
        return v->attempt;
    return v->attempt ? v->attempt - 1 : 0;
}

static size_t row_of(const struct job_view *v, enum job_state s)
{
    size_t i = 0;
    while (!(words[i].states & slurm_state_bit(v, s))) /* terminates at "ALL" */
        i++;
    return i;
}

const char *slurm_state(const struct job_view *v, enum job_state s)
{
    return words[row_of(v, s)].name;
}

const char *slurm_state_short(const struct job_view *v, enum job_state s)
{
    return words[row_of(v, s)].brief;
}

int slurm_states_parse(const char *list, uint32_t *ret, struct err *e)
{
    uint32_t states = 0;
    for (const char *p = list; *p;) {
        size_t len = strcspn(p, ",");
        auto_free char *word = text_fmt("%.*s", (int)len, p);
        size_t i = 0;
        while (i < WORDS && strcasecmp(words[i].name, word) != 0 &&
               strcasecmp(words[i].brief, word) != 0)
            i++;
        if (i == WORDS)
            return err_set(e, -EINVAL, "Invalid job state specified: %.32s", word);
        states |= words[i].states ? words[i].states : NO_JOB;
        p += len + (p[len] == ',');
    }
    *ret = states;
    return 0;
}

/* ---- reasons ---- */

static const char *waits_for(enum reason_code code)
{
    switch (code) {
    case REASON_NO_ROOM:
    case REASON_RESERVED:
    case REASON_BUSY:
    case REASON_BUSY_ONE_TYPE:
    case REASON_MEMORY:
    case REASON_CPUS:
    case REASON_JOBS:
        return "Resources";
    case REASON_NEXT:
    case REASON_GPUS_RESERVED:
    case REASON_NODE_RESERVED:
        return "Priority";
    case REASON_HELD_OPERATOR:
        return "JobHeldAdmin";
    case REASON_HELD:
    case REASON_HELD_OWNER:
        return "JobHeldUser";
    case REASON_BEGINS:
    case REASON_PREEMPTED_TWICE:
    case REASON_START_FAILED:
        return "BeginTime";
    case REASON_DEPENDENCY:
    case REASON_DEPENDENCY_ANY:
        return "Dependency";
    case REASON_ARRAY:
        return "JobArrayTaskLimit";
    case REASON_NOT_ALLOWED:
        return "AccountingPolicy";
    case REASON_LIMIT:
    case REASON_HEADROOM:
        return "QOSMaxGRESPerUser";
    case REASON_MAINTENANCE:
    case REASON_BOOKED:
    case REASON_KEPT_FOR_SERVICE:
        return "ReqNodeNotAvail";
    case REASON_NO_GPU:
    case REASON_NO_GPU_OPEN:
    case REASON_UNKNOWN_GPU:
    case REASON_UNKNOWN_PROFILE:
    case REASON_FEW_GPUS:
    case REASON_FEW_WHOLE:
        return "BadConstraints";
    default:
        return "None";
    }
}

static const char *ended_by(enum job_state s)
{
    switch (s) {
    case JOB_FAILED:
        return "NonZeroExitCode";
    case JOB_TIMEOUT:
        return "TimeLimit";
    case JOB_OOM:
        return "OutOfMemory";
    case JOB_LOST:
        return "NodeDown";
    default:
        return "None";
    }
}

static struct reason reason_of(const struct job_view *v)
{
    struct reason r = {};
    if (v->why)
        return *v->why;
    json_t *facts = json_object_get(v->json, "reason_facts");
    if (json_array_size(facts) && reason_from_json(facts, &r, NULL) < 0)
        r.count = 0;
    return r;
}

static enum reason_code first_code(const struct job_view *v)
{
    struct reason r = reason_of(v);
    return r.count ? r.clauses[0].code : REASON_NONE;
}

enum job_state slurm_sacct_state(const struct job_view *v)
{
    if (v->state != JOB_ENDING)
        return v->state;
    switch (first_code(v)) {
    case REASON_CANCELLED:
        return JOB_CANCELLED;
    case REASON_TIME_LIMIT:
        return JOB_TIMEOUT;
    default:
        return JOB_RUNNING;
    }
}

const char *slurm_reason(const struct job_view *v)
{
    if (v->state != JOB_PENDING)
        return ended_by(v->state);
    if (v->paused)
        return "None";
    if (v->hold && !v->moving)
        return v->hold == JOB_HOLD_OPERATOR ? "JobHeldAdmin" : "JobHeldUser";
    struct reason r = reason_of(v);
    for (size_t i = 0; i < r.count; i++)
        if (r.clauses[i].code == REASON_RETRY_DELAYED) /* it follows the cause of the retry */
            return "BeginTime";
    return waits_for(first_code(v));
}

const char *slurm_cancelled_by(const struct job_view *v)
{
    static const char begin[] = "cancelled by ";
    bool said = v->reason && text_starts(v->reason, begin);
    return said && slurm_sacct_state(v) == JOB_CANCELLED ? v->reason + strlen(begin) : NULL;
}

/* ---- numbers ---- */

int slurm_exit(const struct job_exit *x)
{
    int code = x->kind == EXIT_CODE ? x->value : x->kind == EXIT_NOT_STARTED ? 1 : 0;
    int by = x->kind == EXIT_SIGNAL ? x->value : x->kind == EXIT_OOM ? 125 : 0;
    return code << 8 | by;
}

void slurm_add_exit(struct text *t, const struct job_exit *x)
{
    text_addf(t, "%d:%d", slurm_exit(x) >> 8, slurm_exit(x) & 0xff);
}

void slurm_add_date(struct text *t, int64_t wall_us)
{
    time_t s = (time_t)(wall_us / CLOCK_SECOND);
    char date[64] = "";
    struct tm tm;
    if (localtime_r(&s, &tm))
        (void)strftime(date, sizeof date, "%a %b %d %H:%M:%S %Y", &tm); /* it fits */
    text_addf(t, "%s\n", date);
}

static void add_days(struct text *t, int64_t s)
{
    text_addf(t, "%" PRId64 "-%02d:%02d:%02d", s / 86400, (int)(s / 3600 % 24), (int)(s / 60 % 60),
              (int)(s % 60));
}

void slurm_add_squeue_duration(struct text *t, int64_t us)
{
    int64_t s = us > 0 ? us / CLOCK_SECOND : 0;
    if (s >= 86400)
        add_days(t, s);
    else if (s >= 3600)
        text_addf(t, "%d:%02d:%02d", (int)(s / 3600), (int)(s / 60 % 60), (int)(s % 60));
    else
        text_addf(t, "%d:%02d", (int)(s / 60), (int)(s % 60));
}

void slurm_add_sacct_duration(struct text *t, int64_t us)
{
    int64_t s = us > 0 ? us / CLOCK_SECOND : 0;
    if (s >= 86400)
        add_days(t, s);
    else
        text_addf(t, "%02d:%02d:%02d", (int)(s / 3600), (int)(s / 60 % 60), (int)(s % 60));
}

void slurm_add_timestamp(struct text *t, int64_t wall_us, const char *none)
{
    struct tm tm;
    char buf[32] = "";
    time_t s = (time_t)(wall_us / CLOCK_SECOND);
    if (wall_us > 0 && localtime_r(&s, &tm))
        (void)strftime(buf, sizeof buf, "%Y-%m-%dT%H:%M:%S", &tm); /* it fits */
    text_add(t, buf[0] ? buf : none);
}

void slurm_add_size(struct text *t, uint64_t bytes)
{
    uint64_t mib = (bytes + (1u << 20) - 1) >> 20;
    if (mib && mib % (1u << 20) == 0)
        text_addf(t, "%" PRIu64 "T", mib >> 20);
    else if (mib && mib % 1024 == 0)
        text_addf(t, "%" PRIu64 "G", mib / 1024);
    else
        text_addf(t, "%" PRIu64 "%s", mib, mib ? "M" : "");
}

const char *slurm_command(const struct job_view *v)
{
    return v->argv && v->argv[0] && strcmp(v->argv[0], SLURM_WRAP) != 0 ? v->argv[0] : "(null)";
}

static void add_file(struct text *t, const struct job_view *v, const char *file)
{
    auto_free char *named =
        v->array_id ? job_array_output(file, v->array_id, v->array_index) : text_dup(file);
    auto_free char *path = job_output_path(named, v->id, 0);
    if (!path)
        text_add(t, "/dev/null");
    else if (path[0] != '/' && v->cwd)
        text_addf(t, "%s/%s", v->cwd, path);
    else
        text_add(t, path);
}

void slurm_add_output(struct text *t, const struct job_view *v)
{
    add_file(t, v, v->output);
}

void slurm_add_error(struct text *t, const struct job_view *v)
{
    add_file(t, v, v->error ? v->error : v->output);
}

int64_t slurm_eligible_us(const struct job_view *v)
{
    if (v->eligible_wall_us || !v->begin_wall_us)
        return job_eligible_wall_us(&v->facts);
    return v->begin_wall_us;
}

int64_t slurm_end_us(const struct job_view *v)
{
    if (v->end_wall_us)
        return v->end_wall_us;
    return job_view_limit_end_wall_us(v);
}

static uint32_t tasks_of(const struct job_view *v)
{
    return v->tasks ? v->tasks : 1;
}

/* If the node does not track this resource, fall back to the per-task request. */
uint64_t slurm_cpus(const struct job_view *v)
{
    uint64_t milli = v->needs_cpu_milli ? v->needs_cpu_milli : (uint64_t)v->cpu_milli * tasks_of(v);
    return milli > 1000 ? (milli + 999) / 1000 : 1;
}

uint64_t slurm_memory(const struct job_view *v)
{
    uint64_t all = v->needs_mem_bytes;
    if (!all && ckd_mul(&all, v->mem_bytes, tasks_of(v)))
        return INT64_MAX;
    return all;
}

uint32_t slurm_tasks(const struct job_view *v)
{
    return v->srun_tasks ? v->srun_tasks : tasks_of(v);
}

uint64_t slurm_cpus_per_task(const struct job_view *v)
{
    uint64_t each = slurm_cpus(v) / slurm_tasks(v);
    return each ? each : 1;
}

static uint32_t gpus(const struct request *r)
{
    return r->kind == REQUEST_NOTHING ? 0 : r->count;
}

void slurm_add_request(struct text *t, const struct request *r)
{
    if (!gpus(r))
        return;
    const char *type = r->profile[0] ? r->profile : r->gpu;
    bool one = type[0] && !strchr(type, ',');
    text_addf(t, "gpu:%s%s%u", one ? type : "", one ? ":" : "", gpus(r));
}

void slurm_add_tres(struct text *t, const struct job_view *v)
{
    uint64_t mem = slurm_memory(v);
    text_addf(t, "cpu=%" PRIu64, slurm_cpus(v));
    if (mem) {
        text_add(t, ",mem=");
        slurm_add_size(t, mem);
    }
    text_addf(t, ",node=1,billing=%" PRIu64, slurm_cpus(v));
    if (gpus(&v->request))
        text_addf(t, ",gres/gpu=%u", gpus(&v->request));
}

/* ---- parsing timestamps ---- */

/* "-1hour", "+30minutes", "-90": seconds without a unit. */
static int add_offset(const char *p, int64_t *wall_us)
{
    static const struct {
        const char *unit;
        int64_t s;
    } units[] = {
        { "second", 1 }, { "minute", 60 }, { "hour", 3600 }, { "day", 86400 }, { "week", 604800 }
    };
    char *end;
    if (!*p)
        return 0;
    if ((*p != '-' && *p != '+') || !strchr("0123456789", p[1]) || !p[1])
        return -EINVAL;
    long n = strtol(p, &end, 10);
    int64_t unit = *end ? 0 : 1;
    size_t len = strlen(end);
    for (size_t i = 0; len && i < sizeof units / sizeof *units; i++)
        if (strncasecmp(units[i].unit, end, len) == 0 ||
            (len == strlen(units[i].unit) + 1 && (end[len - 1] | 0x20) == 's' &&
             strncasecmp(units[i].unit, end, len - 1) == 0))
            unit = units[i].s;
    if (!unit || labs(n) > 10 * 365 * 86400L / unit)
        return -EINVAL;
    *wall_us += n * unit * CLOCK_SECOND;
    return 0;
}

/* Omitted fields default to today at midnight. */
static bool read_date(const char *from, struct tm *tm)
{
    static const char *const forms[] = { "%Y-%m-%dT%H:%M:%S",
                                         "%Y-%m-%dT%H:%M",
                                         "%Y-%m-%d",
                                         "%m/%d/%y-%H:%M:%S",
                                         "%m/%d/%y-%H:%M",
                                         "%m/%d/%y",
                                         "%m/%d-%H:%M",
                                         "%m/%d",
                                         "%m%d%y",
                                         "%m%d",
                                         "%H:%M:%S",
                                         "%H:%M" };
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        struct tm now = *tm;
        const char *end = strptime(from, forms[i], &now);
        if (end && !*end) {
            *tm = now;
            return true;
        }
    }
    return false;
}

int slurm_timestamp_parse(const char *from, int64_t now_wall_us, int64_t *ret_wall_us,
                          struct err *e)
{
    time_t s = (time_t)(now_wall_us / CLOCK_SECOND);
    int64_t at = now_wall_us;
    struct tm tm;
    if (strncasecmp(from, "now", 3) == 0 && add_offset(from + 3, &at) == 0) {
        *ret_wall_us = at;
        return 0;
    }
    if (!localtime_r(&s, &tm))
        return err_set(e, -EINVAL, "cannot convert the current time to a local date");
    tm.tm_hour = tm.tm_min = tm.tm_sec = 0;
    tm.tm_isdst = -1;
    if (strcasecmp(from, "noon") == 0)
        tm.tm_hour = 12;
    else if (strcasecmp(from, "today") != 0 && strcasecmp(from, "midnight") != 0 &&
             !read_date(from, &tm))
        return err_set(e, -EINVAL, "Invalid time specification: %.64s", from);
    *ret_wall_us = (int64_t)mktime(&tm) * CLOCK_SECOND;
    return 0;
}
