#include "cmd/divvy/backup/view.h"

#include <time.h>

#include "base/parse/json_fields.h"
#include "client/render/table.h"

#define SIMILAR_SHOWN 20

static void add_date(struct text *t, const json_t *copy)
{
    char date[32] = "?";
    struct tm local;
    time_t made = json_get_integer(copy, "created_wall_us") / CLOCK_SECOND;
    if (localtime_r(&made, &local))
        (void)strftime(date, sizeof date, "%Y-%m-%d %H:%M", &local); /* it fits */
    text_add(t, date);
}

void backup_view_list(const json_t *copies, const struct screen *s, struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    table_column(&t, "CREATED", 0);
    table_column(&t, "KIND", 0);
    table_column(&t, "SIZE", TABLE_RIGHT);
    table_column(&t, "FORMAT", TABLE_RIGHT);
    table_column(&t, "FILE", 0);
    for (size_t i = 0; i < json_array_size(copies); i++) {
        const json_t *copy = json_array_get(copies, i);
        AUTO(text) struct text cell = TEXT_INIT;
        add_date(&cell, copy);
        table_cell(&t, cell.buf);
        table_cell(&t, json_get_text(copy, "kind"));
        text_clear(&cell);
        text_add_size(&cell, (uint64_t)json_get_integer(copy, "size_bytes"));
        table_cell(&t, cell.buf);
        if (json_get_integer(copy, "format"))
            table_cellf(&t, "%lld", json_get_integer(copy, "format"));
        else
            table_cell(&t, NULL);
        table_cell(&t, json_get_text(copy, "file"));
    }
    table_draw(&t, s, ret);
}

static const char *noun_of(const json_t *entry)
{
    const char *kind = json_get_text_or_empty(entry, "kind");
    return text_same(kind, "vgpu") ? "vGPU" : kind;
}

/* Counts the changes with this kind and effect in `seen`, and returns their number so far. */
static json_int_t count_similar(json_t *seen, const json_t *change)
{
    auto_free char *key =
        text_fmt("%s %s", noun_of(change), json_get_text_or_empty(change, "effect"));
    json_int_t count = json_get_integer(seen, key) + 1;
    json_put_i64(seen, key, count);
    return count;
}

static void add_changes(const json_t *changes, const struct screen *s, struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    auto_json json_t *seen = json_object();
    size_t omitted = 0;
    table_column(&t, "KIND", 0);
    table_column(&t, "ID", 0);
    table_column(&t, "NAME", TABLE_TRUNCATE);
    table_column(&t, "USER", TABLE_TRUNCATE_LAST);
    table_column(&t, "AFTER THE RESTORE", TABLE_WRAP);
    for (size_t i = 0; i < json_array_size(changes); i++) {
        const json_t *change = json_array_get(changes, i);
        if (count_similar(seen, change) > SIMILAR_SHOWN) {
            omitted++;
            continue;
        }
        table_cell(&t, noun_of(change));
        table_cell(&t, json_get_text(change, "id"));
        table_cell(&t, json_get_text(change, "name"));
        table_cell(&t, json_get_text(change, "user"));
        table_cell(&t, json_get_text(change, "effect"));
    }
    table_draw(&t, s, ret);
    if (omitted)
        text_addf(ret, "and %zu more like these; --json lists all\n", omitted);
}

/* One sentence for each run of kinds that have the same reason. */
static void add_not_compared(const json_t *kinds, struct text *ret)
{
    const char *before = NULL;
    for (size_t i = 0; i < json_array_size(kinds); i++) {
        const char *reason = json_get_text_or_empty(json_array_get(kinds, i), "reason");
        bool last = !text_same(reason, json_get_text(json_array_get(kinds, i + 1), "reason"));
        text_add(ret, !text_same(reason, before) ? "Cannot compare " : last ? " and " : ", ");
        text_addf(ret, "%ss", noun_of(json_array_get(kinds, i)));
        if (last)
            text_addf(ret, ":\n%s.\n", reason);
        before = reason;
    }
    if (before)
        text_add(ret, "The restore may undo changes to them that are not listed.\n");
}

static void add_job_counts(const json_t *plan, struct text *ret)
{
    json_int_t running = json_get_integer(plan, "running_jobs");
    json_int_t forgotten = json_get_integer(plan, "forgotten_jobs");
    if (running)
        text_addf(ret, "%lld running %s.\n", running,
                  running == 1 ? "job continues" : "jobs continue");
    else if (json_is_null(json_object_get(plan, "running_jobs")))
        text_add(ret, "Running jobs continue.\n");
    if (forgotten)
        text_addf(ret, "%lld finished %s the history.\n", forgotten,
                  forgotten == 1 ? "job leaves" : "jobs leave");
}

void backup_view_plan(const json_t *plan, const struct screen *s, struct text *ret)
{
    const json_t *copy = json_object_get(plan, "backup");
    const json_t *changes = json_object_get(plan, "changes");
    const json_t *not_compared = json_object_get(plan, "not_compared");
    auto_free char *file = text_sanitize_for_terminal(json_get_text_or_empty(copy, "file"));
    text_addf(ret, "Copy: %s\nDate: ", file);
    add_date(ret, copy);
    text_add(ret, " (");
    screen_add_elapsed(ret, json_get_integer(copy, "created_wall_us"), clock_now().wall_us);
    text_add(ret, " ago)\n\n");
    if (json_array_size(changes)) {
        add_changes(changes, s, ret);
        text_add(ret, "\n");
    } else if (!json_array_size(not_compared)) {
        text_add(ret, "No job, service, booking, lease or vGPU is affected.\n");
    }
    add_not_compared(not_compared, ret);
    add_job_counts(plan, ret);
    text_add(ret, "Pools, modes, layouts, maintenance windows and usage revert to that date.\n");
}

static char *key_of(const json_t *change)
{
    return text_fmt("%s %s %s", noun_of(change), json_get_text_or_empty(change, "id"),
                    json_get_text_or_empty(change, "change"));
}

void backup_view_late_changes(const json_t *plan, const json_t *result, const struct screen *s,
                              struct text *ret)
{
    auto_json json_t *shown = json_object();
    auto_json json_t *late = json_array();
    const json_t *before = json_object_get(plan, "changes");
    const json_t *after = json_object_get(result, "changes");
    for (size_t i = 0; i < json_array_size(before); i++) {
        auto_free char *key = key_of(json_array_get(before, i));
        json_put_bool(shown, key, true);
    }
    for (size_t i = 0; i < json_array_size(after); i++) {
        auto_free char *key = key_of(json_array_get(after, i));
        if (!json_object_get(shown, key))
            json_add(late, json_incref(json_array_get(after, i)));
    }
    if (json_array_size(late)) {
        text_add(ret, "\nAlso affected, because they changed after the preview:\n");
        add_changes(late, s, ret);
    }
}
