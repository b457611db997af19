/*
 * apiserver.h - Kubernetes' API server, asked without waiting.
 *
 * Answers come in the loop, as JSON; whatever the server does, nothing here blocks. Three
 * things are to be had:
 *
 *     apiserver_request     one question, one answer: get, create, replace, patch, delete
 *     apiserver_update  read an object, change it, write it; again when somebody else was quicker
 *     apiserver_watch_start  all objects of a kind, and what becomes of them
 *
 *     struct apiserver_config place = { .url = NULL };      // a pod's own service account
 *     apiserver_open(loop, &place, &api, e);
 *     json_t *patch = json_pack("{s:{s:{s:s}}}", "metadata", "labels", "color", "blue");
 *     apiserver_request(api, "PATCH", "/api/v1/nodes/n1", patch, patched, me);
 *     json_decref(patch);
 *
 * Invariants. Who asked is told exactly once, later, never from within the call that asked, and
 * 15 s later at the latest (each step of a change has as long); the question is gone then. In a callback every question and every watch
 * may be given up, its own too, and new ones be asked; the server itself is closed outside of them.
 * JSON that a callback gets is borrowed: json_incref keeps it.
 *
 * The token of a service account is read again for each question, as the kubelet replaces it every
 * hour. Proxies of the environment are not used.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_APISERVER_H
#define DIVVY_KUBERNETES_TRANSPORT_APISERVER_H

#include <jansson.h>

#include "kubernetes/transport/loop.h"

struct apiserver;
struct apiserver_call;
struct apiserver_watch;

/* Where it is. The first that is named counts; with none of them a pod's surroundings do. */
struct apiserver_config {
    const char
        *kubeconfig; /* a file as kubectl has it: token or certificate of its current context */
    const char *url; /* "http://127.0.0.1:8001", as kubectl proxy gives it: nobody asks who calls */
    const char *account; /* folder of the service account; NULL: where Kubernetes puts it */
};

/*
 * Reads who and where; asks nothing yet. -ENOENT: nothing is named, and this is no pod with a
 * service account. -EINVAL: what stands there cannot be used; the text says where.
 */
int apiserver_open(struct loop *l, const struct apiserver_config *place, struct apiserver **ret,
                   struct err *e);
/* Gives up all its questions and watches; nobody is told. NULL is fine. */
void apiserver_close(struct apiserver *a);

/* For messages: "https://10.96.0.1:443". */
const char *apiserver_url(const struct apiserver *a);
/* That of the service account or the context, for objects of our own; "default" if none is named. */
const char *apiserver_namespace(const struct apiserver *a);

/* ---- one question ---- */

/*
 * `code` 0: `answer` is the object. Else `answer` is NULL, `why` a sentence for the log, and:
 *   -ENOENT      there is no such object
 *   -EEXIST      there is one of that name already
 *   -EAGAIN      somebody else has changed it since it was read
 *   -EACCES      we may not
 *   -ESTALE      that version is too old: list again
 *   -EBUSY       the server has too much to do: later
 *   -EHOSTDOWN   it does not answer
 *   -EINVAL      it doesn't accept what was sent
 *   -EPROTO      what it answers is nothing of its own
 */
typedef void apiserver_response_fn(void *arg, int code, json_t *answer, const char *why);

/*
 * `path` as in the documents of Kubernetes, with its query: "/api/v1/nodes/n1/status". `body` NULL:
 * none; it can go when this returns. A PATCH with an object is a merge patch (null removes a field, a
 * list is replaced), with a list a JSON patch.
 */
struct apiserver_call *apiserver_request(struct apiserver *a, const char *method, const char *path,
                                         const json_t *body, apiserver_response_fn *told,
                                         void *arg);
/* Gives it up; nobody is told. The server may do it all the same. NULL is fine. */
void apiserver_cancel(struct apiserver_call *c);

/* ---- read, change, write ---- */

/* Changes the object in place. False: it is fine as it is, and nothing is written. */
typedef bool apiserver_update_fn(void *arg, json_t *object);

/*
 * Writes only over what was read: whoever else changed it meanwhile loses nothing, and it is read
 * again, five times at most (-EAGAIN then). `told` gets the object as it is in the end.
 */
struct apiserver_call *apiserver_update(struct apiserver *a, const char *path,
                                        apiserver_update_fn *change, apiserver_response_fn *told,
                                        void *arg);

/* ---- all objects of a kind ---- */

enum apiserver_event {
    APISERVER_UPDATED, /* it is new, or has changed, or was listed again */
    APISERVER_DELETED, /* of one that went unseen, only metadata.name, .namespace and .uid are known */
    APISERVER_LIST_END, /* all that there are have been told; object is NULL. After each new list */
    APISERVER_LIST_BEGIN, /* a new list begins; object is NULL. Only with a `match` */
};
typedef void apiserver_event_fn(void *arg, enum apiserver_event news, json_t *object);

/*
 * Lists them page by page, then watches; lists again when the server no longer knows our version,
 * and goes on by itself after whatever fails, at growing distances up to 30 s. The log is told once
 * of a trouble, and of its end. `path` may have selectors: "/api/v1/nodes?fieldSelector=…".
 */
struct apiserver_watch *apiserver_watch_start(struct apiserver *a, const char *path,
                                              apiserver_event_fn *news, void *arg);
/*
 * The same for objects whose JSON text contains `match` ("": all), where no selector can express
 * that. Other objects take no memory. Objects that a new list omits may not be reported as gone:
 * drop those that are not reported between APISERVER_LIST_BEGIN and APISERVER_LIST_END.
 */
struct apiserver_watch *apiserver_watch_start_matching(struct apiserver *a, const char *path,
                                                       const char *match, apiserver_event_fn *news,
                                                       void *arg);
/* NULL is fine. */
void apiserver_watch_stop(struct apiserver_watch *w);

/* ---- JSON ---- */

/* The text at "metadata.resourceVersion", a path of members with dots; "" if there is none. */
const char *apiserver_text(const json_t *object, const char *path);
/* The value there, or NULL. */
json_t *apiserver_value(const json_t *object, const char *path);

#endif
