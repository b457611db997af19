#include "core/job/job_field_table.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/text.h"
#include "core/job/job_array.h"
#include "core/job/job_params.h"
#include "core/gpu/gpu_model_match.h"
#include "core/job/dependency.h"
#include "core/job/api_views.h"

enum type { TEXT, CHARS, U32, U64, I64, FLAG };

/* The forms in which a field appears, and the rules for setting it. */
enum {
    IN_SPEC = 1 << 0,     /* part of a submission */
    ALWAYS = 1 << 1,      /* written even if 0, false or null */
    PUBLIC = 1 << 2,      /* visible to everyone */
    OWNER = 1 << 3,       /* visible to the owner and operators */
    STORED = 1 << 4,      /* stored in the database column `facts`; not for TEXT */
    REQUIRED = 1 << 5,    /* must be present in a spec or public view */
    NUMBER = 1 << 6,      /* 0 is a value, not "none" */
    SHOWN = 1 << 7,       /* with PUBLIC: `divvy show` prints it under its key */
    SPARSE = 1 << 8,      /* omitted even from a view if it is unset */
    CHANGEABLE = 1 << 9,  /* a waiting job's value can be changed */
    BATCH_ONLY = 1 << 10, /* refused for an attached job */
    /* With CHANGEABLE: also in another user's job. Never for text that the job's programs get. */
    BY_OPERATORS = 1 << 11,
};

struct job_field {
    const char *key;
    enum type type;
    size_t offset, size;
    int64_t max; /* maximum value, or maximum length in bytes */
    unsigned where;
    /* validates an option value */
    int (*check)(const char *words, const char *what, struct err *e);
    const char *not_for_replicas;
};

/* A service may not set the field. `what` completes "a replica cannot have". */
#define NOT_FOR_REPLICAS(what) .not_for_replicas = (what)

/* Type, offset and size of a member. Attribute and command offsets are equal in spec and view. */
#define AT(member)                                                                                 \
    _Generic(((struct job_spec *)0)->member,                                                       \
        const char *: TEXT,                                                                        \
        char *: CHARS,                                                                             \
        uint32_t: U32,                                                                             \
        uint64_t: U64,                                                                             \
        int64_t: I64,                                                                              \
        bool: FLAG),                                                                               \
        offsetof(struct job_spec, member), sizeof(((struct job_spec *)0)->member)

