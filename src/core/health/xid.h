/*
 * xid.h - what the driver's error numbers mean for whoever shares the card.
 *
 * The classes follow what NVIDIA's XID catalog tells people to do at once. A number that
 * it does not have, or has no advice for, is something that a person should look at.
 *
 *     xid_find(79)->class;     // XID_REBOOT
 *     xid_find(31)->words;     // "GPU memory page fault"
 */
#ifndef DIVVY_CORE_HEALTH_XID_H
#define DIVVY_CORE_HEALTH_XID_H

#include <stdbool.h>
#include <stdint.h>

enum xid_class {
    XID_NOTE = 0,    /* tells what was done, or comes with another one that says more */
    XID_PROGRAM,     /* a program did something wrong, and ended */
    XID_CONTAINED,   /* the card did, and it cost one program alone */
    XID_RESET,       /* the card, or one slice of it, is of no use before a reset */
    XID_REBOOT,      /* the same, and only a reboot helps */
    XID_INVESTIGATE, /* for a person */
};

struct xid {
    uint32_t first, last; /* one meaning for all of these numbers */
    enum xid_class class;
    bool confined_to_slice; /* where it names a GPU instance, the others work on */
    bool of_gpu;       /* no program could have done it: who ran there may run again elsewhere */
    const char *words; /* as the catalog calls it; "": it does not */
};

/* Never NULL. */
const struct xid *xid_find(uint64_t number);

#define XID_OFF_THE_BUS 79u

#endif
