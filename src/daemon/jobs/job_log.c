#include "daemon/jobs/job_log.h"

#include <stdarg.h>
#include <stdio.h>

#include "daemon/jobs/internal.h"

void job_log(const struct job *j, enum log_level level, const char *fmt, ...)
{
    char text[2048];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap); /* a line that is too long is cut */
    va_end(ap);
    log_line(level, "job %s of %s: %s", job_label(&j->facts).text, j->user, text);
}
