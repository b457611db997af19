/*
 * interrupt.h - Ctrl-C is noted, so that a verb puts back what it changed before it ends.
 *
 *     interrupt_catch();
 *     while (!interrupted && work is left)   a request or a sleep ends with EINTR when one comes
 *         do some;
 *     put everything back;
 *     return interrupted ? 128 + interrupted : STATUS_OK;
 */
#ifndef DIVVY_CLIENT_COMMAND_INTERRUPT_H
#define DIVVY_CLIENT_COMMAND_INTERRUPT_H

#include <signal.h>

/* The signal that came last; 0: none did. */
extern volatile sig_atomic_t interrupted;

/* From here on SIGINT, SIGTERM, SIGHUP and SIGQUIT are noted in `interrupted`, unless ignored. */
void interrupt_catch(void);

/* From here on they end the program, as they usually do. */
void interrupt_restore_default(void);

#endif
