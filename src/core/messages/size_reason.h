/* size_reason.h - the line of `divvy show` that says why a job got its size. */
#ifndef DIVVY_CORE_MESSAGES_SIZE_REASON_H
#define DIVVY_CORE_MESSAGES_SIZE_REASON_H

#include "core/job/size_reason.h"

/* The cause, and an option that gives another size. NULL for SIZE_AS_REQUESTED. */
const char *size_reason_text(enum size_reason reason);

#endif
