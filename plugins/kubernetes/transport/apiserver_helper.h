/*
 * apiserver_helper.h - apiserver.h for a program that must stay small.
 *
 * divvy-kubernetes-asks has libcurl and asks in its place. It is started with the first question and
 * ends 10 s after the last one was answered; while something is followed it stays. If it is killed,
 * its questions are told so, and what was followed is listed again, after 1 s at first and
 * after up to a minute if it keeps being killed.
 *
 * One JSON object a line, on a socket that only the two have:
 *
 *     {"n": 1, "method": "GET", "path": "/api/v1/nodes/n1", "body": null}     a question
 *     {"n": 2, "follow": "/api/v1/nodes", "match": ""}                        a watch
 *     {"n": 2, "drop": true}                                                  given up
 *     {"n": 1, "code": 0, "answer": {…}, "why": ""}                           told
 *     {"n": 2, "news": 0, "object": {…}}
 *
 * apiserver_update is not there: who needs it reads, and writes with the version that it read.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_APISERVER_HELPER_H
#define DIVVY_KUBERNETES_TRANSPORT_APISERVER_HELPER_H

#define APISERVER_HELPER_PROGRAM "divvy-kubernetes-asks"

#endif
