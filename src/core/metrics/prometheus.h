/*
 * prometheus.h - writer for the Prometheus text format, version 0.0.4.
 *
 * The output is a list of metric families, each with a name, type, help text and rows (samples). A
 * family without rows produces no output. A label string can be built once and reused. Label values
 * are escaped, and invalid UTF-8 becomes U+FFFD, because one bad byte makes Prometheus reject the
 * whole scrape.
 *
 *     struct metrics m = { .page = &page };
 *     metrics_label(&labels, "gpu", "0");
 *     metrics_label(&labels, "user", "alice");
 *     metrics_family(&m, "divvy_jobs", METRICS_GAUGE, "Jobs that have not ended.");
 *     metrics_row_u64(&m, labels.buf, 3);     // divvy_jobs{gpu="0",user="alice"} 3
 *
 * The caller must not write two rows of a family with the same labels.
 */
#ifndef DIVVY_CORE_METRICS_PROMETHEUS_H
#define DIVVY_CORE_METRICS_PROMETHEUS_H

#include "base/text.h"

#define METRICS_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

enum metrics_type { METRICS_GAUGE = 0, METRICS_COUNTER, METRICS_HISTOGRAM };

struct metrics {
    struct text *page; /* borrowed */
    const char *name, *help;
    enum metrics_type type;
    bool begun; /* the family has a row */
};

/* True for a valid metric name. Without colons it is also a valid label name. */
bool metrics_is_name(const char *s);

/* Appends name="value" to a label string. `name` must be valid. */
void metrics_label(struct text *labels, const char *name, const char *value);
void metrics_label_u64(struct text *labels, const char *name, uint64_t value);

/* Begins a family. `name` must be valid; it and `help` are borrowed until the next family. */
void metrics_family(struct metrics *m, const char *name, enum metrics_type type, const char *help);

/* Write one sample. `labels` comes from metrics_label, or is "". */
void metrics_row(struct metrics *m, const char *labels, double value);
void metrics_row_u64(struct metrics *m, const char *labels, uint64_t value);
/* Writes six decimals, as dcgm-exporter does for fractional values. */
void metrics_row_fixed(struct metrics *m, const char *labels, double value);

/*
 * Writes a histogram from non-cumulative counts: counts[i] is the bucket that ends at bounds[i],
 * and counts[bound_count] is the overflow bucket.
 */
void metrics_histogram(struct metrics *m, const char *labels, const double *bounds,
                       const uint64_t *counts, size_t bound_count, double sum);

#endif