static const struct job_field table[] = {
    { "id", AT(id), INT64_MAX, PUBLIC | REQUIRED },
    { "user", AT(user), 0, PUBLIC | REQUIRED },
    { "uid", AT(uid), UINT32_MAX, PUBLIC | REQUIRED | NUMBER },
    { "gid", AT(gid), UINT32_MAX, PUBLIC | NUMBER },
    { "name", AT(name), JOB_NAME_MAX, IN_SPEC | ALWAYS | PUBLIC | REQUIRED | CHANGEABLE },
    { "account", AT(account), JOB_ACCOUNT_MAX,
      IN_SPEC | ALWAYS | PUBLIC | CHANGEABLE | BY_OPERATORS },
    { "qos", AT(qos), JOB_QOS_MAX, IN_SPEC | PUBLIC | CHANGEABLE | BY_OPERATORS },
    { "card", AT(request.gpu), 0, IN_SPEC | PUBLIC | STORED | CHANGEABLE | BY_OPERATORS,
      gpu_model_patterns_check },
    { "together", AT(request.together), 0, IN_SPEC | PUBLIC | STORED | CHANGEABLE | BY_OPERATORS },
    { "gpu_mem_max_bytes", AT(request.mem_max_bytes), INT64_MAX,
      IN_SPEC | PUBLIC | STORED | CHANGEABLE | BY_OPERATORS },
    { "gpu_mem_min_bytes", AT(request.mem_min_bytes), INT64_MAX,
      IN_SPEC | PUBLIC | STORED | SPARSE | CHANGEABLE | BY_OPERATORS },
    { "gpu_mem_auto", AT(request.auto_mem), 0,
      IN_SPEC | PUBLIC | STORED | SPARSE | CHANGEABLE | BY_OPERATORS,
      NOT_FOR_REPLICAS("--gpu-mem auto, which measures jobs that end") },
    { "auto_peak_mib", AT(gpu_estimate.peak_mib), UINT32_MAX, STORED },
    { "auto_load_percent", AT(gpu_estimate.load_percent), UINT32_MAX, STORED },
    { "auto_least_mib", AT(gpu_estimate.least_mib), UINT32_MAX, STORED },
    { "auto_earlier_measured", AT(gpu_estimate.earlier_measured), 0, STORED },
    { "auto_later_measured", AT(gpu_estimate.later_measured), 0, STORED },
    { "gpu_mem_uneven", AT(gpu_estimate.uneven), 0, PUBLIC | STORED | SPARSE },
    { "gpu_mem_maybe_short", AT(auto_maybe_short), 0, PUBLIC | STORED | SPARSE },
    { "auto_rerun", AT(auto_rerun), 0, STORED },
    { "dedicated", AT(request.dedicated), 0,
      IN_SPEC | PUBLIC | STORED | SPARSE | CHANGEABLE | BY_OPERATORS },
    { "no_mig", AT(request.no_mig), 0,
      IN_SPEC | PUBLIC | STORED | SPARSE | CHANGEABLE | BY_OPERATORS },
    { "no_shim", AT(request.no_shim), 0, IN_SPEC | PUBLIC | STORED | CHANGEABLE | BY_OPERATORS },
    { "try_shim", AT(request.try_shim), 0, IN_SPEC | PUBLIC | STORED },
    { "mps", AT(request.mps), 0, IN_SPEC | PUBLIC | STORED | CHANGEABLE | BY_OPERATORS },
    { "nice", AT(nice), JOB_NICE_MAX,
      IN_SPEC | PUBLIC | STORED | NUMBER | SHOWN | CHANGEABLE | BY_OPERATORS },
    { "retries", AT(retries), JOB_RETRIES_MAX,
      IN_SPEC | PUBLIC | STORED | SHOWN | SPARSE | CHANGEABLE | BY_OPERATORS | BATCH_ONLY,
      NOT_FOR_REPLICAS("a requeue policy") },
    { "retried", AT(retried), JOB_RETRIES_MAX, PUBLIC | STORED | SHOWN | SPARSE },
    { "resumable", AT(resumable), 0,
      IN_SPEC | PUBLIC | STORED | SHOWN | SPARSE | CHANGEABLE | BATCH_ONLY,
      NOT_FOR_REPLICAS("a requeue policy") },
    { "earlier_run_us", AT(earlier_run_us), TEXT_DURATION_MAX_US, PUBLIC | STORED | SPARSE },
    { "moves", AT(moves), UINT32_MAX, PUBLIC | STORED | SHOWN | SPARSE },
    { "moved_wall_us", AT(moved_wall_us), FIELD_WALL_MAX_US, PUBLIC | STORED | SPARSE },
    { "moved_for", AT(moved_for), INT64_MAX, PUBLIC | STORED | SPARSE },
    { "moved_from", AT(moved_from), 0, PUBLIC | STORED | SPARSE },
    { "moved_down", AT(moved_down), 0, PUBLIC | STORED | SPARSE },
    { "moving", AT(moving), 0, PUBLIC | STORED | SPARSE },
    { "has_run", AT(has_run), 0, PUBLIC | STORED | SPARSE },
    { "past_run_us", AT(past_run_us), INT64_MAX, PUBLIC | STORED | SPARSE },
    { "quick_failures", AT(quick_failures), UINT32_MAX, STORED },
    { "retry_wall_us", AT(retry_wall_us), FIELD_WALL_MAX_US, STORED },
    { "paused_by_owner", AT(paused_by_owner), 0, STORED },
    { "pause_keeps_gpu", AT(pause_keeps_gpu), 0, STORED },
    { "off_gpu_us", AT(off_gpu_us), INT64_MAX, PUBLIC | STORED | SPARSE },
    { "left_gpu_wall_us", AT(left_wall_us), FIELD_WALL_MAX_US, PUBLIC | STORED | SPARSE },
    { "max_failures", AT(max_failures), INT32_MAX,
      IN_SPEC | PUBLIC | STORED | SHOWN | SPARSE | CHANGEABLE | BY_OPERATORS | BATCH_ONLY,
      NOT_FOR_REPLICAS("an array") },
    { "srun_tasks", AT(srun_tasks), REQUEST_TASKS_MAX, IN_SPEC | PUBLIC | STORED,
      NOT_FOR_REPLICAS("a batch script") },
    { "port", AT(port), UINT16_MAX, PUBLIC | STORED | SHOWN },
    { "service", AT(service), 0, PUBLIC | STORED | SHOWN | SPARSE },
    { "replica", AT(replica), UINT16_MAX, PUBLIC | STORED | SHOWN | SPARSE },
    { "changed_by", AT(changed_by), 0, PUBLIC | STORED | SPARSE },
    { "booking", AT(booking), INT32_MAX, PUBLIC | STORED | SHOWN | SPARSE },
    { "benchmark", AT(request.benchmark), 0, PUBLIC | STORED | SHOWN | SPARSE },
    { "tenant", AT(tenant), 0, PUBLIC | STORED | SHOWN | SPARSE },
    { "batch_id", AT(batch_id), INT64_MAX, PUBLIC | SPARSE },
    { "copy_of", AT(copy_of), INT64_MAX, PUBLIC | SPARSE },
    { "account_choice", AT(account_choice), JOB_CHOICE_NAMED, STORED },
    { "qos_choice", AT(qos_choice), JOB_CHOICE_NAMED, STORED },
    { "access_refused", AT(access_refused), 0, STORED },
    { "limit_granted", AT(limit_granted), 0, STORED },
    { "may_have_run", AT(may_have_run), 0, STORED },
    { "start_failed_wall_us", AT(start_failed_wall_us), FIELD_WALL_MAX_US, STORED },
    { "missed_busy_sample", AT(missed_busy_sample), 0, STORED },
    { "gpu_load_joint", AT(load_joint), 0, PUBLIC | STORED | SPARSE },
    { "fails_fast", AT(fails_fast), 0, STORED },
    { "gpu_test", AT(gpu_test), 0, STORED },
    { "has_params", AT(has_params), 0, STORED },
    { "output_number", AT(output_number), UINT32_MAX, STORED },
    { "error_number", AT(error_number), UINT32_MAX, STORED },
    { "output_start_bytes", AT(output_start.output_bytes), INT64_MAX, OWNER | STORED | SPARSE },
    { "error_start_bytes", AT(output_start.error_bytes), INT64_MAX, OWNER | STORED | SPARSE },
    { "limit_us", AT(limit_us), TEXT_DURATION_MAX_US,
      IN_SPEC | ALWAYS | PUBLIC | CHANGEABLE | BY_OPERATORS, NOT_FOR_REPLICAS("a time limit") },
    { "mem_bytes", AT(mem_bytes), INT64_MAX, IN_SPEC | PUBLIC | CHANGEABLE | BY_OPERATORS },
    { "cpu_milli", AT(cpu_milli), JOB_CPU_MILLI_MAX, IN_SPEC | PUBLIC | CHANGEABLE | BY_OPERATORS },
    { "needs_mem_bytes", AT(needs_mem_bytes), INT64_MAX, PUBLIC | STORED },
    { "needs_cpu_milli", AT(needs_cpu_milli), INT64_MAX, PUBLIC | STORED },
    { "submit_wall_us", AT(submit_wall_us), FIELD_WALL_MAX_US, PUBLIC },
    { "begin_wall_us", AT(begin_wall_us), FIELD_WALL_MAX_US,
      IN_SPEC | PUBLIC | CHANGEABLE | BY_OPERATORS, NOT_FOR_REPLICAS("a start condition") },
    { "deadline_wall_us", AT(deadline_wall_us), FIELD_WALL_MAX_US,
      IN_SPEC | PUBLIC | CHANGEABLE | BY_OPERATORS, NOT_FOR_REPLICAS("a time limit") },
    { "eligible_wall_us", AT(eligible_wall_us), FIELD_WALL_MAX_US, PUBLIC | STORED | SPARSE },
    { "next_wall_us", AT(next_wall_us), FIELD_WALL_MAX_US, PUBLIC | STORED | SPARSE },
    { "next_of_all", AT(next_of_all), 0, PUBLIC | STORED | SPARSE },
    { "time_warned_us", AT(time_warned_us), TEXT_DURATION_MAX_US, STORED },
    { "window_stop_us", AT(window_stop_us), TEXT_DURATION_MAX_US, STORED },
    { "waiting_stop_us", AT(waiting_stop_us), TEXT_DURATION_MAX_US, STORED },
    { "passed_reservation", AT(passed_reservation), 0, STORED },
    { "nominal_us", AT(nominal_us), TEXT_DURATION_MAX_US, PUBLIC | STORED | SPARSE },
    { "bound_us", AT(bound_us), TEXT_DURATION_MAX_US, PUBLIC | STORED | SPARSE },
    { "extended_us", AT(extended_us), TEXT_DURATION_MAX_US, PUBLIC | STORED | SPARSE },
    { "spent_us", AT(spent_us), TEXT_DURATION_MAX_US, STORED },
    { "size_reason", AT(size_reason), 0, PUBLIC | STORED | SPARSE },
    { "counts_as_ppm", AT(counts_as_ppm), INT64_MAX, PUBLIC | STORED | SPARSE },
    { "soft_time", AT(soft_time), 0, PUBLIC | STORED | SPARSE },
    { "default_limit", AT(default_limit), 0, PUBLIC | STORED | SPARSE },
    { "soft_mem", AT(soft_mem), 0, PUBLIC | SPARSE },
    { "warns_in_time", AT(warns_in_time), 0, STORED },
    { "notification", AT(notify_only), 0, PUBLIC | STORED | SPARSE },
    { "attached", AT(attached), 0, IN_SPEC | ALWAYS | PUBLIC, NOT_FOR_REPLICAS("a terminal") },

    { "cwd", AT(cwd), 4096, IN_SPEC | ALWAYS | OWNER | REQUIRED },
    { "output", AT(output), 4096, IN_SPEC | ALWAYS | OWNER,
      NOT_FOR_REPLICAS("an output file other than its log") },
    /* in responses, "error" is the API's error message */
    { "error_output", AT(error), 4096, OWNER },
    { "script", AT(script), 1 << 20, IN_SPEC | ALWAYS | OWNER, NOT_FOR_REPLICAS("a batch script") },
    { "freeze", AT(freeze), 4096, IN_SPEC | OWNER | SPARSE },
    { "comment", AT(comment), JOB_COMMENT_MAX, IN_SPEC | OWNER | SPARSE },

    { "error", AT(error), 4096, IN_SPEC, NOT_FOR_REPLICAS("an output file other than its log") },
    { "submit_dir", AT(submit_dir), 4096, IN_SPEC },
    { "array", AT(array), JOB_ARRAY_TEXT_MAX, IN_SPEC | CHANGEABLE | BY_OPERATORS | BATCH_ONLY,
      NOT_FOR_REPLICAS("an array") },
    { "params", AT(params), JOB_PARAMS_REVISED_MAX, IN_SPEC | BATCH_ONLY,
      NOT_FOR_REPLICAS("an array") },
    { "dependency", AT(dependency), DEPEND_TEXT_MAX, IN_SPEC | CHANGEABLE | BY_OPERATORS,
      NOT_FOR_REPLICAS("a start condition") },
    { "recall_signal", AT(recall_signal), 32, IN_SPEC | CHANGEABLE | BY_OPERATORS,
      recall_signal_check },
    { "on_start", AT(on_start), JOB_NOTIFY_COMMAND_MAX, IN_SPEC | CHANGEABLE,
      NOT_FOR_REPLICAS("a notification command") },
    { "on_end", AT(on_end), JOB_NOTIFY_COMMAND_MAX, IN_SPEC | CHANGEABLE,
      NOT_FOR_REPLICAS("a notification command") },
    { "on_time_warning", AT(on_time_warning), JOB_NOTIFY_COMMAND_MAX, IN_SPEC | CHANGEABLE,
      NOT_FOR_REPLICAS("a notification command") },
    { "on_sweep_end", AT(on_sweep_end), JOB_NOTIFY_COMMAND_MAX, IN_SPEC | BATCH_ONLY,
      NOT_FOR_REPLICAS("a notification command") },
    { "warn_at_50", AT(warn_at_50), 0, IN_SPEC },
    { "warn_at_80", AT(warn_at_80), 0, IN_SPEC },
    { "warn_at_90", AT(warn_at_90), 0, IN_SPEC },
    { "tell_once", AT(notify_once), 0, IN_SPEC | CHANGEABLE },
    { "append", AT(append), 0, IN_SPEC | CHANGEABLE },
    { "keep_invalid", AT(keep_invalid), 0, IN_SPEC | CHANGEABLE | BY_OPERATORS },
    { "no_requeue", AT(no_requeue), 0, IN_SPEC | CHANGEABLE | BY_OPERATORS,
      NOT_FOR_REPLICAS("a requeue policy") },
    { "keep_going", AT(keep_going), 0, IN_SPEC | ALWAYS },
    { "keep_on_hangup", AT(keep_on_hangup), 0, IN_SPEC | ALWAYS },
    { "requeue_on_fault", AT(requeue_on_fault), 0, IN_SPEC | ALWAYS | CHANGEABLE | BY_OPERATORS,
      NOT_FOR_REPLICAS("a requeue policy") },
    { "pty", AT(pty), 0, IN_SPEC | ALWAYS, NOT_FOR_REPLICAS("a terminal") },
};
#define FIELDS ARRAY_LEN(table)

