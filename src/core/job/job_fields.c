#include "core/job/job_fields.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "core/job/array.h"
#include "core/gpu/gpu_model_match.h"
#include "core/job/dependency.h"
#include "core/job/api_views.h"

enum type { TEXT, CHARS, U32, U64, I64, FLAG };

/* Where a fact is. */
enum {
    ASKED = 1 << 0,  /* people ask for it: in what is submitted */
    ALWAYS = 1 << 1, /* there also where it is 0, false or null */
    SEEN = 1 << 2,   /* everybody may see it */
    OWNER = 1 << 3,  /* its owner and operators may */
    KEPT = 1 << 4,   /* for the queue, in the store's column `facts`; no TEXT */
    NEEDED = 1 << 5, /* without it a spec, or a view for everybody, is refused */
    NUMBER = 1 << 6, /* 0 is a value, and not "none" */
    SHOWN = 1 << 7,  /* with SEEN: `divvy show` has a row for it, under its key */
};

struct job_field {
    const char *key;
    enum type type;
    size_t offset, size;
    int64_t max; /* a number's greatest value, a text's bytes */
    unsigned where;
    int (*check)(const char *words, const char *what, struct err *e); /* of what people type */
};

/* Its type, offset and size. Those of facts and command are the same in spec and view. */
#define AT(member)                                                                                 \
    _Generic(((struct job_spec *)0)->member, const char *                                          \
             : TEXT, char *                                                                        \
             : CHARS, uint32_t                                                                     \
             : U32, uint64_t                                                                       \
             : U64, int64_t                                                                        \
             : I64, bool                                                                           \
             : FLAG),                                                                              \
        offsetof(struct job_spec, member), sizeof(((struct job_spec *)0)->member)

static const struct job_field table[] = {
    { "id", AT(id), INT64_MAX, SEEN | NEEDED },
    { "user", AT(user), 0, SEEN | NEEDED },
    { "uid", AT(uid), UINT32_MAX, SEEN | NEEDED | NUMBER },
    { "gid", AT(gid), UINT32_MAX, SEEN | NUMBER },
    { "name", AT(name), JOB_NAME_MAX, ASKED | ALWAYS | SEEN | NEEDED },
    { "account", AT(account), JOB_ACCOUNT_MAX, ASKED | ALWAYS | SEEN },
    { "qos", AT(qos), JOB_QOS_MAX, ASKED | SEEN },
    { "card", AT(request.gpu), 0, ASKED | SEEN | KEPT, gpu_model_patterns_check },
    { "together", AT(request.together), 0, ASKED | SEEN | KEPT },
    { "nice", AT(nice), JOB_NICE_MAX, ASKED | SEEN | KEPT | NUMBER | SHOWN },
    { "srun_tasks", AT(srun_tasks), REQUEST_TASKS_MAX, ASKED | SEEN | KEPT },
    { "port", AT(port), UINT16_MAX, SEEN | KEPT | SHOWN },
    { "limit_us", AT(limit_us), TEXT_DURATION_MAX_US, ASKED | ALWAYS | SEEN },
    { "mem_bytes", AT(mem_bytes), INT64_MAX, ASKED | SEEN },
    { "cpu_milli", AT(cpu_milli), JOB_CPU_MILLI_MAX, ASKED | SEEN },
    { "needs_mem_bytes", AT(needs_mem_bytes), INT64_MAX, SEEN | KEPT },
    { "needs_cpu_milli", AT(needs_cpu_milli), INT64_MAX, SEEN | KEPT },
    { "submit_wall_us", AT(submit_wall_us), FIELD_WALL_MAX_US, SEEN },
    { "begin_wall_us", AT(begin_wall_us), FIELD_WALL_MAX_US, ASKED | SEEN },
    { "deadline_wall_us", AT(deadline_wall_us), FIELD_WALL_MAX_US, ASKED | SEEN },
    { "attached", AT(attached), 0, ASKED | ALWAYS | SEEN },

    { "cwd", AT(cwd), 4096, ASKED | ALWAYS | OWNER | NEEDED },
    { "output", AT(output), 4096, ASKED | ALWAYS | OWNER },
    { "error_output", AT(error), 4096, OWNER }, /* "error" is why the API refuses something */
    { "script", AT(script), 1 << 20, ASKED | ALWAYS | OWNER },

    { "error", AT(error), 4096, ASKED },
    { "submit_dir", AT(submit_dir), 4096, ASKED },
    { "array", AT(array), JOB_ARRAY_TEXT_MAX, ASKED },
    { "dependency", AT(dependency), DEPEND_TEXT_MAX, ASKED },
    { "on_start", AT(on_start), JOB_NOTIFY_COMMAND_MAX, ASKED },
    { "on_end", AT(on_end), JOB_NOTIFY_COMMAND_MAX, ASKED },
    { "tell_once", AT(notify_once), 0, ASKED },
    { "append", AT(append), 0, ASKED },
    { "keep_invalid", AT(keep_invalid), 0, ASKED },
    { "no_requeue", AT(no_requeue), 0, ASKED },
    { "keep_going", AT(keep_going), 0, ASKED | ALWAYS },
    { "keep_on_hangup", AT(keep_on_hangup), 0, ASKED | ALWAYS },
    { "requeue_on_fault", AT(requeue_on_fault), 0, ASKED | ALWAYS },
    { "pty", AT(pty), 0, ASKED | ALWAYS },
};
#define FIELDS (sizeof table / sizeof *table)

static_assert(offsetof(struct job_spec, facts) == 0 && offsetof(struct job_view, facts) == 0 &&
                  offsetof(struct job_spec, command) == offsetof(struct job_view, command),
              "one offset for all forms");

static bool is_in(const struct job_field *t, enum job_form form)
{
    static const unsigned where[] = { [JOB_FORM_SPEC] = ASKED,
                                      [JOB_FORM_VIEW] = SEEN,
                                      [JOB_FORM_OWNER] = OWNER,
                                      [JOB_FORM_ROW] = KEPT };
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
    bool always = is_view(form) || t->where & ALWAYS;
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

/* A view may be that of a later release: its numbers are taken as they are. */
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
    bool needed = t->where & NEEDED && form != JOB_FORM_OWNER;
    enum field_need need = needed ? FIELD_REQUIRED : FIELD_OPTIONAL;
    if (t->type == TEXT) {
        assert(form != JOB_FORM_ROW); /* nobody would own it */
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
        if (t->type == TEXT && t->where & ASKED)
            free((char *)*(const char **)((char *)s + t->offset));
}

/* ---- what people type ---- */

static const struct job_field *find(const char *key)
{
    const struct job_field *t = table;
    while (strcmp(t->key, key) != 0) {
        t++;
        assert(t < table + FIELDS);
    }
    return t;
}

int job_field_parse(const char *key, const char *words, const char *what, struct job_spec *ret,
                    struct err *e)
{
    const struct job_field *t = find(key);
    void *at = (char *)ret + t->offset;
    uint64_t n = 0;
    int r = 0;
    if (t->type == CHARS && strlen(words) >= t->size)
        return err_set(e, -EINVAL, "%s: at most %zu characters work", what, t->size - 1);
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
