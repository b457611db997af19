/* Parses the options that select jobs, and converts them to request filters. */
#include "client/command/job_filter.h"

#include <errno.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/parse/suggest.h"

static int unknown_state(const char *word, struct err *e)
{
    const char *names[JOB_STATES + 1] = { [JOB_STATES] = "waiting" };
    for (int i = 0; i < JOB_STATES; i++)
        names[i] = job_state_name((enum job_state)i);
    if (strcasecmp(word, "held") == 0 || strcasecmp(word, "paused") == 0)
        return err_set(e, -EINVAL,
                       "--state counts a held or paused job as running if it has started, and "
                       "otherwise as waiting; to select only those, give their IDs");
    const char *near = suggest_name(word, names, JOB_STATES + 1);
    if (near)
        return err_set(e, -EINVAL, "'%.32s' is not a state; did you mean %s?", word, near);
    return err_set(e, -EINVAL, "'%.32s' is not a state; 'divvy queue --help' lists them", word);
}

static uint32_t state_bit(const char *word)
{
    enum job_state state;
    if (strcasecmp(word, "waiting") == 0 || strcasecmp(word, "queued") == 0)
        return 1u << JOB_PENDING;
    return job_state_parse(word, &state) < 0 ? 0 : 1u << state;
}

int filter_add_states(const char *words, uint32_t *states, struct err *e)
{
    auto_free char *copy = text_dup(words);
    char *save = NULL;
    uint32_t named = 0;
    for (char *w = strtok_r(copy, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        if (!state_bit(w))
            return unknown_state(w, e);
        named |= state_bit(w);
    }
    if (!named) /* an empty set would match every state */
        return unknown_state(words, e);
    *states |= named;
    return 0;
}

int filter_parse_states(const struct option_row *row, const char *value, struct err *e)
{
    struct filter *f = row->target;
    return filter_add_states(value, &f->states, e);
}

int filter_parse_name(const struct option_row *row, const char *value, struct err *e)
{
    struct filter *f = row->target;
    if (!value[0] || f->name)
        return err_set(e, -EINVAL, "--name takes one job name, as divvy queue shows it");
    f->name = value;
    return 0;
}

bool filter_matches_name(const struct filter *f, const struct job_view *v)
{
    return !f->name || text_same(v->name, f->name);
}

void filter_check(const struct filter *f)
{
    if (f->mine && f->user[0])
        subcommand_reject_args("--mine cannot be combined with --user");
}

uint32_t filter_states_to_list(uint32_t named)
{
    uint32_t states = named;
    if (named & (1u << JOB_PENDING | 1u << JOB_RUNNING))
        states |= 1u << JOB_PENDING | 1u << JOB_PREPARING;
    if (named & 1u << JOB_RUNNING)
        states |= 1u << JOB_STARTING | 1u << JOB_ENDING;
    return states;
}

bool filter_matches_state(uint32_t named, const struct job_view *v)
{
    if (!named || (v->state != JOB_PENDING && named & 1u << v->state))
        return true;
    if (job_state_ended(v->state))
        return false;
    return named & 1u << (job_awaits_first_run(&v->facts) ? JOB_PENDING : JOB_RUNNING);
}

static void copy_name(char *ret, size_t size, const char *name)
{
    size_t len = strnlen(name, size - 1); /* parsed names always fit */
    memcpy(ret, name, len);
    ret[len] = '\0';
}

void filter_to_job_filter(const struct filter *f, struct job_filter *ret)
{
    *ret = (struct job_filter){ .has_uid = f->mine,
                                .uid = f->mine ? getuid() : 0,
                                .states = f->states };
    copy_name(ret->user, sizeof ret->user, f->user);
    copy_name(ret->account, sizeof ret->account, f->account);
}

void filter_to_history_filter(const struct filter *f, struct history_filter *ret)
{
    auto_free char *number = text_fmt("%u", (unsigned)getuid());
    const char *own = session_caller_name();
    *ret = (struct history_filter){};
    copy_name(ret->user, sizeof ret->user, !f->mine ? f->user : own ? own : number);
    copy_name(ret->account, sizeof ret->account, f->account);
}
