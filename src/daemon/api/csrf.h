/*
 * csrf.h - rejects requests that come from a web browser (cross-site request forgery). Pure.
 *
 * The socket identifies the user, but not the program acting for them. If it is forwarded to a TCP
 * port (ssh -L, socat, an editor's port forwarding), any web page could make a browser send
 * requests as that user. Browsers are recognizable: they add Origin to every POST and Sec-Fetch-*
 * to requests for localhost, and after DNS rebinding the page's own domain appears in Host.
 *
 *     csrf_check_header("Sec-Fetch-Site", "cross-site", e)    -EPERM
 *     csrf_check_header("Host", "gpu1.example.org:8080", e)   -EPERM
 *     csrf_check_header("Host", "localhost:8080", e)          0
 */
#ifndef DIVVY_DAEMON_API_CSRF_H
#define DIVVY_DAEMON_API_CSRF_H

#include "base/err.h"

/*
 * Checks one request header; `value` may be NULL. Returns -EPERM for Origin and Sec-Fetch-* with
 * any value, and for a Host that contains a dot and is not 127.0.0.1. Names are case-insensitive,
 * and the port is ignored.
 */
int csrf_check_header(const char *name, const char *value, struct err *e);

#endif
