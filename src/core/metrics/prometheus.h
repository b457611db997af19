/*
 * prometheus.h - writes the Prometheus text format (version 0.0.4).
 *
 * A page is a list of families; each has a name, a type, a sentence of help, and its
 * rows. A family without rows leaves nothing on the page. Labels are made once as a text
 * and can be used for the rows of many families. What a label's value has inside does not
 * matter: it is escaped, and what is not text becomes U+FFFD, since Prometheus throws away
 * a page with one bad byte.
 *
 *     struct metrics m = { .page = &page };
 *     metrics_label(&labels, "gpu", "0");
 *     metrics_label(&labels, "user", "alice");
 *     metrics_family(&m, "divvy_jobs", METRICS_GAUGE, "Jobs that have not ended.");
 *     metrics_row_u64(&m, labels.buf, 3);        // divvy_jobs{gpu="0",user="alice"} 3
 *
 * No row may be written twice with the same labels: that is the caller's part.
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

/* May a family be called so? Without a colon, a label, too. */
bool metrics_is_name(const char *s);

/* Adds name="value" to labels that may have others. `name` is one. */
void metrics_label(struct text *labels, const char *name, const char *value);
void metrics_label_u64(struct text *labels, const char *name, uint64_t value);

/* The rows that follow are its. `name` is one; both are borrowed until the next family. */
void metrics_family(struct metrics *m, const char *name, enum metrics_type type, const char *help);

/* A row; `labels` as metrics_label makes them, "" for none. */
void metrics_row(struct metrics *m, const char *labels, double value);
void metrics_row_u64(struct metrics *m, const char *labels, uint64_t value);
/* With six decimals, as dcgm-exporter writes what is not a whole number. */
void metrics_row_fixed(struct metrics *m, const char *labels, double value);

/*
 * The rows of a histogram: counts[i] is how many were at most bounds[i] and above the bound
 * before it; counts[bound_count] is how many were above all.
 */
void metrics_histogram(struct metrics *m, const char *labels, const double *bounds,
                       const uint64_t *counts, size_t bound_count, double sum);

#endif
