/*
 * dcgm.h - the same cards in the names of dcgm-exporter, for dashboards and alerts that
 * were written for it.
 *
 * Names, types, help, order of labels and forms of numbers are dcgm-exporter's. What a
 * GPU instance has of its own (memory, activity) stands on its row. What only the card has
 * (power, temperature, clocks) stands once, on the card's row, so that sums are right. What
 * a card does not tell is not there, and never 0.
 *
 * Pure. Where Ampere cards have slices the page begins with a comment that names the series
 * which are missing there: only DCGM itself can read those counters.
 *
 *     struct dcgm_input f = { .inventory = gpus_now(d), .hostname = "gpu01" };
 *     dcgm_metrics(&f, &page);
 */
#ifndef DIVVY_CORE_METRICS_DCGM_H
#define DIVVY_CORE_METRICS_DCGM_H

#include "base/text.h"
#include "core/metrics/dcgm_counters.h"
#include "core/metrics/daemon_metrics.h"
#include "core/gpu/inventory.h"
#include "core/job/config_warning.h"

/* The last XID of a slice by its generation, or of the card as a whole (0); 0: none. */
typedef uint64_t (*dcgm_xid_fn)(void *arg, const char *uuid, uint64_t generation);

struct dcgm_input {
    const struct inventory *inventory;
    const char *hostname; /* NULL: no such label */
    dcgm_xid_fn xid;
    void *xid_arg;
    bool lowercase_host;            /* the label is hostname instead of Hostname */
    struct dcgm_counters counters;  /* borrowed; empty: all series, by their classic names */
    metrics_holder_fn holder;       /* may be NULL */
    metrics_slurm_job_fn slurm_job; /* may be NULL */
    void *holder_arg;               /* of both */
};

void dcgm_metrics(const struct dcgm_input *f, struct text *page);

/* Lists the fields of a counters file that Divvy exports on no GPU, separated by ", ". */
void dcgm_add_unsupported(struct text *t, const struct dcgm_counters *counters);

/* "DCGM_FI_PROF_…, …": what nobody but DCGM can tell of such a card's slices; "" for others. */
void dcgm_add_missing(struct text *t, const struct gpu_model *b);
/* The same as a remark, for a card that has slices or may get some. */
void dcgm_add_warning(struct config_warnings *ret, uint32_t ordinal, const struct gpu_model *b);

#endif
