/*
 * why_text.h - the output of `divvy why`. No I/O.
 */
#ifndef DIVVY_CLIENT_RENDER_WHY_TEXT_H
#define DIVVY_CLIENT_RENDER_WHY_TEXT_H

#include "client/render/terminal_capabilities.h"
#include "core/job/api_views.h"

/* `job` is the job that `v` explains, or NULL if it could not be fetched. */
void why_draw(const struct why_view *v, const struct job_view *job, const struct screen *s,
              struct text *ret);
/* Appends a line that says how long an ended job waited; nothing for other jobs. */
void why_draw_wait(const struct job_view *job, const struct screen *s, struct text *ret);

#endif
