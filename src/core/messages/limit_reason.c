/* Reasons about the limits of users, accounts and QOS. */
#include <inttypes.h>

#include "core/messages/reason_builder.h"
#include "core/messages/timestamp.h"

static void add_scope(struct reason_formatter *s, const struct reason_clause *c)
{
    if (c->user[0])
        text_addf(s->t, "%s %s ", c->user, c->scope == SCOPE_SERVER ? "on" : "in");
    switch (c->scope) {
    case SCOPE_ACCOUNT:
        text_add(s->t, c->name);
        break;
    case SCOPE_QOS:
        text_addf(s->t, WORDED(s->wording, "class %s", "QOS %s"), c->name);
        break;
    case SCOPE_SERVER:
        text_add(s->t, "this server");
        break;
    case SCOPE_LONG:
        text_add(s->t, WORDED(s->wording, "everything over ", "jobs longer than "));
        text_add_limit(s->t, c->length_us);
        text_add(s->t, WORDED(s->wording, " (the rest is kept for shorter and attached jobs)",
                              " (the rest is reserved for short and interactive jobs)"));
        break;
    }
}

static void add_worth(struct reason_formatter *s, const struct reason_clause *c, const char *of)
{
    text_addf(
        s->t,
        WORDED(s->wording, " may have the %s of %.4g card%s ", " may use the %s of %.4g GPU%s "),
        of, (double)c->max / PPM, c->max == PPM ? "" : "s");
    if (c->rival[0])
        text_addf(s->t, WORDED(s->wording, "while %s waits", "while %s is waiting"), c->rival);
    else
        text_add(s->t, WORDED(s->wording, "at a time", "in total"));
    text_addf(
        s->t,
        WORDED(s->wording, ", has %.4g, and this asks for %.4g", "; %.4g in use, %.4g requested"),
        (double)c->used / PPM, (double)c->requested / PPM);
}

static void add_counted(struct reason_formatter *s, const struct reason_clause *c, const char *what)
{
    text_addf(s->t,
              WORDED(s->wording,
                     " may have %" PRIu64 " %s%s%s%s at a time, has %" PRIu64
                     ", and this asks for %" PRIu64,
                     " may use %" PRIu64 " %s%s%s%s at a time; %" PRIu64 " in use, %" PRIu64
                     " requested"),
              c->max, what, formatter_plural(c->max), c->profile[0] ? " " : "", c->profile, c->used,
              c->requested);
}

static void add_long_jobs(struct reason_formatter *s, const struct reason_clause *c)
{
    text_addf(s->t, "%s%s jobs longer than ", c->user, c->user[0] ? "'s" : "all users'");
    text_add_limit(s->t, c->length_us);
    text_addf(s->t, " may use %.4g GPU%s in total (long_jobs)", (double)c->max / PPM,
              c->max == PPM ? "" : "s");
    if (c->code == REASON_LIMIT && c->job)
        text_addf(s->t, ", and %s goes first", formatter_job_label(c, c->job).text);
    else
        text_addf(s->t, " and use %.4g; this one needs %.4g%s", (double)c->used / PPM,
                  (double)c->requested / PPM,
                  c->requested > c->max ? ", so it runs after them" : "");
}

static void add_limit(struct reason_formatter *s, const struct reason_clause *c)
{
    if (c->scope == SCOPE_LONG && (c->user[0] || c->name[0])) {
        add_long_jobs(s, c);
        return;
    }
    add_scope(s, c);
    switch (c->limit) {
    case LIMIT_COMPUTE:
        add_worth(s, c, "compute");
        break;
    case LIMIT_MEMORY:
        add_worth(s, c, "memory");
        break;
    case LIMIT_GPUS:
        add_counted(s, c, WORDED(s->wording, "whole card", "whole GPU"));
        break;
    case LIMIT_SLICES:
        add_counted(s, c, "slice");
        break;
    case LIMIT_RUNNING:
        text_addf(s->t,
                  WORDED(s->wording, " may run %" PRIu64 " job%s at a time and runs %" PRIu64,
                         " may run %" PRIu64 " job%s at a time; %" PRIu64 " running"),
                  c->max, formatter_plural(c->max), c->used);
        break;
    case LIMIT_PENDING:
        text_addf(s->t,
                  WORDED(s->wording, " may have %" PRIu64 " job%s waiting and has %" PRIu64,
                         " may have %" PRIu64 " pending job%s and has %" PRIu64),
                  c->max, formatter_plural(c->max), c->used);
        break;
    case LIMIT_SUBMITS:
        text_addf(s->t,
                  WORDED(s->wording, " may hand in %" PRIu64 " jobs in ",
                         " may submit %" PRIu64 " jobs in "),
                  c->max);
        text_add_limit(s->t, c->length_us);
        text_addf(s->t,
                  WORDED(s->wording, " and has handed in %" PRIu64, " and has submitted %" PRIu64),
                  c->used);
        break;
    case LIMIT_TIME:
        text_add(s->t, " may run a job for ");
        text_add_limit(s->t, (int64_t)c->max);
        break;
    case LIMIT_KINDS:
        break;
    }
}

static void say_limit(struct reason_formatter *s, const struct reason_clause *c)
{
    text_add(s->t, WORDED(s->wording, "waits for a limit: ", "limit reached: "));
    add_limit(s, c);
}

static void say_over_limit(struct reason_formatter *s, const struct reason_clause *c)
{
    add_limit(s, c);
    if (c->limit == LIMIT_SUBMITS) {
        text_add(s->t, WORDED(s->wording, "; the next one in ", "; try again in "));
        text_add_limit(s->t, c->from_wall_us - s->now.wall_us + CLOCK_SECOND);
    } else if (c->limit == LIMIT_PENDING) {
        text_add(s->t, WORDED(s->wording, "; some have to start or be cancelled first",
                              "; wait for some to start, or cancel them"));
    } else if (c->limit == LIMIT_TIME) {
        text_add(s->t, WORDED(s->wording, " at most; say how long it needs with --time",
                              " at most; set a shorter limit with --time"));
    } else {
        text_add(s->t,
                 WORDED(s->wording, ": it could never start", ", so the job could never start"));
        if (c->scope == SCOPE_LONG) {
            text_add(s->t, WORDED(s->wording, " but as one of those, with --time of at most ",
                                  " unless its --time is at most "));
            text_add_limit(s->t, c->length_us);
        }
    }
}

static void say_room_by(struct reason_formatter *s, const struct reason_clause *c)
{
    if (!c->until_wall_us) {
        text_addf(s->t,
                  WORDED(s->wording, "; %s has no time limit, so nobody can say when there is room",
                         "; the start time is unknown because %s has no time limit"),
                  formatter_job_label(c, c->job).text);
        return;
    }
    text_add(s->t, WORDED(s->wording, "; room by ", "; below the limit by "));
    format_timestamp(s->t, c->until_wall_us, s->now);
    text_addf(s->t, ", when %s ends at the latest", formatter_job_label(c, c->job).text);
}

const format_clause_fn limit_formatters[REASON_CODES] = {
    [REASON_LIMIT] = say_limit,
    [REASON_OVER_LIMIT] = say_over_limit,
    [REASON_ROOM_BY] = say_room_by,
};
