/*
 * apiserver_helper.h - apiserver.h through a helper process, which keeps the caller's memory small.
 *
 * Only the helper, divvy-kubernetes-asks, loads libcurl. It starts with the first request and exits
 * after 10 s without requests or watches. If it is killed, its requests fail and its watches list
 * again: after 1 s at first, and after up to a minute if it keeps being killed.
 *
 * The protocol is one JSON object per line on a socket pair:
 *
 *     {"n": 1, "method": "GET", "path": "/api/v1/nodes/n1", "body": null}     request
 *     {"n": 2, "follow": "/api/v1/nodes", "match": ""}                        watch
 *     {"n": 2, "drop": true}                                                  cancel
 *     {"n": 1, "code": 0, "answer": {…}, "why": ""}                           response
 *     {"n": 2, "news": 0, "object": {…}}                                      watch event
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_APISERVER_HELPER_H
#define DIVVY_KUBERNETES_TRANSPORT_APISERVER_HELPER_H

#define APISERVER_HELPER_PROGRAM "divvy-kubernetes-asks"

#endif
