/*
 * maintenance.h - cards that are given to an administrator for a while: for a
 * new driver, a reset, a screwdriver.
 *
 *     draining    the cards take no new jobs; those that run end in their time
 *     stopping    the services of divvy.yaml are stopped, one after the other
 *     waiting     who else has the cards open, computing or not, is named and
 *                 waited for; nobody is ended
 *     away        both children are gone: Divvy holds no card and no library
 *     returning   NVML is opened again; driver, library and fabric manager must
 *                 be of one version. Then card by card: is it well, its layout is
 *                 made again where it keeps one, and it takes jobs as soon as that
 *                 is seen, whatever the others do
 *     starting    the services are started again, last stopped first
 *
 * Where there is a fabric manager no card computes before it runs: there the
 * cards take jobs only when the services are started. A card that is not well or
 * does not get its layout back stays out: quarantined, with the reason, until
 * another `end` finds it well or it is put back into its pool by hand.
 *
 * Where it stands is in the store before
 * the next thing is begun, so a divvyd that is killed goes on from there: what
 * was under way is done once more, and stopping what is stopped is nothing.
 * While the driver is away no card starts a job, whichever was named; jobs that
 * run elsewhere run on.
 */
#ifndef DIVVY_DAEMON_MAINTENANCE_MAINTENANCE_H
#define DIVVY_DAEMON_MAINTENANCE_MAINTENANCE_H

#include <jansson.h>
#include <stdbool.h>

struct api_caller;
struct api_request;
struct daemon;
struct err;
struct maintenance_request;

int maintenance_load(struct daemon *d, struct err *e);
void maintenance_done(struct daemon *d);
/* Is the driver left alone? Then no child may be started. */
bool maintenance_driver_released(const struct daemon *d);
/* Is it open again and not known to be of one version? Then no card may be changed. */
bool maintenance_versions_unchecked(const struct daemon *d);
/* Did this card not come back? It is quarantined, and an operator may try a job on it. */
bool maintenance_is_quarantined(const struct daemon *d, const char *uuid);
/* Who has cards, from the moment on that they are empty; NULL: nobody has. */
const char *maintenance_owner(const struct daemon *d);
void maintenance_tick(struct daemon *d);
/* Says in the inventory what is reserved. */
void maintenance_mark(struct daemon *d);
/* The first snapshot after it: do the versions agree? */
void maintenance_snapshot(struct daemon *d);
/* There is no driver to be opened. */
void maintenance_no_driver(struct daemon *d, const struct err *why);

/* ---- for the API ---- */

void maintenance_op_change(void *ctx, struct api_request *req, const struct api_caller *who,
                           const struct maintenance_request *o);
json_t *maintenance_op_show(void *ctx);

#endif
