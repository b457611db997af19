/*
 * libexec.h - executes another program that is part of `divvy`.
 *
 * Some subcommands are separate programs, so that the others do not load their libraries.
 */
#ifndef DIVVY_CLIENT_COMMAND_LIBEXEC_H
#define DIVVY_CLIENT_COMMAND_LIBEXEC_H

/*
 * Executes `name` from this program's directory, or else from LIBEXECDIR/divvy. Returns only on
 * failure, with an exit status, after printing the error.
 */
int libexec_run(const char *name, char *const *argv);

/* The path of `name` in the same places, for a program that a job runs. The caller frees it. */
char *libexec_path(const char *name);

/* The path of divvyd: in this program's directory, or else in SBINDIR. The caller frees it. */
char *libexec_daemon_path(void);

#endif
