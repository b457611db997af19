/*
 * doctor.h - what is wrong with the GPUs of this machine?
 *
 * Pure: facts in, findings out. Each kind of finding is a rule, a small function with an
 * id. A rule says something only when the facts prove it: what is not known is no reason to
 * worry anybody, and on a healthy server all of them are silent.
 *
 *     AUTO(findings) struct findings found = FINDINGS_INIT;
 *     doctor_diagnose(&facts, &found);
 *
 * A new rule: its function in the file of its subject, its line in the list there, and in
 * tests/unit/doctor/test_doctor.c a machine on which it speaks and one on which it does not (the
 * test misses them).
 */
#ifndef DIVVY_DOCTOR_DOCTOR_H
#define DIVVY_DOCTOR_DOCTOR_H

#include "doctor/facts.h"
#include "core/proto/doctor_finding.h"

struct rule {
    const char *id;
    enum severity severity;
    void (*look)(const struct facts *f, struct findings *ret);
};

/* The n-th rule of all; NULL behind the last. */
const struct rule *doctor_rule(size_t n);

/* Everything that the facts prove, the worst first. */
void doctor_diagnose(const struct facts *f, struct findings *ret);

#endif
