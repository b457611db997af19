/*
 * divvy.h - libdivvy, the client library for divvyd's API.
 *
 * divvy_call sends a request to divvyd's socket and returns the JSON response, and divvy_value
 * extracts a value from it. The API is described in Divvy's docs/openapi.yaml.
 *
 *     struct divvy *d = NULL;
 *     const char *response;
 *     char why[512], state[32];
 *     int r = divvy_open(NULL, &d, why, sizeof why);
 *     if (r == 0)
 *         r = divvy_call(d, "GET", "/v1/jobs/41", NULL, 5000, &response, why, sizeof why);
 *     if (r == 0 && divvy_value(response, "state", state, sizeof state) >= 0)
 *         printf("job 41 is %s\n", state);
 *     if (r < 0)
 *         fprintf(stderr, "%s\n", why);
 *     divvy_close(d);
 *
 * The library is safe to load into another program, for example as part of a plugin. It needs only
 * libc, starts no threads or processes, neither raises signals nor changes their handling, never
 * exits, and never waits past its timeout. It keeps no file open between calls, so the program may
 * fork or close unknown descriptors. Threads may use it concurrently, each with its own handle.
 *
 * All functions return a negative errno on failure. Unless `why` is NULL, it then has a message,
 * truncated to `why_size` bytes:
 *
 *     -EHOSTDOWN   divvyd is not reachable
 *     -ETIMEDOUT   divvyd did not respond in time, and may still execute the request
 *     -EACCES      this user may not open the socket, or make this request
 *     -ENOENT      there is no such job, GPU or path
 *     -EINVAL      the request is invalid
 *     -EBUSY       the request is not possible now
 *     -EALREADY    it has already been done, or the job has already ended
 *     -EDQUOT      an account limit was reached, or this user has too many connections
 *     -E2BIG       the request is too large
 *     -EREMOTEIO   divvyd failed, or its response is malformed
 *     -ENOMEM      the calling process is out of memory
 */
#ifndef DIVVY_H
#define DIVVY_H

#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif
#pragma GCC visibility push(default)

#define DIVVY_TIMEOUT_MS 30000              /* the default timeout of a call */
#define DIVVY_ANSWER_MAX (64 * 1024 * 1024) /* bytes; a larger response gives -EREMOTEIO */
#define DIVVY_DEPTH_MAX 64                  /* nesting depth of arrays and objects */

struct divvy;

/*
 * Creates a handle for the divvyd under `root`, which is the directory of a private instance, or
 * "/". NULL or "" means $DIVVY_ROOT, or else "/". It does not connect, so divvyd may start later or
 * restart between calls. Free *ret with divvy_close. -EINVAL: the path is too long for a socket.
 */
int divvy_open(const char *root, struct divvy **ret, char *why, size_t why_size);

/*
 * Sends a request with `method` ("GET", "POST", ...), `path` ("/v1/jobs?state=all") and the body
 * `json` (NULL: none). Waits at most `timeout_ms` for the complete response (0 or less:
 * DIVVY_TIMEOUT_MS); signals do not interrupt the wait. *ret_json is the response text. It belongs
 * to the handle and is valid until the next call or divvy_close.
 */
int divvy_call(struct divvy *d, const char *method, const char *path, const char *json,
               int timeout_ms, const char **ret_json, char *why, size_t why_size);

/*
 * Extracts the value at `path` from any JSON text. A path is member names and zero-based indexes
 * joined by dots, as in "parts.0.uuid"; "" is the whole text. A string is returned as UTF-8 without
 * quotes and escapes, and any other value as it is written. Returns the value's length in bytes,
 * excluding the NUL. If `buf` is NULL, only the length is computed.
 *
 *     -ENOENT      there is no such value
 *     -ENODATA     the value is null
 *     -ENOSPC      it needs more than `size` bytes; `buf` has its beginning
 *     -EINVAL      the text is not JSON, is nested deeper than DIVVY_DEPTH_MAX or has 2 GiB or
 *                  more; or `path` has an empty name
 *
 * Every call validates the whole text. Of duplicate members, the last one counts. A name that
 * contains a dot cannot be selected.
 */
int divvy_value(const char *json, const char *path, char *buf, size_t size);

/* Frees the handle. Accepts NULL. */
void divvy_close(struct divvy *d);

#pragma GCC visibility pop
#ifdef __cplusplus
}
#endif

#endif
