/*
 * phrase.h - texts other than reasons that have two wordings (see core/messages/reason.h).
 *
 * These are the headings and sentences that were released in JSON or piped output in other terms
 * than the manual's. A new text has one wording, and is an ordinary string in its source file.
 *
 *     table_column(&t, phrase_text(PHRASE_REQUEST_COLUMN, w), 0);
 *     phrase_add(&t, PHRASE_MODE_PENDING, w, TEMPLATE_VALUES({ "mode", .text = "whole" }));
 */
#ifndef DIVVY_CORE_MESSAGES_PHRASE_H
#define DIVVY_CORE_MESSAGES_PHRASE_H

#include "core/job/reason.h"
#include "core/messages/template.h"

/* A comment lists the values that the phrase needs. */
enum phrase {
    /* Pending jobs. */
    PHRASE_WAITS,
    PHRASE_WAITS_FOR,
    PHRASE_WAITS_FOR_TURN,
    PHRASE_REQUESTS,
    /* The health of a GPU. */
    PHRASE_DEGRADED,
    PHRASE_SUSPECT, /* users */
    /* Errors of the driver; see phrase_driver_error. */
    PHRASE_NO_DRIVER,
    PHRASE_NO_GPU_COUNT,
    /* Other errors that can become a reason, and DIVVY_REASON of hooks. */
    PHRASE_LOCKED_BY_DAEMON, /* uuid, owner */
    PHRASE_CANNOT_LOCK,      /* path, denied */
    PHRASE_HIDDEN_OPENERS,   /* count */
    PHRASE_OPENERS_BLOCK,    /* mode, openers */
    PHRASE_REMEDY,
    PHRASE_UNMANAGED_WARNED, /* grace, terminals */
    /* `divvy layout check` and `divvy verify`. */
    PHRASE_NO_MODEL_FITS,
    PHRASE_UNKNOWN_MODEL,
    PHRASE_ALL_GPUS_BUSY,
    PHRASE_OTHERS_WAIT,
    PHRASE_ITS_GPU_IS,
    PHRASE_NO_REASON,
    PHRASES,
};

/* Returns a phrase that needs no values. */
const char *phrase_text(enum phrase p, enum wording w);
void phrase_add(struct text *t, enum phrase p, enum wording w, const struct template_value *values);

/*
 * Returns a copy of an error of host/driver in a wording, or NULL for NULL. Such an error travels
 * between processes as text, and is recognized by the phrase that it begins with. Caller frees.
 */
char *phrase_driver_error(const char *error, enum wording w);

#endif
