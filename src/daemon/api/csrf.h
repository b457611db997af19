/*
 * csrf.h - did a web page cause this request?
 *
 * The socket tells which user calls, not who speaks through that user's
 * programs. Where something relays the socket to a TCP port (ssh -L, socat, an
 * editor's port forwarding), a browser on the other side sends what any web page
 * asks it to, and divvyd would take it for its user's wish. A browser cannot hide
 * that: it adds Origin to every POST and Sec-Fetch-* to what goes to localhost,
 * and a page whose own name was made to lead to the relay has that name in Host.
 *
 *     csrf_check_header("Sec-Fetch-Site", "cross-site", e)    -EPERM
 *     csrf_check_header("Host", "gpu1.example.org:8080", e)   -EPERM
 *     csrf_check_header("Host", "localhost:8080", e)          0
 *
 * Pure.
 */
#ifndef DIVVY_DAEMON_API_CSRF_H
#define DIVVY_DAEMON_API_CSRF_H

#include "base/err.h"

/*
 * One header of a request; `value` may be NULL. -EPERM with a sentence for
 * Origin and Sec-Fetch-*, whatever they say, and for a Host with a dot that is
 * not 127.0.0.1. Names count in any case; a port does not count.
 */
int csrf_check_header(const char *name, const char *value, struct err *e);

#endif
