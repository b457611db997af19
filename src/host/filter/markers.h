/*
 * markers.h - how the host-wide filter recognizes allowed cgroups before Linux 6.1.
 *
 * On those kernels a device program can read the caller's cgroup, but not its ancestors. So each
 * allowed cgroup gets a small program of its own, the marker. The kernel runs a cgroup's programs
 * before those of its ancestors, on one CPU. The marker writes the ID of the caller's cgroup to a
 * per-CPU array, and the filter admits a caller whose ID it finds there. An old entry admits nobody
 * else, since a cgroup cannot be moved. Each version of the filter has a new array and new markers.
 * The cgroups of logins get a second kind of marker, which writes to another part of the array.
 *
 *     filter_markers_create_map(&map, e);
 *     filter_markers_attach(&policy, &rules, name, map, e);
 *     ... attach filter_rules_marked_program(&rules, map, &count) as `name` ...
 *     filter_markers_detach_stale(&policy, name);
 */
#ifndef DIVVY_HOST_FILTER_MARKERS_H
#define DIVVY_HOST_FILTER_MARKERS_H

#include "host/filter/rules.h"

/* The caller closes *ret_fd. The programs keep the array alive. */
int filter_markers_create_map(int *ret_fd, struct err *e);

/* Attaches a marker for the filter program `filter_name` to each of the rules' cgroups that exists. */
int filter_markers_attach(const struct filter_policy *p, const struct filter_rules *r,
                          const char *filter_name, int map, struct err *e);

/*
 * Detaches the markers of every filter program but `filter_name`, which is "" if none is attached.
 * Errors are ignored, because a marker allows every access and nothing reads a stale one's array.
 */
void filter_markers_detach_stale(const struct filter_policy *p, const char *filter_name);

#endif
