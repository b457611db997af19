/*
 * note_groups.h - the notes of several jobs, with each text once.
 *
 *     #41_0 and 11 more: this job exceeded its default of 4G of RAM, ...
 */
#ifndef DIVVY_CMD_DIVVY_SWEEP_NOTE_GROUPS_H
#define DIVVY_CMD_DIVVY_SWEEP_NOTE_GROUPS_H

#include "core/job/job.h"
#include "core/job/output/job_notes.h"

struct note_group {
    char *text;
    struct job_label first;
    size_t jobs;
};

/* Start with a zeroed struct. */
struct note_groups {
    struct note_group *items; /* in the order of their first jobs */
    size_t count, alloc;
    json_t *positions; /* in `items`, by text */
};

void note_groups_done(struct note_groups *g);
/* Adds a job's advice and, `with_details`, its other notes. `notes` may be NULL. */
void note_groups_add(struct note_groups *g, struct job_label job, const json_t *notes,
                     bool with_details);
/* Returns the group's line, without a newline. The caller frees it. */
char *note_group_line(const struct note_group *group);

#endif
