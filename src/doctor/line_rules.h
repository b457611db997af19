/*
 * line_rules.h - lines that are not commands: what programs say when a GPU does not work, in a log
 * or pasted, and settings of monitoring and Kubernetes that guides get wrong.
 */
#ifndef DIVVY_DOCTOR_LINE_RULES_H
#define DIVVY_DOCTOR_LINE_RULES_H

#include "doctor/doctor.h"

/* One line, and all of the text that it stands in. */
struct line {
    const char *text;
    const char *whole;
};

struct line_rule {
    const char *id;
    enum severity severity;
    void (*look)(const struct facts *f, const struct line *l, struct findings *ret);
    const char *phrase; /* a line must have it, in capitals or not, to be looked at */
};

/* The n-th of all; NULL behind the last. */
const struct line_rule *line_rule(size_t n);

extern const struct line_rule setting_rules[];
extern const struct line_rule error_message_rules[];

#endif
