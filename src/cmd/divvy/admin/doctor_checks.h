/*
 * doctor_checks.h - the read-only checks of other commands, as part of `divvy doctor`.
 *
 *     divvyd --check           if divvy.yaml exists
 *     divvy slurm check        if slurm.conf lists this node, and Slurm uses Divvy
 *     divvy kubernetes check   if a GPU is in pool kubernetes
 *     divvy layout status      if divvyd runs
 *     divvy service list       if divvyd runs
 *     divvy verify             its check `pause`, if divvyd runs
 *
 * What `divvy health` shows is among the facts, and has rules in doctor/rules. Those rules run
 * first, except on a login node: it needs no driver and no divvyd, but Slurm must answer.
 *
 * divvyd --check tests programs and PAM with the caller's rights. For a user other than root and
 * the file's owner, divvy.yaml is therefore only parsed.
 *
 * A stopped divvyd is a finding on a configured server and in a personal queue. Any other private
 * instance may be stopped on purpose, so it gets only a warning.
 */
#ifndef DIVVY_CMD_DIVVY_ADMIN_DOCTOR_CHECKS_H
#define DIVVY_CMD_DIVVY_ADMIN_DOCTOR_CHECKS_H

#include "client/command/subcommand.h"
#include "doctor/doctor.h"

/*
 * Adds to `found`, and sorts it again. A check that applies but cannot run is added to f->unseen.
 * Warnings about a usable divvy.yaml are no findings: they are appended to the strv `warnings`.
 */
void doctor_checks_run(const struct session *s, struct facts *f, struct findings *found,
                       char ***warnings);

#endif
