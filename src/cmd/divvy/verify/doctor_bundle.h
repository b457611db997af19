/*
 * doctor_bundle.h - what a maintainer needs to help, in one file without names of people.
 *
 * Users, their folders, accounts and machines have stand-ins (doctor/anonymize.h), the same ones in
 * all files of a bundle. Names of jobs, and who may use what, are left out.
 * The recording of driver calls holds no such names and is not masked: a host called "h100" or a
 * user called "code" would corrupt it.
 */
#ifndef DIVVY_CMD_DIVVY_VERIFY_DOCTOR_BUNDLE_H
#define DIVVY_CMD_DIVVY_VERIFY_DOCTOR_BUNDLE_H

#include "client/command/subcommand.h"
#include "doctor/doctor.h"

/* Records the driver calls of this process and its children from now on, for doctor_bundle. */
void doctor_bundle_begin(void);

/* Collects the facts as `divvy doctor` does without options. */
void doctor_collect(const struct session *s, struct facts *ret);

/*
 * Writes a tar archive to `path`, which must not exist; "-" is standard output. Prints why it
 * failed, and returns the exit status.
 */
int doctor_bundle(const struct session *s, const char *path, const struct facts *f,
                  const struct findings *found);

#endif