static_assert(offsetof(struct job_spec, facts) == 0 && offsetof(struct job_view, facts) == 0 &&
                  offsetof(struct job_spec, command) == offsetof(struct job_view, command),
              "one offset for all forms");

static bool is_in(const struct job_field *t, enum job_form form)
{
    static const unsigned where[] = { [JOB_FORM_SPEC] = IN_SPEC,
                                      [JOB_FORM_VIEW] = PUBLIC,
                                      [JOB_FORM_OWNER] = OWNER,
                                      [JOB_FORM_ROW] = STORED };
    return t->where & where[form];
}

static bool is_view(enum job_form form)
{
    return form == JOB_FORM_VIEW || form == JOB_FORM_OWNER;
}

/* ---- writing ---- */

static uint64_t number_at(const struct job_field *t, const void *at)
{
    return t->type == U32 ? *(const uint32_t *)at : *(const uint64_t *)at;
}

static void put_text(json_t *j, const char *key, const char *s, bool also_none)
{
    if (s || also_none)
        json_put_text(j, key, s);
}

static void put_field(json_t *j, const struct job_field *t, const void *at, enum job_form form)
{
    const char *chars = at;
    bool always = (is_view(form) && !(t->where & SPARSE)) || t->where & ALWAYS;
    bool zero = t->where & (is_view(form) ? NUMBER : ALWAYS);
    if (t->type == TEXT)
        put_text(j, t->key, *(const char *const *)at, always);
    else if (t->type == CHARS)
        put_text(j, t->key, chars[0] ? chars : NULL, always);
    else if (t->type == FLAG && (always || *(const bool *)at))
        json_put_bool(j, t->key, *(const bool *)at);
    else if (t->type != FLAG && (number_at(t, at) || zero))
        json_put(j, t->key, json_integer((json_int_t)number_at(t, at)));
    else if (t->type != FLAG && always)
        json_put(j, t->key, json_null());
}

