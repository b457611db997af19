/*
 * dcgm_counters_file.h - the file that `dcgm_counters` of divvy.yaml names.
 *
 * It is read at each use, so an edit needs no reload, as with dcgm-exporter. A bad file stops
 * neither jobs nor monitoring: it gives a warning and the default series.
 */
#ifndef DIVVY_DAEMON_HANDLERS_DCGM_COUNTERS_FILE_H
#define DIVVY_DAEMON_HANDLERS_DCGM_COUNTERS_FILE_H

#include "core/metrics/dcgm_counters.h"
#include "base/parse/config_warning.h"

/* `ret` is unchanged on failure, and if `path` is NULL. */
int counters_file_read(const char *path, struct dcgm_counters *ret, struct err *e);
/* Warns of an unusable file, or of the fields in it that are not exported. `path` may be NULL. */
void counters_file_add_warnings(const char *path, struct config_warnings *ret);

#endif
