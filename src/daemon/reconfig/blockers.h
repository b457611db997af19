/*
 * blockers.h - what keeps a card from being changed for now.
 *
 * A monitor that has gpu0 open keeps its MIG mode from being turned, and a cut can
 * fail for reasons of one card. Either is written here, and blockers_mark says so in
 * the inventory: then plan/ takes the next card that can be changed, and the card
 * itself goes on serving as it is. An obstacle ends by itself:
 *
 *     somebody has it open      when he has closed it: he alone is looked at, often
 *     the driver refused, and
 *     nobody was found          the change is tried again after 5 s, then 10 s, 20 s
 *     something else failed     and so on, up to 10 minutes; once it is done all is well
 *
 * After a change that is not permitted or not supported (a container, a vGPU guest), only
 * requests for a slice try again; requests for memory get the whole GPU.
 *
 * With mode_services.h somebody who stays is met only when they are stopped, and may be
 * one of them: then it is tried again, too. Nothing of it is stored: a divvyd that starts
 * looks again.
 */
#ifndef DIVVY_DAEMON_RECONFIG_BLOCKERS_H
#define DIVVY_DAEMON_RECONFIG_BLOCKERS_H

#include "host/apply/apply.h"

struct daemon;

/* What of a card stays as it is. */
enum blocker_scope {
    BLOCKER_MIG_MODE = 0, /* its MIG mode; slices can be cut where it is on */
    BLOCKER_SLICE,        /* one GPU instance, which cannot be destroyed */
    BLOCKER_WHOLE_GPU,    /* all of it */
};

/* What a step that failed with this code says of its card. */
enum blocker_scope blocker_scope_of(const struct mig_step *failed, int code);
/* After so many failures (1: the first) a change is tried again after this time. */
int64_t blocker_backoff_us(uint32_t failures);

void blockers_done(struct daemon *d);

/*
 * Before a plan is begun: who has the cards open whose MIG mode it turns? True: somebody
 * has, which is known from here on, so another place is to be sought.
 */
bool blockers_check_plan(struct daemon *d, const struct plan *p);
/* A plan failed and was undone: its card is passed over until that may have changed. */
void blockers_on_plan_failed(struct daemon *d, const struct apply *a);
/* A plan was done: what had failed there before is forgotten. */
void blockers_on_plan_done(struct daemon *d, const struct plan *done);
/* Says in the inventory what stays. */
void blockers_mark(struct daemon *d);

#endif
