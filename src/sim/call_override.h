/*
 * call_override.h - overrides for driver calls: an error code, a delay, or a missing function.
 *
 * The table is part of the machine's state. `divvy-sim answer` and the `answers:` map of board
 * files fill it; sim/lib/entry_points.h applies it. At most one entry matches a function and a GPU.
 *
 *     struct sim_answer a;
 *     rc = sim_answer_parse("nvmlDeviceSetMigMode", "NO_PERMISSION,delay:200", &a, e);
 *     a.gpus = 1u << 3;
 *     rc = sim_answers_set(&state->answers, &a, e);
 */
#ifndef DIVVY_SIM_CALL_OVERRIDE_H
#define DIVVY_SIM_CALL_OVERRIDE_H

#include "base/text.h"

#define SIM_ANSWERS_MAX 256
#define SIM_ALL_GPUS UINT32_MAX
#define SIM_DELAY_MAX_MS 3600000

struct sim_answer {
    char function[64]; /* the exact symbol, with its version suffix */
    uint32_t gpus;     /* one bit per ordinal */
    uint32_t code;     /* returned instead of running the call; 0: the call runs */
    uint32_t delay_ms;
    bool missing; /* not exported; `code` is for programs that resolved it earlier */
};

struct sim_answers {
    uint32_t count;
    struct sim_answer list[SIM_ANSWERS_MAX];
};

/*
 * `text` is a comma-separated list of a code (a name with or without its prefix, or a number),
 * "missing", "default" and "delay:MS". The result is for all GPUs. -EINVAL, -ERANGE.
 */
int sim_answer_parse(const char *function, const char *text, struct sim_answer *ret, struct err *e);

/* Appends the answer in the form that sim_answer_parse reads. */
void sim_answer_format(const struct sim_answer *a, struct text *ret);

/* Replaces the function's answer on a->gpus; without a code or a delay, removes it. -ENOSPC. */
int sim_answers_set(struct sim_answers *all, const struct sim_answer *a, struct err *e);

/* Removes the answers of `function` (NULL: of every function) on these GPUs. */
void sim_answers_remove(struct sim_answers *all, const char *function, uint32_t gpus);

/* The answer for `function` on any of these GPUs, or NULL. */
const struct sim_answer *sim_answers_find(const struct sim_answers *all, const char *function,
                                          uint32_t gpus);

#endif
