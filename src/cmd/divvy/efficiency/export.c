/* Formats a report as CSV or JSON. */
#include "cmd/divvy/efficiency/report.h"

#include <math.h>

#include "client/render/table.h"

struct period_days {
    char first[11], last[11];
};

static struct period_days days_of(const struct efficiency *p)
{
    struct period_days d;
    day_text(p->from_day, d.first);
    day_text(day_of(day_begin(p->to_day) - 1), d.last);
    return d;
}

/* ---- CSV ---- */

static void add_row(struct text *t, const struct efficiency *p, const char *group,
                    const struct efficiency_line *l)
{
    struct period_days d = days_of(p);
    text_addf(t, "%s,%s,%s,", d.first, d.last, group);
    csv_add(t, l->name);
    for (enum figure f = 0; f < FIGURES; f++) {
        double value = figure_value(f, l);
        text_add(t, ",");
        if (!isnan(value))
            text_addf(t, "%.*f", figures[f].unit == UNIT_COUNT ? 0 : 6, value);
    }
    text_add(t, "\n");
}

/* With --by there is no row for the total, so that a spreadsheet can sum the columns. */
static void add_period_rows(struct text *t, const struct report *r, const struct efficiency *p)
{
    if (!r->hidden[EFFICIENCY_USER] && !r->hidden[EFFICIENCY_GPU])
        add_row(t, p, "total", &p->total);
    for (enum efficiency_by by = 0; by < EFFICIENCY_GROUPS; by++)
        for (size_t i = 0; !r->hidden[by] && i < p->groups[by].count; i++)
            add_row(t, p, efficiency_by_name(by), p->groups[by].lines[i]);
}

void report_add_csv(struct text *t, const struct report *r)
{
    text_add(t, "first_day,last_day,group,name");
    for (enum figure f = 0; f < FIGURES; f++)
        text_addf(t, ",%s", figures[f].key);
    text_add(t, "\n");
    for (size_t i = 0; i < r->count; i++)
        add_period_rows(t, r, &r->periods[i]);
}

/* ---- JSON ---- */

static json_t *number(double value)
{
    return isfinite(value) ? json_real(round(value * 1e6) / 1e6) : json_null();
}

static json_t *line_to_json(const struct efficiency_line *l, bool of_gpus)
{
    json_t *j = json_object();
    if (l->name)
        json_put_text(j, "name", l->name);
    for (enum figure f = 0; f < FIGURES; f++) {
        double value = figure_value(f, l);
        bool whole = figures[f].unit == UNIT_COUNT && !isnan(value);
        if (figures[f].total_only ? !l->name : of_gpus || !figures[f].gpus_only)
            json_put(j, figures[f].key, whole ? json_integer((json_int_t)value) : number(value));
    }
    return j;
}

json_t *report_days_to_json(const struct efficiency *p)
{
    json_t *list = json_array();
    for (size_t i = 0; i < p->day_count; i++) {
        json_t *j = json_object();
        char day[11];
        day_text(p->days[i].day, day);
        json_put_text(j, "day", day);
        json_put(j, figures[FIGURE_HELD].key, number(p->days[i].held));
        json_put(j, figures[FIGURE_UNMANAGED].key, number(p->days[i].unmanaged));
        json_put(j, figures[FIGURE_USED].key, number(p->days[i].used));
        json_put(j, figures[FIGURE_IDLE].key, number(p->days[i].idle));
        json_add(list, j);
    }
    return list;
}

static json_t *period_to_json(const struct report *r, const struct efficiency *p)
{
    struct period_days d = days_of(p);
    json_t *j = json_object();
    json_put_text(j, "first_day", d.first);
    json_put_text(j, "last_day", d.last);
    json_put(j, "total", line_to_json(&p->total, true));
    for (enum efficiency_by by = 0; by < EFFICIENCY_GROUPS; by++) {
        if (r->hidden[by])
            continue;
        auto_free char *key = text_fmt("%ss", efficiency_by_name(by));
        json_t *lines = json_array();
        for (size_t i = 0; i < p->groups[by].count; i++)
            json_add(lines, line_to_json(p->groups[by].lines[i], by == EFFICIENCY_GPU));
        json_put(j, key, lines);
    }
    json_put(j, "days", report_days_to_json(p));
    return j;
}

static json_t *advice_to_json(const char *user, const struct request_advice *a)
{
    AUTO(text) struct text sentence = TEXT_INIT;
    auto_free char *whose = text_fmt("%s's", user);
    json_t *j = json_object();
    request_advice_add_text(&sentence, a, whose);
    json_put_text(j, "user", user);
    json_put_text(j, "kind", advice_kind_name(a->kind));
    json_put_u64(j, "jobs", a->jobs);
    json_put_u64(j, "of_jobs", a->of_jobs);
    json_put_text(j, "option", a->option[0] ? a->option : NULL);
    json_put(j, "slowdown", number(a->slowdown));
    json_put_text(j, "text", sentence.buf);
    return j;
}

static void add_note(const char *sentence, void *list)
{
    json_add(list, json_string(sentence));
}

json_t *report_to_json(const struct report *r)
{
    const struct efficiency_group *users = &report_main_period(r)->groups[EFFICIENCY_USER];
    json_t *j = period_to_json(r, report_main_period(r));
    json_t *advice = json_array(), *notes = json_array();
    struct request_advice a;
    for (size_t i = 0; i < users->count; i++)
        for (enum advice_kind kind = 0; users->lines[i]->recent && kind < ADVICE_KINDS; kind++)
            if (request_advice_of(users->lines[i]->recent, &r->gpus, kind, &a))
                json_add(advice, advice_to_json(users->lines[i]->name, &a));
    report_each_caveat(r, add_note, notes);
    json_put(j, "advice", advice);
    json_put(j, "notes", notes);
    json_put(j, "compared", r->count > 1 ? period_to_json(r, &r->periods[0]) : json_null());
    return j;
}
