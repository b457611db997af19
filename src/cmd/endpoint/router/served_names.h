/*
 * served_names.h - what each replica's server calls the service's model.
 *
 * vLLM and Ollama refuse a name that they do not know, so the endpoint puts theirs into each
 * request. It asks every new replica for /v1/models, and again every few seconds while there are
 * requests. The name is kept for each replica, because an update can change it. The working
 * directory must be the service's.
 *
 * A replica's first request waits up to 5 seconds for its list.
 */
#ifndef DIVVY_CMD_ENDPOINT_ROUTER_SERVED_NAMES_H
#define DIVVY_CMD_ENDPOINT_ROUTER_SERVED_NAMES_H

#include "cmd/endpoint/router/model_field.h"
#include "cmd/endpoint/router/question.h"

struct served_name;

struct served_names {
    int fd; /* readable when served_names_run has work */
    /* private */
    const char *service, *model;
    struct served_name *all;
    size_t count, alloc;
};

int served_names_init(struct served_names *n, const char *service, const char *model,
                      struct err *e);
void served_names_done(struct served_names *n);

/* Reads the links, asks the new replicas and forgets those that have left. */
void served_names_refresh(struct served_names *n, int64_t now_us);

/* Reads the answers and applies the time limit. Returns true if a question has ended. */
bool served_names_run(struct served_names *n, int64_t now_us);

/*
 * The name to send to this replica, or NULL to try again after served_names_run returns true. If
 * its list needs the server's own key, it is asked with a request's `credentials`, which are header
 * lines; `*asked` starts as false, and limits that to once for each request.
 */
const char *served_names_get(struct served_names *n, uint64_t serial, const char *credentials,
                             bool *asked, int64_t now_us);

/*
 * Chooses from the body of /v1/models: `model` if it is listed, else the `previous` choice if that
 * is, else the only model that is not an adapter or an alias. Among several, it does not guess, and
 * keeps `model`. The caller frees the result. No I/O.
 */
char *served_name_choose(const char *list, const char *model, const char *previous);

/*
 * A service's last /v1/models is kept in a file, for its siblings and for when it sleeps. Only the
 * `anonymous` one, fetched without the server's own key, may be shown. "": none. The caller frees it.
 */
char *served_list_load(const char *service, bool anonymous);
void served_list_save(const char *service, const char *list, bool anonymous);
/* The element of an array whose `key` is this name, or NULL. Borrowed. */
json_t *served_list_find(const json_t *models, const char *key, const char *name);
/* Likewise for llama.cpp's aliases, Ollama's names in any case, and SGLang's `own`:ADAPTER. */
json_t *served_list_find_variant(const json_t *models, const char *own, const char *name);

#endif
