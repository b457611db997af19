/*
 * dcgm_counters.h - parser for dcgm-exporter's counters file.
 *
 * Each line has a DCGM field, a type (gauge, counter or label) and a help text; # starts a
 * comment line. Any well-formed field name is accepted: dcgm.h knows which ones have values.
 *
 *     DCGM_FI_DEV_GPU_TEMP, gauge, GPU temperature (in C).
 *     DCGM_FI_DRIVER_VERSION, label, Driver version
 */
#ifndef DIVVY_CORE_METRICS_DCGM_COUNTERS_H
#define DIVVY_CORE_METRICS_DCGM_COUNTERS_H

#include "core/metrics/prometheus.h"

#define DCGM_COUNTERS_MAX 2048u
#define DCGM_COUNTERS_BYTES_MAX (256u * 1024u)
#define DCGM_NVLINK_UNIT_BYTES 1024000 /* DCGM divides KiB/s by 1,000 */

struct dcgm_counter {
    const char *name, *help; /* as in the file */
    const char *field;       /* the name that this field had before DCGM 4.6 */
    double scale;            /* converts the unit of `field` to that of `name` */
    enum metrics_type type;
    bool label; /* a label on all series, instead of a series */
};

struct dcgm_counters {
    char *text; /* owns the strings */
    struct dcgm_counter *list;
    size_t count, alloc;
};

/*
 * The first line for a field wins. -EINVAL with `file` and line, also for a file without fields;
 * the message quotes no content, since all users see it.
 */
int dcgm_counters_parse(const char *file, const char *text, struct dcgm_counters *ret,
                        struct err *e);
void dcgm_counters_done(struct dcgm_counters *c);

#endif
