/*
 * doctor_view.h - text output of diagnostic findings, most severe first.
 *
 *   trouble: gpu0 is in MIG mode and has no slices, so nobody can use it
 *     Slices are gone after a reboot or a reset; the mode stays. Make slices, or
 *     switch MIG off:
 *       sudo nvidia-smi mig -i 0 -cgi 3g.40gb,3g.40gb -C
 *       sudo nvidia-smi -i 0 -mig 0
 *
 * Each suggested command has its own line and is never wrapped.
 */
#ifndef DIVVY_CLIENT_RENDER_DOCTOR_VIEW_H
#define DIVVY_CLIENT_RENDER_DOCTOR_VIEW_H

#include "client/render/terminal_capabilities.h"
#include "core/proto/doctor_finding.h"

/*
 * Appends the findings, or "nothing found". `unseen` (may be NULL) lists the checks that could not
 * run.
 */
void doctor_draw(const struct findings *f, char *const *unseen, const struct screen *s,
                 struct text *ret);
/* The same below `warnings` (may be NULL), which the caller has printed: "nothing else found". */
void doctor_draw_after(char *const *warnings, const struct findings *f, char *const *unseen,
                       const struct screen *s, struct text *ret);

#endif
