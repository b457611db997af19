/*
 * short_help.h - a short --help for subcommands with many options.
 *
 * If any argp option of a subcommand has the flag OPTION_EVERYDAY, --help shows only those options,
 * each with its text up to the first semicolon. The subcommand then also accepts --help-all, which
 * shows everything. Parsing, --usage and completion are not affected.
 */
#ifndef DIVVY_CLIENT_COMMAND_SHORT_HELP_H
#define DIVVY_CLIENT_COMMAND_SHORT_HELP_H

#define OPTION_EVERYDAY 0x1000 /* above argp's own flags */

#endif