void job_fields_put(json_t *j, const void *job, enum job_form form)
{
    for (const struct job_field *t = table; t < table + FIELDS; t++)
        if (is_in(t, form))
            put_field(j, t, (const char *)job + t->offset, form);
}

const char *job_fields_show(const struct job_view *v, size_t *i, struct text *t)
{
    while (*i < FIELDS) {
        const struct job_field *f = &table[(*i)++];
        const void *at = (const char *)v + f->offset;
        const char *words = f->type == TEXT ? *(const char *const *)at : "";
        if (!(f->where & SHOWN))
            continue;
        if ((words && words[0]) || (f->type == CHARS && *(const char *)at))
            text_add(t, f->type == CHARS ? at : words);
        else if (f->type == FLAG && *(const bool *)at)
            text_add(t, "yes");
        else if (f->type >= U32 && f->type != FLAG && number_at(f, at))
            text_addf(t, "%" PRIu64, number_at(f, at));
        else
            continue;
        return f->key;
    }
    return NULL;
}

/* ---- reading ---- */

/* A view may come from a later release, so its numbers are not range-checked. */
static void get_number(struct fields *f, const struct job_field *t, void *at, enum field_need need,
                       bool view)
{
    if (t->type == U32)
        *(uint32_t *)at =
            (uint32_t)fields_u64(f, t->key, need, 0, view ? UINT32_MAX : (uint64_t)t->max, 0);
    else
        *(int64_t *)at = fields_i64(f, t->key, need, view && t->type == I64 ? INT64_MIN : 0,
                                    view ? INT64_MAX : t->max, 0);
}

