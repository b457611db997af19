/*
 * dcgm.h - GPU metrics under dcgm-exporter's names, for existing dashboards and alerts.
 *
 * Names, types, help texts, label order and number formats follow dcgm-exporter. Per-instance
 * values (memory, activity) are reported for each GPU instance. Per-GPU values (power, temperature,
 * clocks) are reported once, so that sums are correct. Unavailable values are omitted, not 0.
 *
 * XID_ERRORS has no job label, because it outlasts the job and even a reset. The fields of single
 * links, NVSwitches, CPUs and vGPUs are not exported, nor is PCIE_{TX,RX}_THROUGHPUT.
 *
 * If an Ampere GPU is in MIG mode, the output begins with a comment that lists the series that only
 * DCGM itself can read there. Does no I/O.
 *
 *     struct dcgm_input f = { .inventory = inventory, .hostname = "gpu01" };
 *     dcgm_metrics(&f, &page);
 */
#ifndef DIVVY_CORE_METRICS_DCGM_H
#define DIVVY_CORE_METRICS_DCGM_H

#include "base/text.h"
#include "core/metrics/dcgm_counters.h"
#include "core/metrics/daemon_metrics.h"
#include "core/gpu/inventory.h"
#include "base/parse/config_warning.h"

/* Returns the last XID of the slice with this generation (0: the whole GPU), or 0 if none. */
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
    void *holder_arg;               /* passed to both callbacks */
};

void dcgm_metrics(const struct dcgm_input *f, struct text *page);

/* Lists the fields of a counters file that Divvy exports on no GPU, separated by ", ". */
void dcgm_add_unsupported(struct text *t, const struct dcgm_counters *counters);

/* Reports those series as a configuration warning, for a GPU that has or may get slices. */
void dcgm_add_warning(struct config_warnings *ret, uint32_t ordinal, const struct gpu_model *b);

#endif
