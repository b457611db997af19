/*
 * replay.h - inside cli/: what `divvy replay` was told, and how it tells what
 * came of it.
 */
#ifndef DIVVY_CMD_DIVVY_REPORTS_REPLAY_H
#define DIVVY_CMD_DIVVY_REPORTS_REPLAY_H

#include "client/command/subcommand.h"
#include "config/sched_policy.h"
#include "core/replay/stats.h"

#define REPLAY_POLICIES_MAX 16u

/* A policy with its name and its figures. */
struct replay_variant {
    char *name;         /* owned: its file, and what was changed of it */
    const char *layout; /* file of the slices that are cut first; NULL: none. Borrowed */
    struct divvyd_config config;
    struct replay_policy policy; /* its branches borrow from `config` */
    struct policy_accounts branches;
    struct replay_stats figures;
    struct replay_stats lost; /* the same if preempted jobs start over; no jobs: not needed */
    uint32_t changed;         /* which options did: each once */
};

/* The scheduling part of a divvy.yaml; path NULL: the defaults. */
int replay_variant_init(struct replay_variant *v, const char *path, struct err *e);
void replay_variant_done(struct replay_variant *v);

enum replay_output_format { REPLAY_TABLE = 0, REPLAY_CSV, REPLAY_JSON };

struct replay_view_options {
    bool accounts; /* the figures of each as well */
    bool starts;   /* how many came when they were told */
};

/* Policies side by side. */
void replay_draw(const struct replay_variant *v, size_t count, const struct screen *s,
                 struct replay_view_options tells, struct text *ret);
void replay_csv(const struct replay_variant *v, size_t count, struct replay_view_options tells,
                struct text *ret);
json_t *replay_json(const struct trace *t, const struct replay_variant *v, size_t count);

/* Reports on stderr what the figures leave out or assume, whatever their format. */
void replay_report_caveats(const struct trace *t, const struct replay_variant *v, size_t count);

#endif