static void get_field(struct fields *f, const struct job_field *t, void *at, enum job_form form)
{
    bool view = is_view(form);
    bool needed = t->where & REQUIRED && form != JOB_FORM_OWNER;
    enum field_need need = needed ? FIELD_REQUIRED : FIELD_OPTIONAL;
    if (t->type == TEXT) {
        assert(form != JOB_FORM_ROW); /* the string would have no owner */
        const char *s = fields_text(f, t->key, need, view ? SIZE_MAX : (size_t)t->max);
        *(const char **)at = view ? s : text_dup(s);
    } else if (t->type == CHARS) {
        fields_copy(f, t->key, need, at, t->size);
    } else if (t->type == FLAG) {
        *(bool *)at = fields_bool(f, t->key, false);
    } else {
        get_number(f, t, at, need, view);
    }
}

void job_fields_get(struct fields *f, void *job, enum job_form form)
{
    for (const struct job_field *t = table; t < table + FIELDS; t++)
        if (is_in(t, form))
            get_field(f, t, (char *)job + t->offset, form);
}

void job_fields_free(struct job_spec *s)
{
    for (const struct job_field *t = table; t < table + FIELDS; t++)
        if (t->type == TEXT && t->where & IN_SPEC)
            free((char *)*(const char **)((char *)s + t->offset));
}

