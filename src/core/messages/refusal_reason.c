/* What no card here can give, and what none gives now. */
#include <inttypes.h>
#include <string.h>

#include "core/messages/formatter.h"

/* ---- never ------------------------------------------------------------------- */

static void say_no_gpu(struct reason_formatter *s, const struct reason_clause *c)
{
    (void)c; /* it has no facts */
    text_add(s->t, "this server has no NVIDIA card");
}

static void say_no_gpu_open(struct reason_formatter *s, const struct reason_clause *c)
{
    (void)c;
    text_add(s->t, "no card of this server is given to jobs yet; an operator can change that: "
                   "divvy pool gpu0 queue");
}

static void say_unknown_gpu(struct reason_formatter *s, const struct reason_clause *c)
{
    const char *between = "";
    text_addf(s->t, "no card here is called %s; there is ", c->request.gpu);
    for (; (c = formatter_next_clause(s, c, REASON_GPU_TYPE)); between = ", ")
        text_addf(s->t, "%s%s", between, c->text);
}

static void say_unknown_profile(struct reason_formatter *s, const struct reason_clause *c)
{
    const char *between = " ";
    bool shares = strchr(c->request.profile, 'c'); /* 1c.3g.40gb */
    text_addf(s->t, "no card here has %s%s.", c->request.profile,
              shares ? "; slices that share a larger one come only from a layout" : "");
    for (; (c = formatter_next_clause(s, c, REASON_PROFILES)); between = "; ")
        text_addf(s->t, "%s%s", between, c->text);
    text_add(s->t, ".");
}

static void say_nearest(struct reason_formatter *s, const struct reason_clause *c)
{
    text_addf(s->t, " Nearest: --slice %s", c->profile);
    if (c->count)
        text_addf(s->t, " (or say what you need: --gpu-mem %" PRIu64 "G)", c->count);
    text_add(s->t, ".");
}

static void say_too_large(struct reason_formatter *s, const struct reason_clause *c)
{
    text_add(s->t, "no card here has ");
    request_add_text(s->t, &c->request);
    text_addf(s->t, ": the largest is gpu%" PRIu64 ", %s with ", c->gpu, c->text);
    text_add_size(s->t, c->max);
    text_add(s->t, ". A task cannot use the memory of several cards through --gpu-mem; for several "
                   "whole cards: --gpus");
}

static void say_few_gpus(struct reason_formatter *s, const struct reason_clause *c)
{
    text_addf(s->t, "this server has %" PRIu64 " card%s for jobs, not %" PRIu64, c->max,
              formatter_plural(c->max), c->asks);
}

static void say_few_whole(struct reason_formatter *s, const struct reason_clause *c)
{
    const struct request *r = &c->request;
    text_addf(s->t,
              "this server gives %" PRIu64 " whole card%s%s%s to jobs, not %u; several slices "
              "cannot be used as one card",
              c->max, formatter_plural(c->max), r->gpu[0] ? " called " : "", r->gpu, r->count);
}

static void say_few_alike(struct reason_formatter *s, const struct reason_clause *c)
{
    const char *between = "";
    text_addf(s->t,
              "this server gives at most %" PRIu64 " whole card%s of one kind to a job, not %u (",
              c->max, formatter_plural(c->max), c->request.count);
    for (; (c = formatter_next_clause(s, c, REASON_GPU_TYPE)); between = ", ")
        text_addf(s->t, "%s%" PRIu64 " x %s", between, c->count, c->text);
    text_add(s->t, "); a list in --card selects one of its models; omit --card to allow a mix");
}

static void say_few_slices(struct reason_formatter *s, const struct reason_clause *c)
{
    struct request one = c->request;
    one.count = 1;
    text_addf(s->t, "this server has room for %" PRIu64 " x ", c->max);
    request_add_text(s->t, &one);
    text_add(s->t, " at a time (");
    (void)formatter_add_fitting_gpus(s, c); /* however many there are */
    text_addf(s->t, "), not %u; ask for fewer%s", c->request.count,
              one.spread ? ", or leave out --spread, which puts each task on another card" : "");
}

static void say_one_kind(struct reason_formatter *s, const struct reason_clause *c)
{
    (void)c;
    text_add(s->t, ". All tasks of a job run on one kind of card");
}

static void say_mode(struct reason_formatter *s, const struct reason_clause *c)
{
    const struct reason_clause *first = formatter_next_clause(s, c, REASON_GPU_FITS);
    request_add_text(s->t, &c->request);
    text_add(s->t, " could come from ");
    (void)formatter_add_fitting_gpus(s, c);
    text_addf(s->t,
              ", but only %s are given there; an operator can change that: divvy mode gpu%" PRIu64
              " auto",
              c->request.kind == REQUEST_GPUS ? "slices" : "whole cards", first ? first->gpu : 0);
}

static void say_share_memory(struct reason_formatter *s, const struct reason_clause *c)
{
    text_addf(s->t,
              "gpu%" PRIu64 " is shared, and a share of it is memory: say how much you need with "
              "--gpu-mem, as in --gpu-mem 6G; for the whole card: --gpus 1",
              c->gpu);
}

static void say_no_slices(struct reason_formatter *s, const struct reason_clause *c)
{
    (void)c;
    text_add(s->t, "these cards are only a number, without slices; ask for whole cards, or name "
                   "their board");
}

static void say_kept(struct reason_formatter *s, const struct reason_clause *c)
{
    text_addf(s->t,
              c->code == REASON_GPU_LAYOUT
                  ? ". gpu%" PRIu64 " keeps the slices of its layout; an operator can change that: "
                    "divvy layout apply"
                  : ". gpu%" PRIu64 " has slices that Divvy found and keeps until an operator "
                    "destroys them",
              c->gpu);
}

