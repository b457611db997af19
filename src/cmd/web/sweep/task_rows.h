/*
 * task_rows.h - filters and sorts the tasks of a sweep for its table. Pure.
 *
 *     AUTO(task_rows) struct task_rows rows = {};
 *     task_rows_select(&results, &(struct task_query){ .match = "lr=0.1", .sort = "result" }, &rows);
 */
#ifndef DIVVY_CMD_WEB_SWEEP_TASK_ROWS_H
#define DIVVY_CMD_WEB_SWEEP_TASK_ROWS_H

#include "client/sweep/task_result.h"

#define TASK_ROWS_PARAM "param_" /* precedes the name of a parameter in `sort` */

/* Each text may be NULL. */
struct task_query {
    const char *state; /* as in core/job/state_words.h */
    /*
     * Words that must all occur in the task's label, name, values, last line or cause, in any case.
     * NAME=VALUE selects exactly that value of a parameter, which may contain spaces.
     */
    const char *match;
    /* "task", "name", "time", "memory", "result" or a parameter. Otherwise failures come first. */
    const char *sort;
    bool descending; /* in both directions, tasks without a value come last */
};

struct task_row {
    const struct task_result *task; /* borrowed */
    double result;                  /* as in task_numbers.h; NaN: none */
    /* The key for sorting: numbers come before texts, and texts before nothing. */
    enum { TASK_KEY_NUMBER, TASK_KEY_TEXT, TASK_KEY_NONE } kind;
    double number;
    const char *text;
};

struct task_rows {
    struct task_row *items;
    size_t count;
    bool has_results; /* in the whole sweep; a line that ends in a number by chance is none */
};

void task_rows_done(struct task_rows *rows);

/* Selects the tasks that match, in the order of `l`. */
void task_rows_select(const struct task_results *l, const struct task_query *q,
                      struct task_rows *ret);
void task_rows_sort(struct task_rows *rows, const struct task_query *q);

#endif
