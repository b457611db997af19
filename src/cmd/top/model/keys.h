/*
 * keys.h - what each key does. No I/O: anything beyond the model is returned as a command.
 *
 * No single key destroys anything. Cancelling asks first, and the question is bound to the jobs
 * that it names, whatever happens to the list meanwhile.
 *
 * Rows keep their order for 5 seconds after a key.
 *
 * The caller discards the keys that arrived before the question, so that pasted text cannot answer
 * it.
 */
#ifndef DIVVY_CMD_TOP_MODEL_KEYS_H
#define DIVVY_CMD_TOP_MODEL_KEYS_H

#include "cmd/top/model/actions.h"

/* Values below 256 are the bytes that the terminal sent. */
enum key {
    PRESS_TAB = '\t',
    PRESS_ENTER = '\n',
    PRESS_CTRL_L = 12,
    PRESS_CTRL_U = 21,
    PRESS_ESCAPE = 27,
    PRESS_BACKSPACE = 127,
    PRESS_UP = 256,
    PRESS_DOWN,
    PRESS_LEFT,
    PRESS_RIGHT,
    PRESS_PAGE_UP,
    PRESS_PAGE_DOWN,
    PRESS_HOME,
    PRESS_END,
    PRESS_OTHER,
    PRESS_F0,
};

#define PRESS_F(n) (PRESS_F0 + (n))

enum command_kind { COMMAND_NONE, COMMAND_QUIT, COMMAND_REPAINT, COMMAND_ACTION };

struct command {
    enum command_kind kind;
    enum action action;
    struct targets targets; /* cancel, hold and release */
    char *job;              /* logs and shell: "41" or "41_0" */
};

void command_done(struct command *c);

/* Applies the key and updates the model. `ret` must be zeroed. */
void keys_press(struct model *m, int key, struct command *ret);

#endif
