/*
 * docker_ordering.h - keeps a Docker that hangs from blocking the start of every job.
 *
 * Job units are ordered after Docker, so that a shutdown stops them first. systemd therefore also
 * delays their start while Docker starts or stops, and Docker's unit has no time limit for starting.
 * After 30 s of that, a unit that waits for nothing else is started without its ordering.
 */
#ifndef DIVVY_DAEMON_ATTEMPTS_DOCKER_ORDERING_H
#define DIVVY_DAEMON_ATTEMPTS_DOCKER_ORDERING_H

#include <stdint.h>
#include <systemd/sd-bus.h>

struct docker_ordering {
    int64_t blocked_boot_us; /* since when Docker has delayed units; 0: it does not */
};

/*
 * Follows the systemd job at `path`, which starts `unit`, until it waits no more. Nothing blocks.
 * After a failure the unit just waits. `o` must outlive the bus.
 */
void docker_ordering_follow(struct docker_ordering *o, sd_bus *bus, const char *path,
                            const char *unit);

/* Call when any systemd job for `unit` has ended. */
void docker_ordering_on_job_removed(struct docker_ordering *o, const char *unit);

#endif
