/*
 * leave_room.h - a starting job takes the position that lets the next waiting jobs start too.
 * Private to core/sched.
 *
 * It is the last step of a start, so it changes neither which job starts nor the job's profile. The
 * next jobs are those with a reservation and then the others by priority, as far as their limits and
 * the node's CPUs and RAM let them start together. core/plan/fit_together.h finds the positions.
 * If those jobs allow it, the position also leaves half a GPU. A job that starts while no other waits
 * takes the position of core/plan/place.h.
 *
 * A reservation has an exact placement, which may be the one that is in the way. If the starting job
 * has a reservation, those of the jobs that can start with it move too, and begin now. All other
 * reservations and time windows are respected. Nothing moves if a reserved start would become later.
 *
 * A replica stays on its GPU, which services/replica_placement.h has chosen.
 *
 * Start estimates place the waiting jobs one at a time, so a job can start earlier than predicted.
 */
#ifndef DIVVY_CORE_SCHED_PASSES_LEAVE_ROOM_H
#define DIVVY_CORE_SCHED_PASSES_LEAVE_ROOM_H

#include "core/sched/internal.h"

/* Replaces the placement and plan of `d`, if more of the next jobs can then start. */
void pass_leave_room(struct sched *s, const struct inventory *inv, struct now now,
                     struct sched_decision *d);

#endif
