/*
 * terminal.h - the only code that uses ncurses: it shows a canvas and reads keys.
 *
 * ncurses sends only the cells that differ from the previous frame. Styles get 256 colours, else
 * 8, else bold and reverse alone.
 *
 * A terminal type that terminfo does not know is treated as xterm-256color. Without a UTF-8 locale,
 * all output is ASCII. The program uses C.UTF-8 in place of a UTF-8 locale that is not installed.
 */
#ifndef DIVVY_CMD_TOP_TERMINAL_H
#define DIVVY_CMD_TOP_TERMINAL_H

#include "cmd/top/view/canvas.h"

/* Takes over standard input and output. False if the terminal cannot position its cursor. */
bool terminal_open(bool colour);
void terminal_close(void);

/* Restores the terminal for another program. The next terminal_show takes it back. */
void terminal_suspend(void);
/* Reads the size from the kernel. The next terminal_show repaints everything. */
void terminal_reset_size(int *ret_width, int *ret_height);

void terminal_show(const struct canvas *c);
/* Returns a key of model/keys.h, or -1 if none is waiting. */
int terminal_read_key(void);
/* Drops the keys that are waiting. */
void terminal_discard_input(void);

#endif
