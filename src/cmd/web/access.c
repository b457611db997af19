#include "cmd/web/access.h"

#include <string.h>
#include <strings.h>

#include "base/text.h"

#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

static bool is_named(const char *host, size_t len, const char *name)
{
    return strlen(name) == len && strncasecmp(host, name, len) == 0;
}

/* The length of the name in "name:port" or "[::1]:port"; 0 if `host` is malformed. */
static size_t name_length(const char *host)
{
    size_t len = host[0] == '[' ? 1 + strspn(host + 1, DIGITS "abcdefABCDEF:.")
                                : strspn(host, DIGITS LETTERS "-_.");
    if (host[0] == '[' && host[len++] != ']')
        return 0;
    const char *rest = host + len;
    if (*rest == ':')
        rest += 1 + strspn(rest + 1, DIGITS);
    return *rest ? 0 : len;
}

bool access_allows_host(const struct access_hosts *allowed, const char *host)
{
    size_t len = host ? name_length(host) : 0;
    if (!len)
        return false;
    if (is_named(host, len, "localhost") || is_named(host, len, "127.0.0.1") ||
        is_named(host, len, "[::1]"))
        return true;
    for (size_t i = 0; i < allowed->count; i++)
        if (is_named(host, len, allowed->names[i]))
            return true;
    return allowed->on_network &&
           (host[0] == '[' || strspn(host, DIGITS ".") == len || !memchr(host, '.', len));
}

static bool is_own_origin(const char *origin, const char *host)
{
    const char *authority = strstr(origin, "://");
    return authority && host && strcasecmp(authority + 3, host) == 0;
}

bool access_allows_source(const struct access_source *s, bool is_file)
{
    bool reads = text_same(s->method, "GET") || text_same(s->method, "HEAD");
    if (reads && is_file && text_same(s->fetch_mode, "navigate"))
        return true;
    if (!reads && !text_same(s->page, "1"))
        return false;
    /* A proxy may rewrite Host, so the browser's own verdict comes first. "none": a typed URL. */
    if (s->fetch_site)
        return text_same(s->fetch_site, "same-origin") ||
               (reads && text_same(s->fetch_site, "none"));
    return !s->origin || is_own_origin(s->origin, s->host);
}

/* "#" stands for a number, "*" for a service name. */
static const char *const read_routes[] = {
    "/v1/status",  "/v1/inventory",  "/v1/shares",   "/v1/layout",     "/v1/maintenance",
    "/v1/health",  "/v1/leases",     "/v1/leases/#", "/v1/events",     "/v1/usage",
    "/v1/history", "/v1/jobs",       "/v1/jobs/#",   "/v1/jobs/#/why", "/v1/load",
    "/v1/me",      "/v1/gpu-events", "/v1/services", "/v1/services/*", "/v1/usage/summary",
    NULL,
};
static const char *const write_routes[] = { "/v1/jobs/#/cancel", "/v1/jobs/#/hold",
                                            "/v1/jobs/#/release", NULL };

static bool matches(const char *route, const char *target)
{
    for (; *route; route++) {
        size_t n = *route == '#'   ? strspn(target, DIGITS)
                   : *route == '*' ? strspn(target, DIGITS LETTERS "-_")
                                   : (size_t)(*route == *target);
        if (!n)
            return false;
        target += n;
    }
    return !*target || *target == '?';
}

bool access_allows_route(const char *method, const char *target)
{
    const char *const *route = text_same(method, "GET")    ? read_routes
                               : text_same(method, "POST") ? write_routes
                                                           : NULL;
    /* The target becomes part of a request line, so it must not be able to end that line. */
    for (const unsigned char *c = (const unsigned char *)target; *c; c++)
        if (*c <= ' ' || *c > '~')
            return false;
    for (; route && *route; route++)
        if (matches(*route, target))
            return true;
    return false;
}
