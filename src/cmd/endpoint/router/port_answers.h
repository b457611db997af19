/*
 * port_answers.h - the responses that the endpoint gives for a whole port.
 *
 * Each appends a whole response to `out`. None names a model that the request's key does not admit
 * to, and none shows whether such a model exists.
 *
 * The paths /, /models, /v1/models and /api/tags list the models. An entry has the fields that its
 * server reports, and otherwise `created` is 0 and `owned_by` is "divvy".
 *
 * For a list, the servers that are awake have 3 seconds to answer. The others appear with the
 * models that they last listed without a key of their own. Adapters and other models come last.
 */
#ifndef DIVVY_CMD_ENDPOINT_ROUTER_PORT_ANSWERS_H
#define DIVVY_CMD_ENDPOINT_ROUTER_PORT_ANSWERS_H

#include "cmd/endpoint/router/question.h"
#include "cmd/endpoint/router/routes.h"

/* Borrowed. */
struct port_question {
    const struct routes *routes;
    const struct request_head *head;
    const struct request *request;
    int64_t now_us;
    const struct question *answers; /* the servers' own, one for each route */
};

/* Refuses a request whose key admits to nothing, or not to `model`, which may be NULL. */
void port_answer_refusal(struct text *out, const struct port_question *q, const char *model);
/* 400 for a request that names no model, on a port that has several. */
void port_answer_no_model(struct text *out, const struct port_question *q);

/* GET /v1/models, or with `tags` Ollama's /api/tags. With `only`, GET /v1/models/NAME. */
void port_answer_models(struct text *out, const struct port_question *q, bool tags,
                        const char *only);
/* Ollama's /api/ps and /api/version: the first server's object, with the `models` of all. */
void port_answer_merged(struct text *out, const struct port_question *q);

/* 200 if a request for at least one model would be served. */
void port_answer_health(struct text *out, const struct port_question *q);
/* The counts of requests; `own_samples` are those of this endpoint. */
void port_answer_metrics(struct text *out, const struct port_question *q, const char *own_samples);

void port_answer_preflight(struct text *out, const struct port_question *q);

#endif
