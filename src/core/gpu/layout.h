/*
 * layout.h - what an administrator wants of the cards: which of them, and into
 * which slices.
 *
 * A layout is a list of wishes. A wish names cards (its claims) and says what
 * they should be: whole, or cut into exactly these slices. It is made from a
 * file (config/layout_file.h, config/mig_parted.h) and knows nothing of boards:
 * profiles stand in it as they were written, with the place where, and become
 * profiles of a board only in core/plan/layout.h.
 *
 *     AUTO(layout) struct layout l = LAYOUT_INIT;
 *     r = layout_read("lab.yaml", &l, e);
 *     r = layout_assign(&l, &inventory, wishes, e);   // a wish for each card, or NULL
 *
 * In a wish the order of the slices means nothing.
 */
#ifndef DIVVY_CORE_GPU_LAYOUT_H
#define DIVVY_CORE_GPU_LAYOUT_H

#include "base/cleanup.h"
#include "base/text.h"
#include "core/gpu/inventory.h"

#define LAYOUT_ANYWHERE UINT32_MAX
#define LAYOUT_RULES_MAX 256u
#define LAYOUT_SLICES_MAX 64u
#define LAYOUT_COUNT_MAX 64u

/* Which card somebody means. */
enum layout_selector_kind {
    SELECTOR_ALL = 0, /* every card; those that cannot be as wished are left out */
    SELECTOR_ORDINAL, /* gpu0 */
    SELECTOR_UUID,
    SELECTOR_BUS_ID,    /* 0000:07:00.0, or shorter */
    SELECTOR_GPU_MODEL, /* a100-80gb, or the name that the driver gives */
};

struct layout_selector {
    enum layout_selector_kind kind;
    uint32_t ordinal;
    char word[GPU_UUID_SIZE];
    unsigned line, column;
};

/* So many slices of a kind, as they were written. */
struct layout_slice {
    char profile[PROFILE_NAME_SIZE]; /* "2g.20gb", "1c.3g.40gb" */
    uint32_t count;
    uint32_t start;           /* memory unit, or LAYOUT_ANYWHERE; then ci_start is too */
    uint32_t ci_start;        /* of a smaller compute instance: compute slice, or LAYOUT_ANYWHERE */
    char uuid[GPU_UUID_SIZE]; /* what it was when the file was saved; "" */
    unsigned line, column;
};

struct layout_rule {
    struct layout_selector *claims;
    size_t claim_count, claim_alloc;
    bool has_mode;
    enum gpu_mode mode; /* with has_mode */
    bool has_slices;    /* false: the slices that are there stay */
    struct layout_slice *pieces;
    size_t piece_count, piece_alloc;
    /* PCI device ids (device << 16 | vendor) that it is for; none: any. mig-parted's. */
    uint32_t *devices;
    size_t device_count, device_alloc;
    unsigned line, column;
};

struct layout {
    char *file;
    char *label; /* which of a file's layouts; NULL where a file has one */
    struct layout_rule *rules;
    size_t rule_count, rule_alloc;
    bool last_wins; /* a card that two wishes claim gets the last one; else that is an error */
};

#define LAYOUT_INIT                                                                                \
    {                                                                                              \
        .file = NULL                                                                               \
    }

void layout_done(struct layout *l);
/* New zeroed entries at the end; valid until the next addition. */
struct layout_rule *layout_add_rule(struct layout *l);
struct layout_selector *layout_add_selector(struct layout_rule *w);
struct layout_slice *layout_add_slice(struct layout_rule *w);
void layout_add_device(struct layout_rule *w, uint32_t id);

/*
 * What `word` names: all, gpu0 or 0, a UUID, a PCI address, else a board.
 * -EINVAL for what can be none of these. Line and column are left alone.
 */
int layout_selector_parse(const char *word, struct layout_selector *ret, struct err *e);
bool layout_selector_matches(const struct layout_selector *claim, const struct gpu *c);

/* Has the board one of the wish's PCI device ids, where it names any? */
bool layout_rule_matches_model(const struct layout_rule *w, const struct gpu_model *b);

/* MIG on (1), off (0), or as it is (-1). */
int layout_rule_mig_mode(const struct layout_rule *w);

/*
 * The wish for each card of the inventory, in its order, into `ret_wishes`
 * (gpu_count of them; NULL: none, the card is not touched). `all` leaves out
 * cards that cannot be cut when the wish is to cut them. -EINVAL, with file and
 * line: two wishes for one card, or a card that is not here. A board that is
 * not here is no error: one file may serve many servers.
 */
int layout_assign(const struct layout *l, const struct inventory *inv,
                  const struct layout_rule **ret_wishes, struct err *e);

#endif
