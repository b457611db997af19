/* Records termination signals for deferred handling. */
#include "client/command/interrupt.h"

#include <poll.h>
#include <stddef.h>

#include "base/ignored_signals.h"
#include "base/macros.h"

volatile sig_atomic_t interrupted;

static const int signals[] = { SIGINT, SIGTERM, SIGHUP, SIGQUIT };

static void on_signal(int sig)
{
    interrupted = sig;
}

static void set_handler(void (*handler)(int))
{
    struct sigaction action = { .sa_handler = handler };
    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        if (!signal_is_ignored(signals[i]))
            (void)sigaction(signals[i], &action, NULL); /* known signals: cannot fail */
}

void interrupt_catch(void)
{
    set_handler(on_signal);
}

void interrupt_defer(bool on)
{
    sigset_t set;
    (void)sigemptyset(&set); /* these calls cannot fail for known signals */
    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        (void)sigaddset(&set, signals[i]);
    (void)sigprocmask(on ? SIG_BLOCK : SIG_UNBLOCK, &set, NULL);
}

int interrupt_sleep(long ns)
{
    sigset_t none;
    (void)sigemptyset(&none);
    (void)ppoll(NULL, 0, &(struct timespec){ .tv_nsec = ns }, &none); /* only a signal fails it */
    return interrupted;
}

void interrupt_restore_default(void)
{
    set_handler(SIG_DFL);
}
