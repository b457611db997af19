#include "cmd/web/sweep/task_rows.h"

#include <math.h>
#include <string.h>

#include "base/macros.h"
#include "client/sweep/last_number.h"
#include "client/sweep/task_numbers.h"

void task_rows_done(struct task_rows *rows)
{
    free(rows->items);
}

/* ---- filters ---- */

/* The name has the values too, but in a shell's quotes. */
static bool is_in_values(json_t *params, const char *word)
{
    for (void *at = json_object_iter(params); at; at = json_object_iter_next(params, at)) {
        const char *value = json_string_value(json_object_iter_value(at));
        if (value && strcasestr(value, word))
            return true;
    }
    return false;
}

static bool has_word(const struct task_result *r, const char *word)
{
    struct job_label label = job_label_of(r->id, r->array_id, r->array_index);
    if (word[0] == '#' && (text_same(word + 1, label.text) || text_same(word + 1, r->rerun.text)))
        return true;
    const char *texts[] = { label.text, r->rerun.text, r->name, r->last_line, r->error };
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (texts[i] && strcasestr(texts[i], word))
            return true;
    if (is_in_values(r->params, word))
        return true;
    return r->state != JOB_PENDING && r->reason && strcasestr(r->reason, word);
}

/* Returns the rest of `terms` if the task matches the first one, and otherwise NULL. */
static const char *match_term(const struct task_result *r, const char *terms)
{
    size_t len = strcspn(terms, " "), name_len = strcspn(terms, "= ");
    auto_free char *name = name_len < len ? text_ndup(terms, name_len) : NULL;
    const char *value = name ? json_get_text(r->params, name) : NULL;
    if (!value) {
        auto_free char *word = text_ndup(terms, len);
        return has_word(r, word) ? terms + len : NULL;
    }
    const char *wanted = terms + name_len + 1;
    if (!text_starts(wanted, value))
        return NULL;
    const char *rest = wanted + strlen(value);
    return !*rest || *rest == ' ' ? rest : NULL;
}

static bool matches(const struct task_result *r, const struct task_query *q)
{
    if (q->state && !text_same(q->state, r->state_word))
        return false;
    const char *rest = q->match ? q->match : "";
    while (rest && *rest)
        rest = *rest == ' ' ? rest + 1 : match_term(r, rest);
    return rest != NULL;
}

void task_rows_select(const struct task_results *l, const struct task_query *q,
                      struct task_rows *ret)
{
    AUTO(task_numbers) struct task_numbers numbers = {};
    task_numbers_init(&numbers, l);
    *ret = (struct task_rows){ .items = mem_new((l->count + 1) * sizeof *ret->items),
                               .has_results = numbers.is_a_result };
    for (size_t i = 0; i < l->count; i++)
        if (matches(&l->items[i], q))
            ret->items[ret->count++] =
                (struct task_row){ &l->items[i], .result = numbers.values[i] };
}

/* ---- order ---- */

enum urgency { URGENCY_ERROR, URGENCY_RUNNING, URGENCY_DONE, URGENCY_WAITING, URGENCY_CANCELLED };

static enum urgency urgency_of(enum job_state state)
{
    if (sweep_is_error(state))
        return URGENCY_ERROR;
    if (state == JOB_PENDING)
        return URGENCY_WAITING;
    if (state == JOB_CANCELLED)
        return URGENCY_CANCELLED;
    return state == JOB_COMPLETED ? URGENCY_DONE : URGENCY_RUNNING;
}

static void set_number(struct task_row *row, double number, bool is_known)
{
    row->kind = is_known ? TASK_KEY_NUMBER : TASK_KEY_NONE;
    row->number = number;
}

static void set_text(struct task_row *row, const char *text, bool is_number)
{
    row->kind = text ? TASK_KEY_TEXT : TASK_KEY_NONE;
    row->text = text;
    if (is_number)
        row->kind = TASK_KEY_NUMBER;
}

static void set_key(struct task_row *row, const char *sort)
{
    const struct task_result *r = row->task;
    if (text_same(sort, "task")) {
        set_number(row, (double)r->id, true);
    } else if (text_same(sort, "name")) {
        set_text(row, r->name, false);
    } else if (text_same(sort, "time")) {
        set_number(row, (double)r->duration_us, r->duration_us >= 0);
    } else if (text_same(sort, "memory")) {
        set_number(row, (double)r->gpu_mem_peak_bytes, r->gpu_mem_peak_bytes > 0);
    } else if (text_same(sort, "result")) {
        row->number = row->result;
        set_text(row, r->error ? r->error : r->last_line, !isnan(row->result));
    } else if (sort && text_starts(sort, TASK_ROWS_PARAM)) {
        const char *value = json_get_text(r->params, sort + strlen(TASK_ROWS_PARAM));
        set_text(row, value, last_number_is_all_of(value, &row->number));
    } else {
        set_number(row, urgency_of(r->state), true);
    }
}

static int compare_values(const struct task_row *a, const struct task_row *b)
{
    if (a->kind == TASK_KEY_NUMBER)
        return (a->number > b->number) - (a->number < b->number);
    return a->kind == TASK_KEY_TEXT ? strverscmp(a->text, b->text) : 0;
}

static int compare(const void *x, const void *y, void *arg)
{
    const struct task_row *a = x, *b = y;
    const bool *descending = arg;
    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    int order = *descending ? compare_values(b, a) : compare_values(a, b);
    return order ? order : (a->task > b->task) - (a->task < b->task);
}

void task_rows_sort(struct task_rows *rows, const struct task_query *q)
{
    bool descending = q->descending;
    for (size_t i = 0; i < rows->count; i++)
        set_key(&rows->items[i], q->sort);
    qsort_r(rows->items, rows->count, sizeof *rows->items, compare, &descending);
}
