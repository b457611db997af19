/*
 * mig_parted.h - `divvy mig-parted`: what its files share.
 *
 * A drop-in for nvidia-mig-parted: its words, options, environment variables,
 * files, success lines, hooks and exit statuses (0 or 1). What the original does
 * to a card in silence is refused with a message instead, before anything is
 * touched.
 */
#ifndef DIVVY_CMD_DIVVY_LAYOUT_MIG_PARTED_H
#define DIVVY_CMD_DIVVY_LAYOUT_MIG_PARTED_H

#include "cmd/divvy/layout/layout_apply.h"
#include "config/mig_parted_hooks.h"

/* What was asked; words are borrowed from the command line and the environment. */
struct mig_parted_args {
    const char *subcommand;
    const char *config_file, *selected_config, *hooks_file, *checkpoint_file;
    const char *output_file, *output_format, *config_label;
    bool debug, skip_reset, mode_only, valid_config;
};

/* Leaves the modes of a layout and forgets its slices, for --mode-only. */
void mig_parted_keep_modes_only(struct layout *l);

/*
 * Makes the cards as `layout` (of a->work.list) has it, with the hooks around it.
 * 0 or 1; prints what was wrong, and nothing on success.
 */
int mig_parted_apply(struct direct_apply *a, const struct mig_parted_args *c,
                     const struct mig_hooks *hooks);

/* The same through divvyd, with modes and slices in one order: pre-apply-config comes before both. */
int mig_parted_apply_via_daemon(struct direct_apply *a, const struct mig_parted_args *c,
                                const struct mig_hooks *hooks, struct client *client);

/* Says of each card that is in the way why. 1. */
int mig_parted_report_blockers(const struct layout_work *w);
/* Does the MIG mode of any card change? */
bool mig_parted_changes_mode(const struct layout_work *w);
/* The cards as the driver itself shows them, in PCI order, as numbers in these files mean them. */
int mig_parted_read_gpus(const struct session *s, struct inventory *ret);

/*
 * Runs a point's commands, each in its own folder and with its own environment: what the file
 * gives, and on top the MIG_PARTED_ variables of this call. Output is shown with --debug. Stops at
 * the first that fails, with its name.
 */
int mig_parted_run_hooks(const struct mig_hooks *hooks, enum mig_hook_point p,
                         const struct mig_parted_args *c, struct err *e);

#endif
