/*
 * backup.h - `divvy backup`: lists, creates and restores copies of divvyd's database.
 *
 * After a restore, divvyd's systemd unit is started if it has failed. A unit that somebody has
 * stopped stays stopped, as a downgrade requires, and the command prints how to start it.
 */
#ifndef DIVVY_CMD_DIVVY_BACKUP_BACKUP_H
#define DIVVY_CMD_DIVVY_BACKUP_BACKUP_H

#include "client/command/subcommand.h"

extern const struct subcommand backup_verbs[]; /* ends with name NULL */

int subcommand_backup(struct session *s, int argc, char **argv);

#endif
