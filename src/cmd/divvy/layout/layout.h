/*
 * layout.h - what the words of `divvy layout` share: a file, the cards, and
 * what the file would change on them.
 */
#ifndef DIVVY_CMD_DIVVY_LAYOUT_LAYOUT_H
#define DIVVY_CMD_DIVVY_LAYOUT_LAYOUT_H

#include "host/apply/pending_reboot.h"
#include "client/command/subcommand.h"
#include "config/layout_file.h"
#include "host/driver/gpu_openers.h"
#include "core/plan/layout.h"

/* Exit statuses beside those of subcommand.h; layout(5) and divvy(1) list them. */
enum layout_status {
    LAYOUT_STATUS_DIFFERS = 10,    /* plan: there is something to do */
    LAYOUT_STATUS_INVALID = 11,    /* the file, or a wish for a card that has no such thing */
    LAYOUT_STATUS_IMPOSSIBLE = 12, /* no arrangement holds it */
    LAYOUT_STATUS_BUSY = 13,       /* somebody is in the way */
    LAYOUT_STATUS_RESET = 14,      /* a card needs a reset that it did not get */
    LAYOUT_STATUS_PARTIAL = 15,    /* apply: some cards are done, others were in use */
};

struct layout_args {
    const char *word; /* "check", "plan", … */
    const char *file;
    const char *label;
    const char *gpu_models[32];
    size_t gpu_model_count;
    const char *make;   /* slice create: "gpu0/2g.20gb@4"; no file then */
    const char *unmake; /* slice destroy: the address */
    bool wait, yes, move_idle;
};

/* A layout against the cards. */
struct layout_work {
    char *text; /* of the file */
    struct layout_list list;
    const struct layout *layout;  /* the one that was chosen */
    bool unknown_models_reported; /* names of boards that nobody knows, once */
    struct inventory inv;
    const struct layout_rule **rules; /* of each card; NULL: none */
    struct layout_change *changes;    /* of each card with a wish */
    struct openers *holders; /* of each card, once layout_work_find_holders looked; else NULL */
};

void layout_work_done(struct layout_work *w);
/* Lets go of the cards and of what was planned; the file stays. */
void layout_work_reset(struct layout_work *w);

/* Reads the file; chooses one of its layouts. On failure prints, and returns the exit status. */
int layout_work_read(struct layout_work *w, const struct session *s,
                     const struct layout_args *call);
int layout_work_choose(struct layout_work *w, const struct session *s,
                       const struct layout_args *call);

/* Plans for `w->inv` (again, when the cards have changed). The same on failure. */
int layout_work_plan(struct layout_work *w, const struct session *s);

/*
 * Finds out who is on the cards that are busy or whose MIG mode changes (host/driver/gpu_openers.h). Where
 * a mode change needs the card to itself and somebody has it open, its verdict becomes busy, too.
 */
void layout_work_find_holders(struct layout_work *w);
/*
 * Gives the verdict LAYOUT_NEEDS_REBOOT to cards whose MIG mode is stored as the wish wants it and
 * was found to wait for a reboot. The second takes what is kept from the file, where this user may
 * read it.
 */
void layout_work_mark_reboots(struct layout_work *w, const struct reboot *r);
void layout_work_find_reboots(struct layout_work *w, const struct session *s);
/* The same from divvyd, which answers on `c`. */
void layout_work_fetch_reboots(struct layout_work *w, struct client *c);
/* A user's name for messages; NULL: not known. */
const char *layout_user_name(uid_t uid, void *arg);

/* The worst verdict of all cards with a wish. */
enum layout_verdict layout_work_worst_verdict(const struct layout_work *w);
/* What the worst card asks for: of LAYOUT_STATUS_…, STATUS_REFUSED, STATUS_OK. */
int layout_work_status(const struct layout_work *w);

/* Is there no card that the layout is for? */
bool layout_matches_no_gpu(const struct layout_work *w);
/* The sentence that says so, with the boards that are here and their PCI ids. */
void layout_add_no_match(const struct layout_work *w, struct text *ret);

/* Names boards by their files, since layouts and filters know them by these. */
void layout_resolve_gpu_models(struct inventory *inv);

/* The screen of `plan`, and its JSON. */
void layout_draw(const struct layout_work *w, const struct screen *s, struct text *ret);
json_t *layout_json(const struct layout_work *w);

/*
 * `slice create`, `slice destroy`: the layout that keeps all else of the card as
 * w->inv shows it, instead of a file. The same on failure.
 */
int layout_work_slice(struct layout_work *w, const struct session *s,
                      const struct layout_args *call);

/* Nothing is begun while any card's wish can never be. */
bool layout_is_refused(const struct layout_work *w);
/* Has, or gives, whoever calls the agreement that it takes? STATUS_OK, or why not. */
int layout_confirm(const struct layout_work *w, const struct layout_args *call);
/* The last words: what is there now. `changed`: cards. The exit status. */
int layout_report(const struct layout_work *w, const struct session *s, uint64_t changed);

int layout_apply(struct session *s, const struct layout_args *call);
/*
 * Gives divvyd an order (core/proto/layout_request.h) and waits until it is over. `*ret_change` is the
 * change as GET /v1/layout tells it then; NULL before.
 */
int layout_request_post(struct client *c, json_t *order, json_t **ret_change, struct err *e);

/* The same through divvyd, which answers on `c`; `w` has the file. */
int layout_apply_via_daemon(struct layout_work *w, struct session *s,
                            const struct layout_args *call, struct client *c);
/* layout save, layout restore: to a file or a name, and back. */
int layout_save(struct session *s, const struct layout_args *call);
int layout_restore(struct session *s, const struct layout_args *call);
/* Slices that the wish knows by another UUID than they have, a sentence or an object each. */
void layout_add_uuid_changes(const struct layout_work *w, struct text *ret);
json_t *layout_uuid_changes_json(const struct layout_work *w);
/* A sentence for each card that waits for a reboot, of GET /v1/layout. */
void layout_add_reboots(struct text *t, json_t *list);
/* Of its `kept`: cards that have not got their layout back, and slices with another UUID now. */
void layout_add_restores(struct text *t, json_t *kept);
/* The same of slices that other programs removed or made; of GET /v1/layout. */
void layout_add_external_changes(struct text *t, json_t *layout);
/* layout status, layout stop: of the change that divvyd has. */
int layout_show_change(struct session *s, const struct layout_args *call);
int layout_stop_change(struct session *s, const struct layout_args *call);

#endif
