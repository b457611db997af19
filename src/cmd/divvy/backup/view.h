/* view.h - the text of `divvy backup`, from the JSON that divvy-backup(1) describes. */
#ifndef DIVVY_CMD_DIVVY_BACKUP_VIEW_H
#define DIVVY_CMD_DIVVY_BACKUP_VIEW_H

#include <jansson.h>

#include "client/render/terminal_capabilities.h"

void backup_view_list(const json_t *copies, const struct screen *s, struct text *ret);

/* The copy, and what restoring it would undo. A long run of similar changes is shortened. */
void backup_view_plan(const json_t *plan, const struct screen *s, struct text *ret);

/* The changes of `result` that `plan` did not show, if there are any. */
void backup_view_late_changes(const json_t *plan, const json_t *result, const struct screen *s,
                              struct text *ret);

#endif
