/*
 * figures.h - the figures of a report line. Text, CSV, JSON and HTML all show this one table.
 *
 * Allocation is what was reserved, and utilization is what the GPUs did. A figure that was not
 * measured is NAN, never 0.
 */
#ifndef DIVVY_CORE_EFFICIENCY_FIGURES_H
#define DIVVY_CORE_EFFICIENCY_FIGURES_H

#include "core/efficiency/efficiency.h"

enum figure {
    FIGURE_AVAILABLE,
    FIGURE_REQUESTED,
    FIGURE_HELD,
    FIGURE_HELD_PERCENT,
    FIGURE_UNMANAGED,
    FIGURE_UNMANAGED_PERCENT,
    FIGURE_MEASURED,
    FIGURE_USED,
    FIGURE_UTILIZATION,
    FIGURE_IDLE,
    FIGURE_JOBS,
    FIGURE_WAIT_MEAN,
    FIGURE_WAIT_MEDIAN,
    FIGURE_WAIT_P90,
    FIGURE_TENANTS_MEAN,
    FIGURE_TENANTS_PEAK,
    FIGURE_COMPLETION_MEAN, /* new figures go last, because this is the order of the CSV columns */
    FIGURE_COMPLETION_MEDIAN,
    FIGURE_COMPLETION_P90,
    FIGURE_IDLE_WAITING,
    FIGURE_IDLE_LIMIT,
    FIGURE_IDLE_RESERVATION,
    FIGURE_IDLE_NODE,
    FIGURE_IDLE_FIT,
    FIGURES,
};

enum figure_unit { UNIT_GPU_HOURS, UNIT_PERCENT, UNIT_SECONDS, UNIT_COUNT, UNIT_MEAN };

struct figure_info {
    const char *section; /* consecutive figures share it */
    const char *key;     /* in CSV and JSON */
    const char *label;   /* in the summary */
    const char *column;  /* in the tables by user, account and GPU; NULL: not there */
    enum figure_unit unit;
    bool gpus_only; /* users and accounts do not have it */
    bool total_only;
};

extern const struct figure_info figures[FIGURES];

double figure_value(enum figure f, const struct efficiency_line *l);
/* Appends "12.5", "40%", "4h54m" or "n/a". */
void figure_add_text(struct text *t, enum figure f, double value);
/* Appends the signed difference, as in "-4h34m" or "+12 pts"; nothing if either is unknown. */
void figure_add_change(struct text *t, enum figure f, double before, double after);

#endif
