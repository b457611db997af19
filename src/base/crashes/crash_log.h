/*
 * crash_log.h - the latest crashes of Divvy's own processes, for `divvy doctor`.
 *
 * The log is the file "crashes" in the state directory. It is not in the database, because doctor
 * must work without divvyd and without root; so every user can read it, and it names no user or
 * job. Each line is one crash, oldest first: seconds since 1970, signal and process.
 *
 *     1798326583 SIGSEGV the job history process
 *
 * Readers skip lines that they do not understand. The file may be deleted at any time.
 *
 * A crash of divvyd itself appears only in the journal. Under systemd, so does a crash of an MPS
 * server's supervisor, because only the unit of a job records one when it stops.
 */
#ifndef DIVVY_BASE_CRASHES_CRASH_LOG_H
#define DIVVY_BASE_CRASHES_CRASH_LOG_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define CRASH_LOG_NAME "crashes"
#define CRASH_LOG_MAX 100 /* older crashes are dropped */
#define CRASH_SUPERVISOR "a job's supervisor"

struct crash {
    int64_t wall_us;
    char signal[16];  /* "SIGSEGV" */
    char process[64]; /* a noun phrase */
};

/* The packet with which the launcher tells divvyd that a supervisor has crashed. */
struct crash_notice {
    int32_t pid;
    int32_t status; /* as from waitpid */
};

/*
 * Returns "SIGSEGV" and so on for the signals that a program error raises. Returns NULL for 0 and
 * for all others, such as the SIGKILL that follows a timeout.
 */
const char *crash_signal_name(int signal);

/* Like crash_signal_name, for a status from waitpid. */
const char *crash_status_name(int status);

/* Like crash_signal_name, for a name without the prefix, such as "SEGV". Accepts NULL. */
const char *crash_short_signal_name(const char *name);

/* Adds a crash and syncs the file. Of two processes that add at the same time, one may be lost. */
int crash_log_add(const char *state_dir, int64_t wall_us, const char *signal, const char *process,
                  struct err *e);

/* Returns the number of crashes, oldest first; 0 if the log cannot be read. Caller frees *ret. */
size_t crash_log_read(const char *state_dir, struct crash **ret);

#endif
