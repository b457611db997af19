/*
 * layout_apply.h - changing cards without a daemon: what `divvy layout apply`
 * and `divvy mig-parted` share.
 *
 *     AUTO(applying) struct direct_apply a = { .session = s, .call = c, .who = "…" };
 *     … no divvyd answers; a.work: its list and layout are chosen …
 *     status = direct_apply_open(&a);          // driver, locks, what was cut short; then a look
 *     … a.work.changes …
 *     status = direct_apply_execute(&a, &plan, &aside);
 *     status = direct_apply_replan(&a);          // what came of it
 *
 * All of them print what is wrong, and return an exit status.
 */
#ifndef DIVVY_CMD_DIVVY_LAYOUT_LAYOUT_APPLY_H
#define DIVVY_CMD_DIVVY_LAYOUT_LAYOUT_APPLY_H

#include "host/apply/gpu_lock.h"
#include "cmd/divvy/layout/layout.h"

/* Everything that is open while cards are changed. */
struct direct_apply {
    struct session *session;
    const struct layout_args *call;
    const char *who; /* for the locks */
    enum apply_reset_policy resets;
    apply_before_fn before; /* NULL: none; called with before_arg */
    void *before_arg;
    struct layout_work work;
    struct driver *driver;
    char *root;
    char *state;          /* where the journal lies */
    struct reboot reboot; /* cards that wait for one */
    struct gpu_lock *locks;
    size_t lock_count;
    bool settled;   /* slice create, destroy: the wish is made, whatever comes of the cards */
    size_t changed; /* cards that were done */
};

void direct_apply_done(struct direct_apply *a);

/*
 * Opens the driver, takes the locks of all cards, finishes a change that was cut short, and goes
 * on with cards that have waited for a reboot. Afterwards `work` is planned on what is there.
 */
int direct_apply_open(struct direct_apply *a);

/* A new snapshot, and a new plan on it. */
int direct_apply_replan(struct direct_apply *a);

/* Does it with a journal, all or nothing. `ret_aside`: cards that were set aside instead. */
int direct_apply_execute(struct direct_apply *a, const struct plan *p, size_t *ret_aside);

/* Cards whose reboot has come and that the wish does not name: does the rest on them. */
int direct_apply_resume_after_reboot(struct direct_apply *a);

#endif
