/* Parsers for query parameters; see request_parse.h. */
#include "daemon/api/request_parse.h"

#include <errno.h>
#include <string.h>

/* Each route describes its query parameters with a table of parsers. */
typedef int (*parameter_fn)(const char *value, void *ret, struct err *e);
struct parameter {
    const char *key;
    parameter_fn read;
};

static int read_parameter(const struct parameter *table, const struct api_parameter *p, void *ret,
                          struct err *e)
{
    for (const struct parameter *t = table; t->key; t++) {
        if (strcmp(t->key, p->key) != 0)
            continue;
        if (!p->value || !p->value[0])
            return err_set(e, -EINVAL, "parameter '%s' has no value", t->key);
        return t->read(p->value, ret, e);
    }
    return err_set(e, -EINVAL, "unknown parameter '%.64s'", p->key);
}

static int read_parameters(const struct parameter *table, const struct api_parameter *p, size_t n,
                           void *ret, struct err *e)
{
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < i; k++)
            if (strcmp(p[k].key, p[i].key) == 0)
                return err_set(e, -EINVAL, "parameter '%.64s' is given twice", p[i].key);
        int r = read_parameter(table, &p[i], ret, e);
        if (r < 0)
            return r;
    }
    return 0;
}

static int read_name(const char *value, const char *what, char *ret, size_t size, struct err *e)
{
    if (strlen(value) >= size)
        return err_set(e, -EINVAL, "%s: '%.40s…' is too long for a name", what, value);
    memcpy(ret, value, strlen(value) + 1);
    return 0;
}

static int filter_user(const char *value, void *ret, struct err *e)
{
    struct job_filter *f = ret;
    return read_name(value, "user", f->user, sizeof f->user, e);
}

static int filter_account(const char *value, void *ret, struct err *e)
{
    struct job_filter *f = ret;
    return read_name(value, "account", f->account, sizeof f->account, e);
}

static int filter_uid(const char *value, void *ret, struct err *e)
{
    struct job_filter *f = ret;
    uint64_t n = 0;
    int r = text_parse_u64(value, 0, UINT32_MAX - 1, "uid", &n, e);
    if (r == 0) {
        f->has_uid = true;
        f->uid = (uid_t)n;
    }
    return r;
}

static int filter_after(const char *value, void *ret, struct err *e)
{
    return text_parse_u64(value, 0, INT64_MAX, "after", &((struct job_filter *)ret)->after, e);
}

static int read_bool(const char *value, const char *what, bool *ret, struct err *e)
{
    *ret = strcmp(value, "true") == 0;
    if (!*ret && strcmp(value, "false") != 0)
        return err_set(e, -EINVAL, "%s must be true or false", what);
    return 0;
}

static int filter_fold(const char *value, void *ret, struct err *e)
{
    return read_bool(value, "fold", &((struct job_filter *)ret)->fold, e);
}

static int filter_details(const char *value, void *ret, struct err *e)
{
    return read_bool(value, "details", &((struct job_filter *)ret)->details, e);
}

static int filter_brief(const char *value, void *ret, struct err *e)
{
    return read_bool(value, "brief", &((struct job_filter *)ret)->brief, e);
}

static int filter_match(const char *value, void *ret, struct err *e)
{
    struct job_filter *f = ret;
    return read_name(value, "match", f->match, sizeof f->match, e);
}

static int read_order(const char *value, const char *usual, const char *other, bool *ret_other,
                      struct err *e)
{
    *ret_other = strcmp(value, other) == 0;
    if (!*ret_other && strcmp(value, usual) != 0)
        return err_set(e, -EINVAL, "order must be %s or %s", usual, other);
    return 0;
}

static int filter_order(const char *value, void *ret, struct err *e)
{
    return read_order(value, "id", "start", &((struct job_filter *)ret)->by_start, e);
}

static int filter_limit(const char *value, void *ret, struct err *e)
{
    uint64_t n = 0;
    int r = text_parse_u64(value, 1, JOB_LIST_MAX, "limit", &n, e);
    if (r == 0)
        ((struct job_filter *)ret)->limit = (uint32_t)n;
    return r;
}

