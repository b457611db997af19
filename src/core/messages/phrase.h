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
    /* Headings, and terms in tables. */
    PHRASE_REQUEST_COLUMN,
    PHRASE_GPU_COLUMN,
    PHRASE_MODEL_COLUMN,
    PHRASE_GPU_H_COLUMN,
    PHRASE_GPU_HOURS_COLUMN,
    PHRASE_RECONFIGS_COLUMN,
    PHRASE_CHECK_COLUMN,
    PHRASE_REQUEST_ROW,
    PHRASE_PLACEMENT_ROW,
    PHRASE_GPU_TYPE_ROW,
    PHRASE_GPUS_ROW,
    PHRASE_QOS,
    PHRASE_GPU,
    /* Jobs. */
    PHRASE_OVER_GPU_MEMORY,
    PHRASE_OVER_RAM,
    PHRASE_TIME_LIMIT_END,
    PHRASE_TIMED_OUT,
    PHRASE_EXIT_UNKNOWN,
    PHRASE_SPREAD,
    PHRASE_NOT_ENFORCED,
    /* GPUs and the server. */
    PHRASE_ALLOCATED,
    PHRASE_MODE_PENDING, /* mode */
    PHRASE_WILL_RESET,
    PHRASE_FITS_NO_MODEL,
    PHRASE_INSTANCE,
    /* `divvy replay`. */
    PHRASE_JOB_COUNT, /* count */
    PHRASE_LEFT_OUT,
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