/* ---- rules ---- */

/* Returns NULL if a submission has no such field. */
static const struct job_field *find(const char *key)
{
    for (const struct job_field *t = table; t < table + FIELDS; t++)
        if (t->where & IN_SPEC && text_same(t->key, key))
            return t;
    return NULL;
}

static bool is_set(const struct job_field *t, const struct job_spec *s)
{
    const void *at = (const char *)s + t->offset;
    switch (t->type) {
    case TEXT:
        return *(const char *const *)at != NULL;
    case CHARS:
        return *(const char *)at != '\0';
    case FLAG:
        return *(const bool *)at;
    default:
        return number_at(t, at) != 0;
    }
}

bool job_field_is_changeable(const char *key)
{
    const struct job_field *t = find(key);
    return t && t->where & CHANGEABLE;
}

bool job_field_is_open_to_operators(const char *key)
{
    const struct job_field *t = find(key);
    return t && t->where & BY_OPERATORS;
}

bool job_field_is_batch_only(const char *key)
{
    const struct job_field *t = find(key);
    return t && t->where & BATCH_ONLY;
}

/* Runs for each key of each row that is read, so the first letter spares most comparisons. */
bool job_field_is_stored(const char *key)
{
    for (const struct job_field *t = table; t < table + FIELDS; t++)
        if (t->where & STORED && t->key[0] == key[0] && text_same(t->key, key))
            return true;
    return false;
}

void job_fields_copy_changeable(struct job_attrs *to, const struct job_attrs *from)
{
    for (const struct job_field *t = table; t < table + FIELDS; t++)
        if (t->where & CHANGEABLE && t->offset < sizeof *to)
            memcpy((char *)to + t->offset, (const char *)from + t->offset, t->size);
}

int job_fields_check_batch_only(const struct job_spec *s, struct err *e)
{
    for (const struct job_field *t = table; s->attached && t < table + FIELDS; t++) {
        if (!(t->where & BATCH_ONLY) || !is_set(t, s))
            continue;
        auto_free char *option = text_dup(t->key);
        for (char *c = strchr(option, '_'); c; c = strchr(c, '_'))
            *c = '-';
        return err_set(e, -EINVAL, "--%s is for batch jobs; use divvy submit", option);
    }
    return 0;
}

const char *job_fields_not_for_replicas(const struct job_spec *s)
{
    for (const struct job_field *t = table; t < table + FIELDS; t++)
        if (t->not_for_replicas && is_set(t, s))
            return t->not_for_replicas;
    return NULL;
}

/* ---- option values ---- */

int job_field_parse(const char *key, const char *words, const char *what, struct job_spec *ret,
                    struct err *e)
{
    const struct job_field *t = find(key);
    assert(t);
    void *at = (char *)ret + t->offset;
    uint64_t n = 0;
    int r = 0;
    if (t->type == CHARS && strlen(words) >= t->size)
        return err_set(e, -EINVAL, "%s: the limit is %zu characters", what, t->size - 1);
    if (t->check && (r = t->check(words, what, e)) < 0)
        return r;
    switch (t->type) {
    case TEXT:
        free((char *)*(const char **)at);
        *(const char **)at = text_dup(words);
        return 0;
    case CHARS:
        memcpy(at, words, strlen(words) + 1);
        return 0;
    case FLAG:
        *(bool *)at = true;
        return 0;
    default:
        r = text_parse_u64(words, 0, (uint64_t)t->max, what, &n, e);
        if (r == 0 && t->type == U32)
            *(uint32_t *)at = (uint32_t)n;
        else if (r == 0)
            *(uint64_t *)at = n;
        return r;
    }
}
