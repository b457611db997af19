/*
 * texts.h - the tables of templates (core/messages/template.h). Private to core/messages.
 *
 * released_texts.c has the texts that JSON and pipes were released with, and never changes.
 * standard_texts.c has the texts for people. A text that is in only one of the two is used for both
 * wordings. reason.c lists the values that the template of a reason may use.
 */
#ifndef DIVVY_CORE_MESSAGES_TEXTS_H
#define DIVVY_CORE_MESSAGES_TEXTS_H

#include "core/health/evaluate.h"
#include "core/messages/phrase.h"

#define RECOVERY_ACTIONS (RECOVERY_SYSTEM_REBOOT + 1)

enum text_table {
    TEXTS_REASON,   /* by enum reason_code */
    TEXTS_SCOPE,    /* by enum reason_scope: whom a limit applies to */
    TEXTS_LIMIT,    /* by enum limit_kind: what it allows */
    TEXTS_FAULT,    /* by enum fault_kind */
    TEXTS_RECOVERY, /* by the driver's recovery action */
    TEXTS_PHRASE,   /* by enum phrase */
    TEXT_TABLES,
};

extern const char *const *const released_texts[TEXT_TABLES];
extern const char *const *const standard_texts[TEXT_TABLES];

/* Returns the template in row `index`, or "" if neither wording has one. */
const char *texts_find(enum text_table table, size_t index, enum wording w);

#endif