static uint32_t state_bits(const char *word)
{
    enum job_state state;
    if (strcmp(word, "all") == 0)
        return (1u << JOB_STATES) - 1;
    if (strcmp(word, "ended") == 0)
        return JOB_STATES_ENDED;
    if (strcmp(word, "active") == 0)
        return ((1u << JOB_STATES) - 1) & ~JOB_STATES_ENDED;
    return job_state_parse(word, &state) < 0 ? 0 : 1u << state;
}

static int filter_state(const char *value, void *ret, struct err *e)
{
    struct job_filter *f = ret;
    auto_free char *words = text_dup(value);
    char *save = NULL;
    for (char *w = strtok_r(words, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        uint32_t bits = state_bits(w);
        if (!bits)
            return err_set(e, -EINVAL,
                           "state: '%.32s' is not a state; it is active, ended, all, or pending, "
                           "running, completed, failed and so on",
                           w);
        f->states |= bits;
    }
    return 0;
}

int api_read_filter(const struct api_parameter *p, size_t n, struct job_filter *ret, struct err *e)
{
    static const struct parameter table[] = {
        { "user", filter_user },   { "uid", filter_uid },         { "account", filter_account },
        { "state", filter_state }, { "after", filter_after },     { "limit", filter_limit },
        { "fold", filter_fold },   { "details", filter_details }, { "order", filter_order },
        { "brief", filter_brief }, { "match", filter_match },     { NULL, NULL },
    };
    struct job_filter f = { .limit = JOB_LIST_MAX };
    int r = read_parameters(table, p, n, &f, e);
    if (r == 0 && (f.by_start || f.brief || f.match[0]) &&
        (f.details || f.states & JOB_STATES_ENDED))
        r = err_set(e, -EINVAL,
                    "order=start, brief and match list only jobs that have not ended, and without "
                    "details; /v1/history lists the others");
    if (r == 0)
        *ret = f;
    return r;
}

#define UNMANAGED_PAGE_MAX 1000u /* the event loop parses and formats each page */

static int history_user(const char *value, void *ret, struct err *e)
{
    struct history_filter *f = ret;
    return read_name(value, "user", f->user, sizeof f->user, e);
}

static int history_account(const char *value, void *ret, struct err *e)
{
    struct history_filter *f = ret;
    return read_name(value, "account", f->account, sizeof f->account, e);
}

static int read_time(const char *value, const char *what, int64_t *ret, struct err *e)
{
    uint64_t n = 0;
    int r = text_parse_u64(value, 0, INT64_MAX, what, &n, e);
    if (r == 0)
        *ret = (int64_t)n;
    return r;
}

static int history_from(const char *value, void *ret, struct err *e)
{
    return read_time(value, "from", &((struct history_filter *)ret)->from_wall_us, e);
}

static int history_to(const char *value, void *ret, struct err *e)
{
    return read_time(value, "to", &((struct history_filter *)ret)->to_wall_us, e);
}

static int history_started(const char *value, void *ret, struct err *e)
{
    struct history_filter *f = ret;
    return read_time(value, "started_before", &f->started_before_us, e);
}

static int history_after(const char *value, void *ret, struct err *e)
{
    return text_parse_u64(value, 0, INT64_MAX, "after", &((struct history_filter *)ret)->after, e);
}

static int history_limit(const char *value, void *ret, struct err *e)
{
    uint64_t n = 0;
    int r = text_parse_u64(value, 1, JOB_LIST_MAX, "limit", &n, e);
    if (r == 0)
        ((struct history_filter *)ret)->limit = (uint32_t)n;
    return r;
}

static int history_order(const char *value, void *ret, struct err *e)
{
    return read_order(value, "oldest", "newest", &((struct history_filter *)ret)->newest_first, e);
}

static int history_brief(const char *value, void *ret, struct err *e)
{
    return read_bool(value, "brief", &((struct history_filter *)ret)->brief, e);
}

int api_read_history(const struct api_parameter *p, size_t n, struct history_filter *ret,
                     struct err *e)
{
    static const struct parameter table[] = {
        { "user", history_user },
        { "account", history_account },
        { "from", history_from },
        { "to", history_to },
        { "after", history_after },
        { "limit", history_limit },
        { "order", history_order },
        { "brief", history_brief },
        { "started_before", history_started },
        { NULL, NULL },
    };
    struct history_filter f = { .to_wall_us = INT64_MAX, .limit = JOB_LIST_MAX };
    int r = read_parameters(table, p, n, &f, e);
    if (r == 0)
        *ret = f;
    return r;
}

int api_read_unmanaged_history(const struct api_parameter *p, size_t n, struct history_filter *ret,
                               struct err *e)
{
    static const struct parameter table[] = {
        { "user", history_user },
        { "account", history_account },
        { "from", history_from },
        { "to", history_to },
        { "after", history_after },
        { "limit", history_limit },
        { "started_before", history_started },
        { NULL, NULL },
    };
    struct history_filter f = { .to_wall_us = INT64_MAX, .limit = UNMANAGED_PAGE_MAX };
    int r = read_parameters(table, p, n, &f, e);
    if (r < 0)
        return r;
    f.limit = f.limit < UNMANAGED_PAGE_MAX ? f.limit : UNMANAGED_PAGE_MAX;
    *ret = f;
    return 0;
}

static int usage_by(const char *value, void *ret, struct err *e)
{
    return ledger_by_parse(value, &((struct ledger *)ret)->by, e);
}

static int usage_from(const char *value, void *ret, struct err *e)
{
    return day_parse(value, "from", &((struct ledger *)ret)->from_day, e);
}

static int usage_to(const char *value, void *ret, struct err *e)
{
    return day_parse(value, "to", &((struct ledger *)ret)->to_day, e);
}

static int usage_user(const char *value, void *ret, struct err *e)
{
    struct ledger *l = ret;
    return read_name(value, "user", l->user, sizeof l->user, e);
}

static int usage_account(const char *value, void *ret, struct err *e)
{
    struct ledger *l = ret;
    return read_name(value, "account", l->account, sizeof l->account, e);
}

static int usage_step(const char *value, void *ret, struct err *e)
{
    ((struct ledger *)ret)->daily = true;
    return strcmp(value, "day") == 0 ? 0 : err_set(e, -EINVAL, "step must be day");
}

static int usage_waits(const char *value, void *ret, struct err *e)
{
    return read_bool(value, "waits", &((struct ledger *)ret)->waits, e);
}

static int read_usage(const struct parameter *table, const struct api_parameter *p, size_t n,
                      struct ledger *ret, struct err *e)
{
    struct ledger l = LEDGER_INIT;
    int r = read_parameters(table, p, n, &l, e);
    if (r < 0)
        return r;
    if (!l.from_day)
        l.from_day = day_of(clock_now().wall_us);
    if (!l.to_day)
        l.to_day = day_next(l.from_day);
    if (l.to_day <= l.from_day)
        return err_set(e, -EINVAL, "'to' must be a later day than 'from'");
    if (l.waits && l.by != LEDGER_BY_USER && l.by != LEDGER_BY_ACCOUNT)
        return err_set(e, -EINVAL, "waiting times are reported only by user or by account");
    if (l.daily && (r = ledger_set_daily(&l, e)) < 0)
        return r;
    *ret = l;
    return 0;
}

int api_read_usage(const struct api_parameter *p, size_t n, struct ledger *ret, struct err *e)
{
    static const struct parameter table[] = {
        { "by", usage_by },           { "from", usage_from },
        { "to", usage_to },           { "user", usage_user },
        { "account", usage_account }, { "step", usage_step },
        { "waits", usage_waits },     { NULL, NULL },
    };
    return read_usage(table, p, n, ret, e);
}

int api_read_usage_summary(const struct api_parameter *p, size_t n, struct ledger *ret,
                           struct err *e)
{
    static const struct parameter table[] = {
        { "from", usage_from },       { "to", usage_to }, { "user", usage_user },
        { "account", usage_account }, { NULL, NULL },
    };
    return read_usage(table, p, n, ret, e);
}

#define GPU_NOT_GIVEN (LOAD_ALL_GPUS - 1)
#define GPU_EVENTS_DEFAULT 50u
#define GPU_EVENTS_MAX 500u

static int load_job(const char *value, void *ret, struct err *e)
{
    return text_parse_u64(value, 1, INT64_MAX, "job", &((struct load_query *)ret)->job_id, e);
}

static int load_gpu(const char *value, void *ret, struct err *e)
{
    struct load_query *q = ret;
    q->gpu = LOAD_ALL_GPUS;
    return strcmp(value, "all") == 0 ? 0 : text_parse_u32(value, 0, UINT16_MAX, "gpu", &q->gpu, e);
}

static int read_seconds(const char *value, const char *what, int64_t *ret_s, struct err *e)
{
    uint64_t us = 0;
    int r = text_parse_u64(value, CLOCK_SECOND, FIELD_WALL_MAX_US, what, &us, e);
    if (r == 0)
        *ret_s = (int64_t)us / CLOCK_SECOND;
    return r;
}

static int load_from(const char *value, void *ret, struct err *e)
{
    return read_seconds(value, "from", &((struct load_query *)ret)->from_s, e);
}

static int load_to(const char *value, void *ret, struct err *e)
{
    return read_seconds(value, "to", &((struct load_query *)ret)->to_s, e);
}

static int load_last(const char *value, void *ret, struct err *e)
{
    uint32_t seconds = 0;
    int r = text_parse_u32(value, 1, INT32_MAX, "last_s", &seconds, e);
    ((struct load_query *)ret)->last_s = seconds;
    return r;
}

static int load_points(const char *value, void *ret, struct err *e)
{
    return text_parse_u32(value, 1, LOAD_POINTS_MAX, "points", &((struct load_query *)ret)->points,
                          e);
}

int api_read_load(const struct api_parameter *p, size_t n, struct load_query *ret, struct err *e)
{
    static const struct parameter table[] = {
        { "job", load_job }, { "gpu", load_gpu },     { "from", load_from },
        { "to", load_to },   { "last_s", load_last }, { "points", load_points },
        { NULL, NULL },
    };
    struct load_query q = { .gpu = GPU_NOT_GIVEN, .points = LOAD_POINTS_DEFAULT };
    int r = read_parameters(table, p, n, &q, e);
    if (r < 0)
        return r;
    if (!q.job_id == (q.gpu == GPU_NOT_GIVEN))
        return err_set(e, -EINVAL, "specify either job=ID, or gpu=N or gpu=all");
    if (q.from_s && q.last_s)
        return err_set(e, -EINVAL, "from and last_s cannot be combined");
    if (q.to_s && q.to_s < q.from_s)
        return err_set(e, -EINVAL, "'to' must not be before 'from'");
    q.gpu = q.job_id ? LOAD_ALL_GPUS : q.gpu;
    *ret = q;
    return 0;
}

static int gpu_events_limit(const char *value, void *ret, struct err *e)
{
    return text_parse_u32(value, 1, GPU_EVENTS_MAX, "limit", &((struct load_query *)ret)->points,
                          e);
}

int api_read_gpu_events(const struct api_parameter *p, size_t n, uint32_t *ret_gpu,
                        uint32_t *ret_limit, struct err *e)
{
    static const struct parameter table[] = {
        { "gpu", load_gpu },
        { "limit", gpu_events_limit },
        { NULL, NULL },
    };
    struct load_query q = { .gpu = LOAD_ALL_GPUS, .points = GPU_EVENTS_DEFAULT };
    int r = read_parameters(table, p, n, &q, e);
    if (r < 0)
        return r;
    *ret_gpu = q.gpu;
    *ret_limit = q.points;
    return 0;
}

struct wait_parameters {
    enum api_until until;
    uint64_t after;
    unsigned topics;
    int64_t timeout_us;
};

static int wait_until(const char *value, void *ret, struct err *e)
{
    struct wait_parameters *w = ret;
    if (strcmp(value, "starting") == 0)
        w->until = API_UNTIL_STARTING;
    else if (strcmp(value, "started") == 0)
        w->until = API_UNTIL_STARTED;
    else if (strcmp(value, "ended") == 0)
        w->until = API_UNTIL_ENDED;
    else
        return err_set(e, -EINVAL, "until must be starting, started or ended");
    return 0;
}

static int wait_timeout(const char *value, void *ret, struct err *e)
{
    uint64_t ms = 0;
    int r = text_parse_u64(value, 0, API_WAIT_MAX_US / 1000, "timeout_ms", &ms, e);
    if (r == 0)
        ((struct wait_parameters *)ret)->timeout_us = (int64_t)ms * 1000;
    return r;
}

int api_read_wait(const struct api_parameter *p, size_t n, enum api_until *ret_until,
                  int64_t *ret_timeout_us, struct err *e)
{
    static const struct parameter table[] = {
        { "until", wait_until },
        { "timeout_ms", wait_timeout },
        { NULL, NULL },
    };
    struct wait_parameters w = { .until = API_UNTIL_ENDED, .timeout_us = API_WAIT_MAX_US };
    int r = read_parameters(table, p, n, &w, e);
    if (r < 0)
        return r;
    *ret_until = w.until;
    *ret_timeout_us = w.timeout_us;
    return 0;
}

static int events_after(const char *value, void *ret, struct err *e)
{
    return text_parse_u64(value, 0, INT64_MAX, "after", &((struct wait_parameters *)ret)->after, e);
}

static int events_topics(const char *value, void *ret, struct err *e)
{
    return topics_parse(value, &((struct wait_parameters *)ret)->topics, e);
}

int api_read_events(const struct api_parameter *p, size_t n, uint64_t *ret_after,
                    unsigned *ret_topics, int64_t *ret_timeout_us, struct err *e)
{
    static const struct parameter table[] = {
        { "after", events_after },
        { "topics", events_topics },
        { "timeout_ms", wait_timeout },
        { NULL, NULL },
    };
    struct wait_parameters w = { .timeout_us = API_WAIT_MAX_US };
    int r = read_parameters(table, p, n, &w, e);
    if (r < 0)
        return r;
    *ret_after = w.after;
    *ret_topics = w.topics;
    *ret_timeout_us = w.timeout_us;
    return 0;
}

static int inventory_fresh(const char *value, void *ret, struct err *e)
{
    if (read_bool(value, "fresh", &((struct api_inventory_query *)ret)->fresh, NULL) < 0)
        return err_set(e, -EINVAL, "fresh must be true (ask the driver first) or false");
    return 0;
}

static int inventory_overview(const char *value, void *ret, struct err *e)
{
    return read_bool(value, "overview", &((struct api_inventory_query *)ret)->overview, e);
}

int api_read_inventory(const struct api_parameter *p, size_t n, struct api_inventory_query *ret,
                       struct err *e)
{
    static const struct parameter table[] = {
        { "fresh", inventory_fresh },
        { "overview", inventory_overview },
        { NULL, NULL },
    };
    struct api_inventory_query q = { .fresh = false };
    int r = read_parameters(table, p, n, &q, e);
    if (r == 0 && q.fresh && q.overview)
        r = err_set(e, -EINVAL, "fresh and overview cannot be combined");
    if (r == 0)
        *ret = q;
    return r;
}

static int apply_replace(const char *value, void *ret, struct err *e)
{
    return read_bool(value, "replace", &((struct api_apply_flags *)ret)->replace, e);
}

static int apply_gap(const char *value, void *ret, struct err *e)
{
    return read_bool(value, "gap", &((struct api_apply_flags *)ret)->gap, e);
}

int api_read_apply_flags(const struct api_parameter *p, size_t n, struct api_apply_flags *ret,
                         struct err *e)
{
    static const struct parameter table[] = { { "replace", apply_replace },
                                              { "gap", apply_gap },
                                              { NULL, NULL } };
    struct api_apply_flags flags = { .replace = false };
    int r = read_parameters(table, p, n, &flags, e);
    if (r == 0)
        *ret = flags;
    return r;
}

static int metrics_dcgm(const char *value, void *ret, struct err *e)
{
    *(bool *)ret = strcmp(value, "1") == 0;
    if (!*(bool *)ret && strcmp(value, "0") != 0)
        return err_set(e, -EINVAL, "dcgm must be 1 (also the names of dcgm-exporter) or 0");
    return 0;
}

int api_read_metrics(const struct api_parameter *p, size_t n, bool *ret_dcgm, struct err *e)
{
    static const struct parameter table[] = { { "dcgm", metrics_dcgm }, { NULL, NULL } };
    bool dcgm = false;
    int r = read_parameters(table, p, n, &dcgm, e);
    if (r < 0)
        return r;
    *ret_dcgm = dcgm;
    return 0;
}

int api_read_no_parameters(const struct api_parameter *p, size_t n, struct err *e)
{
    static const struct parameter none[] = { { NULL, NULL } };
    return read_parameters(none, p, n, NULL, e);
}