/* ---- not now ----------------------------------------------------------------- */

static void say_busy(struct reason_formatter *s, const struct reason_clause *c)
{
    text_add(s->t, "waits for ");
    request_add_text(s->t, &c->request);
    if (c->code == REASON_BUSY_ONE_TYPE)
        text_add(s->t, " of one kind");
    if (c->count)
        text_addf(s->t, " (%" PRIu64 " free now)", c->count);
}

static void say_state(struct reason_formatter *s, const struct reason_clause *c)
{
    static const char *const words[REASON_CODES] = {
        [REASON_GPU_QUARANTINE] = "in quarantine",
        [REASON_GPU_RESERVED] = "reserved",
        [REASON_GPU_RESERVED_FOR_OTHER] = "kept for a job that waits longer",
        [REASON_GPU_RESET] = "waiting for a reset that changes its MIG mode",
        [REASON_GPU_KEEPS_LAYOUT] = "keeping the slices of its layout",
        [REASON_GPU_FIXED] = "free, but cannot be changed now",
        [REASON_GPU_RECONFIG_PAUSED] = "not to be cut now",
        [REASON_GPU_STAYS_ON] = "free, but its MIG mode stays on until this machine is rebooted",
        [REASON_GPU_STAYS_OFF] = "free, but its MIG mode stays off until this machine is rebooted",
        [REASON_GPU_FOREIGN] = "free, but has slices that Divvy did not make",
        [REASON_GPU_WHOLE] = "free, but only as a whole, and a part of a card is enough",
        [REASON_GPU_PASSED] = "free, but kept as it is for a job that goes first",
    };
    formatter_add_gpu(s, c);
    text_addf(s->t, " is %s", words[c->code]);
}

static void say_state_why(struct reason_formatter *s, const struct reason_clause *c)
{
    say_state(s, c);
    text_addf(s->t, ": %s", c->text);
}

static void say_shared(struct reason_formatter *s, const struct reason_clause *c)
{
    formatter_add_gpu(s, c);
    text_add(s->t, " is shared and has promised ");
    text_add_size(s->t, c->used);
    text_add(s->t, " of ");
    text_add_size(s->t, c->max);
}

static void say_overused(struct reason_formatter *s, const struct reason_clause *c)
{
    formatter_add_gpu(s, c);
    text_add(s->t, " has ");
    text_add_size(s->t, c->used);
    text_add(s->t, " more memory in use than its jobs requested");
}

/* Those of one card follow each other. */
static void say_holder(struct reason_formatter *s, const struct reason_clause *c)
{
    bool goes_on = c > s->reason->clauses && c[-1].code == REASON_GPU_USED && c[-1].gpu == c->gpu;
    if (goes_on) {
        text_add(s->t, ", ");
    } else {
        formatter_add_gpu(s, c);
        text_add(s->t, c->holder.kind == HOLDER_NOBODY ? " is in use"
                       : c->code == REASON_GPU_TAKEN   ? " is held by "
                                                       : " is used by ");
    }
    if (c->array_id)
        text_addf(s->t, "%s %s %s", formatter_job_label(c, c->holder.job_id).text, c->holder.user,
                  c->holder.name);
    else
        holder_add_text(s->t, &c->holder, (struct now){ .boot_us = 0 });
    text_add(s->t, c->code == REASON_GPU_USED && c->count ? " …" : "");
}

static void say_others(struct reason_formatter *s, const struct reason_clause *c)
{
    (void)c;
    text_add(s->t, "; …");
}

const format_clause_fn refusal_formatters[REASON_CODES] = {
    [REASON_NO_GPU] = say_no_gpu,
    [REASON_NO_GPU_OPEN] = say_no_gpu_open,
    [REASON_UNKNOWN_GPU] = say_unknown_gpu,
    [REASON_UNKNOWN_PROFILE] = say_unknown_profile,
    [REASON_NEAREST] = say_nearest,
    [REASON_TOO_LARGE] = say_too_large,
    [REASON_FEW_GPUS] = say_few_gpus,
    [REASON_FEW_WHOLE] = say_few_whole,
    [REASON_FEW_OF_ONE_TYPE] = say_few_alike,
    [REASON_FEW_SLICES] = say_few_slices,
    [REASON_ONE_GPU_TYPE] = say_one_kind,
    [REASON_MODE] = say_mode,
    [REASON_NO_SLICES] = say_no_slices,
    [REASON_GPU_LAYOUT] = say_kept,
    [REASON_GPU_FOUND] = say_kept,
    [REASON_BUSY] = say_busy,
    [REASON_BUSY_ONE_TYPE] = say_busy,
    [REASON_GPU_QUARANTINE] = say_state_why,
    [REASON_GPU_RESERVED] = say_state_why,
    [REASON_GPU_RESERVED_FOR_OTHER] = say_state,
    [REASON_GPU_RESET] = say_state,
    [REASON_GPU_KEEPS_LAYOUT] = say_state,
    [REASON_GPU_FIXED] = say_state_why,
    [REASON_GPU_RECONFIG_PAUSED] = say_state,
    [REASON_GPU_STAYS_ON] = say_state,
    [REASON_GPU_STAYS_OFF] = say_state,
    [REASON_GPU_FOREIGN] = say_state,
    [REASON_GPU_WHOLE] = say_state,
    [REASON_GPU_PASSED] = say_state,
    [REASON_GPU_TAKEN] = say_holder,
    [REASON_SHARE_MEMORY] = say_share_memory,
    [REASON_GPU_SHARED] = say_shared,
    [REASON_GPU_OVERUSED] = say_overused,
    [REASON_GPU_USED] = say_holder,
    [REASON_OTHERS] = say_others,
};
