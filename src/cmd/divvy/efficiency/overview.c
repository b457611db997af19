/* The first screen of a report for people: a few headlines, and who used the GPUs. */
#include "cmd/divvy/efficiency/report.h"

#include <inttypes.h>
#include <math.h>

#include "core/proto/usage_ratios.h"

#define HOUR_US ((double)CLOCK_HOUR)
#define WHOLE_HOURS_FROM 100 /* a decimal adds nothing to such a number */

static void add_hours(struct text *t, double gpu_us)
{
    double hours = gpu_us / HOUR_US;
    text_addf(t, "%.*f", hours < WHOLE_HOURS_FROM, hours);
}

static void add_cell_hours(struct text *t, double gpu_us)
{
    text_addf(t, "%.1f", gpu_us / HOUR_US);
}

static void add_percent(struct text *t, double ratio)
{
    if (isfinite(ratio))
        text_addf(t, "%.0f%%", 100 * ratio);
    else
        text_add(t, "n/a");
}

static double part_of_server(const struct efficiency *p, double gpu_us)
{
    return p->total.available_us > 0 ? gpu_us / p->total.available_us : NAN;
}

/* Where most hours were not measured, the idle hours that are known are only a lower bound. */
static void add_idle_hours(struct text *t, const struct usage_totals *u)
{
    bool is_bound = u->held > 0 && isnan(usage_idle_ratio(u));
    if (usage_idle_is_unknown(u)) {
        text_add(t, "n/a");
        return;
    }
    text_add(t, is_bound ? "over " : "");
    add_cell_hours(t, u->idle);
}

/* ---- headlines ---- */

static void add_part_of_server(const struct efficiency *p, double gpu_us, struct headline *h)
{
    add_percent(&h->value, part_of_server(p, gpu_us));
    add_hours(&h->detail, gpu_us);
    text_add(&h->detail, " of the server's ");
    add_hours(&h->detail, p->total.available_us);
    text_add(&h->detail, " GPU hours");
}

static void describe_held(const struct efficiency *p, struct headline *h)
{
    add_part_of_server(p, p->total.usage.held, h);
}

static void describe_unmanaged(const struct efficiency *p, struct headline *h)
{
    add_part_of_server(p, p->total.usage.outside, h);
}

static void describe_idle(const struct efficiency *p, struct headline *h)
{
    const struct usage_totals *u = &p->total.usage;
    bool known = !isnan(usage_idle_ratio(u));
    add_percent(&h->value, known ? u->idle / u->held : NAN);
    if (usage_idle_is_unknown(u)) {
        text_add(&h->detail, "most hours were not measured");
        return;
    }
    text_add(&h->detail, known || u->held <= 0 ? "" : "most hours were not measured; at least ");
    add_hours(&h->detail, u->idle);
    text_add(&h->detail, " of the ");
    add_hours(&h->detail, u->held);
    text_add(&h->detail, " held GPU hours");
}

static void describe_load(const struct efficiency *p, struct headline *h)
{
    const struct usage_totals *u = &p->total.usage;
    add_percent(&h->value, usage_busy_ratio(u));
    add_hours(&h->detail, u->measured);
    text_add(&h->detail, " GPU hours were measured, and ");
    add_hours(&h->detail, usage_unmeasured_us(u));
    text_add(&h->detail, " were not");
}

static void describe_wait(const struct efficiency *p, struct headline *h)
{
    uint64_t jobs = p->total.waits.ranks.jobs;
    figure_add_text(&h->value, FIGURE_WAIT_MEDIAN, figure_value(FIGURE_WAIT_MEDIAN, &p->total));
    text_addf(&h->detail, "%" PRIu64 " ended job%s", jobs, jobs == 1 ? "" : "s");
    if (!jobs)
        return;
    text_add(&h->detail, "; 90% started within ");
    figure_add_text(&h->detail, FIGURE_WAIT_P90, figure_value(FIGURE_WAIT_P90, &p->total));
}

void report_each_headline(const struct report *r, report_headline_fn fn, void *arg)
{
    static const struct {
        const char *label;
        void (*describe)(const struct efficiency *p, struct headline *h);
    } rows[] = { { "Held by jobs", describe_held },
                 { "Used outside the queue", describe_unmanaged },
                 { "Held but idle", describe_idle },
                 { "Mean GPU load", describe_load },
                 { "Median wait", describe_wait } };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct headline periods[REPORT_PERIODS_MAX] = { { TEXT_INIT, TEXT_INIT },
                                                        { TEXT_INIT, TEXT_INIT } };
        if (rows[i].describe == describe_unmanaged && !report_has_unmanaged(r))
            continue;
        for (size_t k = 0; k < r->count; k++)
            rows[i].describe(&r->periods[k], &periods[k]);
        fn(r, rows[i].label, periods, arg);
        for (size_t k = 0; k < r->count; k++) {
            text_done(&periods[k].value);
            text_done(&periods[k].detail);
        }
    }
}

/* ---- who used the GPUs ---- */

const struct overview_title overview_titles[OVERVIEW_COLUMNS] = {
    [OVERVIEW_PART] = { "Part of the server", "SERVER" },
    [OVERVIEW_HELD] = { "GPU hours held", "HELD-H" },
    [OVERVIEW_IDLE] = { "Of these, idle", "IDLE-H" },
    [OVERVIEW_UNMANAGED] = { "Hours outside the queue", "OUTSIDE-H" },
    [OVERVIEW_UNMEASURED] = { "Hours not measured", "UNMEASURED-H" },
    [OVERVIEW_JOBS] = { "Jobs ended", "JOBS" },
    [OVERVIEW_WAIT] = { "Median wait", "MEDIAN-WAIT" },
};

enum efficiency_by report_overview_group(const struct report *r)
{
    enum efficiency_by by = EFFICIENCY_USER;
    while (r->hidden[by] && by < EFFICIENCY_GPU)
        by++;
    return by;
}

bool report_overview_has_line(const struct efficiency_line *l)
{
    return l->usage.held + l->usage.outside > 0 || l->waits.ranks.jobs;
}

bool report_overview_has_column(const struct report *r, enum overview_column c)
{
    return c != OVERVIEW_UNMANAGED || report_main_period(r)->total.usage.outside > 0;
}

void report_add_overview_cell(struct text *t, const struct report *r, enum overview_column c,
                              const struct efficiency_line *l)
{
    const struct usage_totals *u = &l->usage;
    switch (c) {
    case OVERVIEW_PART:
        add_percent(t, part_of_server(report_main_period(r), u->held + u->outside));
        break;
    case OVERVIEW_HELD:
        add_cell_hours(t, u->held);
        break;
    case OVERVIEW_IDLE:
        add_idle_hours(t, u);
        break;
    case OVERVIEW_UNMANAGED:
        add_cell_hours(t, u->outside);
        break;
    case OVERVIEW_UNMEASURED:
        add_cell_hours(t, usage_unmeasured_us(u));
        break;
    case OVERVIEW_JOBS:
        figure_add_text(t, FIGURE_JOBS, figure_value(FIGURE_JOBS, l));
        break;
    default:
        figure_add_text(t, FIGURE_WAIT_MEDIAN, figure_value(FIGURE_WAIT_MEDIAN, l));
    }
}
