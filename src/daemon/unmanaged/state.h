/* state.h - what the files of strangers/ share. */
#ifndef DIVVY_DAEMON_UNMANAGED_STATE_H
#define DIVVY_DAEMON_UNMANAGED_STATE_H

#include "daemon/unmanaged/unmanaged.h"
#include "daemon/unmanaged/process_tracker.h"

/* In which groups a user's programs are: that decides which share pays. */
struct user_groups {
    uid_t uid;
    gid_t gid;
    gid_t *groups; /* owned */
    size_t group_count;
};

/* What somebody used of a part, and nobody has booked yet; µs of that part. */
struct unbilled_usage {
    struct allocation part;
    uid_t uid;
    double used_us, measured_us, busy_us;
    int64_t from_boot_us; /* 0: nothing yet */
    int64_t since_us;     /* while a look is counted: since when he is there; 0: he is not */
};

struct unmanaged_state {
    struct process_tracker visitors;
    struct user_groups *payers;
    size_t payer_count, payer_alloc;
    struct unbilled_usage *tabs;
    size_t tab_count, tab_alloc;
    int64_t booked_us; /* CLOCK_BOOTTIME */
    bool changed;      /* what the store has of them is older than what happened */
    bool looked;       /* a snapshot came: what is due? */
    bool unnamed;      /* somebody's name is being asked for */
};

/* ---- accounting.c ---- */

/* Remembers in which groups he is. Takes them. */
void unmanaged_record_groups(struct unmanaged_state *s, uid_t uid, gid_t gid, gid_t *take_groups,
                             size_t count);
/* What they used since the last look goes onto their tabs. */
void unmanaged_charge(struct daemon *d, int64_t now_us);
/* Into the store, with who they are: one without the other would be paid twice, or never. */
void unmanaged_save_usage(struct daemon *d);
void unbilled_usage_done(struct unmanaged_state *s);

/* ---- terminate.c ---- */

/* On his terminals: what runs where, why it cannot stay, and how to start it. The number of them. */
unsigned unmanaged_warn(const struct tracked_process *v, int64_t left_us);
/* Reports the termination there, too: a restarted program gets no second warning. */
void unmanaged_report_termination(const struct tracked_process *v);
/* That very process, if it is a person's still. False: it has ended, or is a service's. */
bool unmanaged_terminate(const struct tracked_process *v, int signal);

#endif
