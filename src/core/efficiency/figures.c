#include "core/efficiency/figures.h"

#include <math.h>
#include <string.h>

#define HOUR_US ((double)CLOCK_HOUR)
#define WAITED "Idle while jobs waited"

/* clang-format off: a table */
const struct figure_info figures[FIGURES] = {
    { "Allocation", "available_gpu_hours", "GPU hours available", NULL, UNIT_GPU_HOURS, true },
    { "Allocation", "requested_gpu_hours", "GPU hours requested", "Requested", UNIT_GPU_HOURS },
    { "Allocation", "held_gpu_hours", "GPU hours held", "Held", UNIT_GPU_HOURS },
    { "Allocation", "held_percent", "Held, of available", NULL, UNIT_PERCENT, true },
    { "Allocation", "unmanaged_gpu_hours", "GPU hours unmanaged", "Unmanaged", UNIT_GPU_HOURS },
    { "Allocation", "unmanaged_percent", "Unmanaged, of available", NULL, UNIT_PERCENT, true },
    { "Utilization", "measured_gpu_hours", "GPU hours measured", NULL, UNIT_GPU_HOURS },
    { "Utilization", "used_gpu_hours", "GPU hours used", "Used", UNIT_GPU_HOURS },
    { "Utilization", "utilization_percent", "Used, of measured", "Util", UNIT_PERCENT },
    { "Utilization", "idle_gpu_hours", "GPU hours held idle", "Idle", UNIT_GPU_HOURS },
    { "Waits", "jobs", "Jobs", "Jobs", UNIT_COUNT },
    { "Waits", "wait_mean_seconds", "Mean", "Wait", UNIT_SECONDS },
    { "Waits", "wait_median_seconds", "Median", NULL, UNIT_SECONDS },
    { "Waits", "wait_p90_seconds", "90th percentile", NULL, UNIT_SECONDS },
    { "Tenants per GPU", "tenants_mean", "Mean, while in use", "Tenants", UNIT_MEAN, true },
    { "Tenants per GPU", "tenants_peak", "Peak", NULL, UNIT_COUNT, true },
    { "Completion time", "completion_mean_seconds", "Mean", "Completion", UNIT_SECONDS },
    { "Completion time", "completion_median_seconds", "Median", NULL, UNIT_SECONDS },
    { "Completion time", "completion_p90_seconds", "90th percentile", NULL, UNIT_SECONDS },
    { WAITED, "idle_waiting_gpu_hours", "GPU hours", NULL, UNIT_GPU_HOURS, true, true },
    { WAITED, "idle_limit_gpu_hours", "Kept by a limit", NULL, UNIT_GPU_HOURS, true, true },
    { WAITED, "idle_reservation_gpu_hours", "Reserved", NULL, UNIT_GPU_HOURS, true, true },
    { WAITED, "idle_node_gpu_hours", "No CPUs or RAM", NULL, UNIT_GPU_HOURS, true, true },
    { WAITED, "idle_fit_gpu_hours", "No job fitted", NULL, UNIT_GPU_HOURS, true, true },
};
/* clang-format on */

static double ratio(double part, double whole)
{
    return whole > 0 ? part / whole : NAN;
}

static double hours_if(bool known, double us)
{
    return known ? us / HOUR_US : NAN;
}

static double seconds(const struct job_times *t, double us)
{
    return t->ranks.jobs ? us / (double)CLOCK_SECOND : NAN;
}

double figure_value(enum figure f, const struct efficiency_line *l)
{
    const struct usage_totals *u = &l->usage;
    const struct job_times *waits = &l->waits, *ends = &l->completions;
    const struct idle_waiting *idle = &l->idle_waiting;
    double idle_us = 0;
    for (enum idle_cause c = 0; c < IDLE_CAUSES; c++)
        idle_us += idle->gpu_us[c];
    const double values[FIGURES] = {
        [FIGURE_AVAILABLE] = hours_if(l->available_us > 0, l->available_us),
        [FIGURE_REQUESTED] = u->requested / HOUR_US,
        [FIGURE_HELD] = u->held / HOUR_US,
        [FIGURE_HELD_PERCENT] = 100 * ratio(u->held, l->available_us),
        [FIGURE_UNMANAGED] = u->outside / HOUR_US,
        [FIGURE_UNMANAGED_PERCENT] = 100 * ratio(u->outside, l->available_us),
        [FIGURE_MEASURED] = u->measured / HOUR_US,
        [FIGURE_USED] = hours_if(u->measured > 0, u->busy),
        [FIGURE_UTILIZATION] = 100 * ratio(u->busy, u->measured),
        [FIGURE_IDLE] = hours_if(u->seen > 0, u->idle),
        [FIGURE_JOBS] = (double)waits->ranks.jobs,
        [FIGURE_WAIT_MEAN] = seconds(waits, waits->mean_us),
        [FIGURE_WAIT_MEDIAN] = seconds(waits, (double)waits->ranks.median_us),
        [FIGURE_WAIT_P90] = seconds(waits, (double)waits->ranks.p90_us),
        [FIGURE_TENANTS_MEAN] = ratio(l->tenants.tenant_us, l->tenants.in_use_us),
        [FIGURE_TENANTS_PEAK] = l->tenants.peak ? (double)l->tenants.peak : NAN,
        [FIGURE_COMPLETION_MEAN] = seconds(ends, ends->mean_us),
        [FIGURE_COMPLETION_MEDIAN] = seconds(ends, (double)ends->ranks.median_us),
        [FIGURE_COMPLETION_P90] = seconds(ends, (double)ends->ranks.p90_us),
        [FIGURE_IDLE_WAITING] = hours_if(idle->known, idle_us),
        [FIGURE_IDLE_LIMIT] = hours_if(idle->known, idle->gpu_us[IDLE_CAUSE_LIMIT]),
        [FIGURE_IDLE_RESERVATION] = hours_if(idle->known, idle->gpu_us[IDLE_CAUSE_RESERVATION]),
        [FIGURE_IDLE_NODE] = hours_if(idle->known, idle->gpu_us[IDLE_CAUSE_NODE]),
        [FIGURE_IDLE_FIT] = hours_if(idle->known, idle->gpu_us[IDLE_CAUSE_FIT]),
    };
    return values[f];
}

void figure_add_text(struct text *t, enum figure f, double value)
{
    enum figure_unit unit = figures[f].unit;
    if (isnan(value))
        text_add(t, "n/a");
    else if (unit == UNIT_SECONDS)
        text_add_duration(t, (int64_t)(value * (double)CLOCK_SECOND));
    else if (unit == UNIT_PERCENT || unit == UNIT_COUNT)
        text_addf(t, "%.0f%s", value, unit == UNIT_PERCENT ? "%" : "");
    else
        text_addf(t, "%.1f", value);
}

void figure_add_change(struct text *t, enum figure f, double before, double after)
{
    AUTO(text) struct text size = TEXT_INIT;
    if (isnan(before) || isnan(after))
        return;
    if (figures[f].unit == UNIT_PERCENT)
        text_addf(&size, "%.0f pts", fabs(after - before));
    else
        figure_add_text(&size, f, fabs(after - before));
    if (strpbrk(size.buf, "123456789"))
        text_add(t, after > before ? "+" : "-");
    text_add(t, size.buf);
}
