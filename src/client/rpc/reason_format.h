/*
 * reason_format.h - inside client/: reasons in the time zone of whoever reads them.
 *
 * divvyd tells each reason as a text, with times in its own time zone, and as facts. From
 * those the sentence is made here again. The text stays where an older divvyd told no facts,
 * or a newer one told some that this version does not know. The JSON stays as it came.
 */
#ifndef DIVVY_CLIENT_RPC_REASON_FORMAT_H
#define DIVVY_CLIENT_RPC_REASON_FORMAT_H

#include "core/job/api_views.h"

/* Both were made by a reader. */
void client_format_job_reason(struct job_view *v);
void client_format_why_reason(struct why_view *v);

#endif
