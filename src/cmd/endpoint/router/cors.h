/*
 * cors.h - keeps each server's own policy for web pages. No I/O.
 *
 * A browser's preflight has neither a key nor a model, so the port approves it unless every server
 * refuses. The request that follows needs a key, or the approval of the very server that it is for.
 *
 * That server may first have to wake. For a preflight, only the servers that are awake are asked.
 * One behind keys is asked about /v1/models, and its 404 is no refusal.
 */
#ifndef DIVVY_CMD_ENDPOINT_ROUTER_CORS_H
#define DIVVY_CMD_ENDPOINT_ROUTER_CORS_H

#include "cmd/endpoint/router/question.h"

bool cors_is_preflight(const struct request_head *head);
bool cors_is_cross_origin(const struct request_head *head);
/* Whether a browser sends this method or content type only after a preflight. */
bool cors_needs_preflight(const struct request_head *head);
/* The preflight for this request, or this preflight again, for `target`. The caller frees it. */
char *cors_preflight(const struct request_head *head, const char *target);
/* Whether a page of this origin may read the response. */
bool cors_allows(const struct question *q, const char *origin);

#endif
