/*
 * monitor.h - `divvy-supervise --mps-server CONTROL SETTINGS...`: runs one MPS server.
 *
 * It is the only task of an attempt that belongs to no job, so a supervisor has already given it
 * its user, cgroup and device filter. It starts the control daemon CONTROL, applies and reads back
 * the settings, starts the server, and then checks both every second. It reports as
 * host/mps/monitor_protocol.h describes.
 *
 * It restarts nothing. After a failure or a client's fault it reports that, stops the daemon and
 * exits with 1; divvyd decides whether there is a next server.
 *
 * In the foreground the daemon logs to its standard output and writes no control.log. The monitor
 * reads that output, which shows a fault at once, and keeps control.log itself, without the trace
 * of its own queries.
 *
 * Under systemd, a crash of its supervisor appears only in the journal, not in `divvy doctor`.
 *
 * A start fails if the server is not active within 30 seconds, or a setting does not read back.
 * Driver 535 has no get_server_status, so a server is active there once it reports its thread
 * percentage.
 */
#ifndef DIVVY_SUPERVISE_MPS_MONITOR_H
#define DIVVY_SUPERVISE_MPS_MONITOR_H

/* `args` follow the option and end with NULL. Returns the exit status. */
int mps_monitor_main(char **args);

#endif
