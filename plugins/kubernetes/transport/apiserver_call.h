/*
 * apiserver_call.h - a question on its way. Inside apiserver: apiserver.c sends it,
 * apiserver_watch.c asks for those that are answered line by line, and apiserver_config.c knows
 * where the server is.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_APISERVER_CALL_H
#define DIVVY_KUBERNETES_TRANSPORT_APISERVER_CALL_H

#include <curl/curl.h>

#include "base/text.h"
#include "kubernetes/transport/apiserver.h"
#include "kubernetes/transport/list_split.h"

/* Who we are there, and how the server proves that it is the right one. */
struct apiserver_login {
    char *url, *space;     /* without a slash at the end; the namespace */
    char *token_file;      /* read for each question; NULL: `token` */
    char *token;           /* NULL: none */
    char *ca, *cert, *key; /* paths; NULL: none, or those of the system */
    bool insecure;         /* take any certificate, as the file says */
    int files[3];          /* in memory, for what stands in the kubeconfig itself; -1: none */
};

#define APISERVER_LOGIN_INIT                                                                       \
    {                                                                                              \
        .url = NULL, .files = { -1, -1, -1 }                                                       \
    }
int apiserver_login_read(const struct apiserver_config *place, struct apiserver_login *ret,
                         struct err *e);
void apiserver_login_done(struct apiserver_login *l);

struct apiserver {
    struct loop *loop;
    struct apiserver_login login;
    CURLM *multi;
    struct timer timeout; /* libcurl's */
    struct timer work;    /* something came: one line or answer at a time is told */
    struct apiserver_call *calls;
    struct apiserver_watch *watches;
};

/* One JSON object of an answer that goes on. */
typedef void apiserver_line_fn(void *arg, const char *json, size_t len);

struct apiserver_call {
    struct apiserver *server;
    struct apiserver_call *next;
    CURL *easy;
    struct curl_slist *headers;
    const char *method; /* one of our own words */
    char *path, *body;
    bool list; /* the body is one */
    struct text in;
    size_t taken; /* of `in`, by lines */
    bool ended;   /* `result` is known */
    CURLcode result;
    char trouble[CURL_ERROR_SIZE];
    apiserver_line_fn *line; /* NULL: one answer */
    bool splits;             /* the response is a list: `in` gets its items, `envelope` the rest */
    struct list_split split;
    struct text envelope;
    apiserver_update_fn *change;
    unsigned tries;
    apiserver_response_fn *told;
    void *arg;
};

/* As apiserver_request with GET; each line of the answer is told while it comes, and the end as well. */
struct apiserver_call *apiserver_stream(struct apiserver *a, const char *path,
                                        apiserver_line_fn *line, apiserver_response_fn *told,
                                        void *arg);

/* The same for one page of a list: `item` gets each item, then `told` gets the list's metadata. */
struct apiserver_call *apiserver_page(struct apiserver *a, const char *path,
                                      apiserver_line_fn *item, apiserver_response_fn *told,
                                      void *arg);

#endif
