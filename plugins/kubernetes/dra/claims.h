/*
 * claims.h - claims of pods: what the kubelet asks and is answered, and what the API server
 * says of each. Pure.
 *
 * The kubelet only names a claim. Which devices it got stands in its object. Each of them is a
 * lease of its own in divvyd, under an id that is the same whoever asks again and however
 * often: "claim/UID/0" for the first.
 */
#ifndef DIVVY_KUBERNETES_DRA_CLAIMS_H
#define DIVVY_KUBERNETES_DRA_CLAIMS_H

#include <jansson.h>

#include "base/err.h"
#include "base/text.h"
#include "core/proto/lease.h"

/* ---- what the kubelet says ---- */

struct claim_name {
    char *space, *name, *uid;
};

void claim_name_done(struct claim_name *c);

struct claim_names {
    struct claim_name *list;
    size_t count;
};

void claim_names_done(struct claim_names *c);
/* Prepare and Unprepare ask for these. -EPROTO, also for a uid that is none. */
int claim_names_read(const void *message, size_t len, struct claim_names *ret, struct err *e);

/* GetInfo: `endpoint` is the path of the driver's socket. Added to `ret`, as the answers below. */
void claims_add_plugin_info(const char *endpoint, struct text *ret);
/* NotifyRegistrationStatus: NULL, or why the kubelet refused. Caller frees. */
char *claims_registration_error(const void *message, size_t len);

/* ---- what the API server says ---- */

struct claim_device {
    char *request, *pool, *name; /* as this driver offered it */
    bool admin;                  /* for a look at what others have */
};

struct claim {
    char *pod; /* "namespace/name" of the first that has it; the claim's own, if none is named */
    struct claim_device *devices;
    size_t count;
};

void claim_done(struct claim *c);
/*
 * The devices of this driver in a ResourceClaim. -ESTALE: it is another one of that name; -EAGAIN: it
 * has none yet. `ret` is filled only on success.
 */
int claim_read(const json_t *object, const struct claim_name *name, struct claim *ret,
               struct err *e);

/* Nobody has it any more: its object is that of another one, or has no devices. */
bool claim_is_released(const json_t *object, const struct claim_name *name);
/* Its path in the API server. Caller frees. */
char *claim_path(const struct claim_name *name);

/* ---- divvyd's leases ---- */

void claim_lease_id(const char *uid, size_t device, char ret[LEASE_REF_SIZE]);
/* "claim ml/train", which tells whose it is. Caller frees. */
char *claim_reason(const struct claim_name *name);
/* Whose it is; false: no claim's, or that of one whose name was too long to be kept. */
bool claim_of_lease(const struct lease *l, struct claim_name *ret);
/* A lease of that claim; `uid` NULL: of any. */
bool claim_has_lease(const char *uid, const struct lease_key *key);

/* ---- answers, claim by claim ---- */

/* `cdi` has a name for each device. With `error` nothing else counts. */
void claims_add_prepare_result(const char *uid, const struct claim *c, char *const *cdi,
                               const char *error, struct text *ret);
void claims_add_unprepare_result(const char *uid, const char *error, struct text *ret);

#endif
