/*
 * nss_cache.h - what the machine's user directory said, and how long ago.
 *
 * A fact is the name of a user's number or the number of a group's name. It is
 * good for a minute, then the directory is asked again; until it answers, what
 * it said before holds, if need be for days. "There is no such group" is an
 * answer and replaces what was known; no answer replaces nothing. Where one part
 * of the directory was silent while the others knew nobody (sssd is restarted,
 * say), what was known holds for a week.
 *
 * Whoever needs a fact for a decision asks nss_entry_is_resolved first, and again a
 * moment later while it says no. That is never for long: news of what is known
 * are waited for a second, and not at all once the directory is silent; what
 * nobody ever knew is waited for NSS_TIMEOUT_US.
 *
 *     struct nss_entry *f = nss_cache_group(&dir, "students", now);
 *     if (!nss_entry_is_resolved(&dir, f, now))
 *         come back later;
 *     if (f->state == LOOKUP_PENDING)
 *         "the directory does not answer"
 *     else if (f->state == LOOKUP_FOUND)
 *         use(f->number);
 *
 * nss_cache_next_lookup hands out what is to be asked, nss_cache_update takes what
 * came of it. Pure: no I/O, the clock is handed in.
 */
#ifndef DIVVY_DAEMON_USERS_NSS_CACHE_H
#define DIVVY_DAEMON_USERS_NSS_CACHE_H

#include <stdbool.h>

#include "base/clock.h"
#include "base/map.h"
#include "daemon/users/nss_lookup.h"

#define NSS_TIMEOUT_US (25 * CLOCK_SECOND) /* less than clients wait for an answer */
#define NSS_CACHE_USERS_MAX 65536u /* beyond it those asked for least recently are forgotten */

struct nss_entry {
    enum lookup_kind kind;
    enum lookup_result state; /* FOUND, NONE, or OPEN: never answered */
    uint32_t number;
    char *name;             /* of a user only with FOUND; owned */
    int64_t learnt_wall_us; /* the directory said so then */
    int64_t learnt_boot_us; /* the same; INT64_MIN: before this divvyd began */
    int64_t saved_wall_us;  /* learnt_wall_us as it is in the store; 0: it is not there */
    int64_t used_boot_us;
    int64_t wanted_boot_us; /* an answer is waited for since then; 0: none is */
    int64_t silent_boot_us; /* the last try ended then without an answer; 0: with one */
    bool urgent;            /* a request waits for it */
    struct nss_entry *next; /* in the line of those that are to be asked about */
};

struct nss_cache {
    struct map users;               /* uid -> struct nss_entry */
    struct map groups;              /* name -> struct nss_entry */
    struct nss_entry *first, *last; /* in line */
    size_t wanted;                  /* facts that wait for an answer, in line or under way */
    size_t urgent;                  /* of those in line */
    bool away; /* a question went unanswered, and no such question was answered since */
};

void nss_cache_done(struct nss_cache *d);

/*
 * Never NULL; asks for news where what is known is old. A user's fact is valid
 * until the next call, a group's as long as the directory. A group that is a
 * number stands for itself until the directory knows one of that very name.
 */
struct nss_entry *nss_cache_user(struct nss_cache *d, uint32_t uid, struct now now);
struct nss_entry *nss_cache_group(struct nss_cache *d, const char *name, struct now now);

/* May it be gone by? False: its answer is worth waiting for; ask again in a moment. */
bool nss_entry_is_resolved(struct nss_cache *d, struct nss_entry *f, struct now now);

/* The next question; `urgent`: only one that somebody waits for. False: there is none. */
bool nss_cache_next_lookup(struct nss_cache *d, bool urgent, struct nss_lookup *ret);
/* The fact that it was about; NULL: forgotten meanwhile. `ret_changed`: it says something else now. */
struct nss_entry *nss_cache_update(struct nss_cache *d, const struct nss_lookup *l, struct now now,
                                   bool *ret_changed);

/* What was written down (nss_entry_to_text) by an earlier divvyd; nonsense is left out. */
void nss_cache_restore(struct nss_cache *d, enum lookup_kind kind, const char *key,
                       const char *value);
/* What was written down is lost. */
void nss_cache_mark_unsaved(struct nss_cache *d);
/* "1766543210000000 alice"; without a name where there is none. The caller frees. */
char *nss_entry_to_text(const struct nss_entry *f);

#endif
