/*
 * doctor_bundle.h - the anonymized support bundle of `divvy doctor --bundle`.
 *
 * Users, home directories, accounts and hosts are replaced by pseudonyms (doctor/anonymize.h),
 * which are consistent across the files of a bundle. Job names and access rules are omitted.
 *
 * The recording of driver calls contains no such names and is not anonymized: a host called "h100"
 * or a user called "code" would corrupt it.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_DOCTOR_BUNDLE_H
#define DIVVY_CMD_DIVVY_VERIFY_DOCTOR_BUNDLE_H

#include "client/command/subcommand.h"
#include "doctor/doctor.h"

/* Records the driver calls of this process and its children from now on, for doctor_bundle. */
void doctor_bundle_begin(void);
/* Leaves out the calls of drivers that are opened from now on. */
void doctor_bundle_stop_recording(void);

/* `divvy doctor` with this option and a root is a driver child (host/driver/ipc/child.h). */
#define DOCTOR_CHILD_OPTION "--child"

/* Collects the facts as `divvy doctor` does without options. */
void doctor_collect(const struct session *s, struct facts *ret);

/*
 * Writes a tar archive to `path`, which must not exist; "-" is standard output. Prints why it
 * failed, and returns the exit status. `take_checks` are the results of `divvy verify`, or NULL.
 * `mig_trials` is an array of its observations of MIG mode changes, or NULL.
 */
int doctor_bundle(const struct session *s, const char *path, const struct facts *f,
                  const struct findings *found, json_t *take_checks, json_t *mig_trials);

#endif
