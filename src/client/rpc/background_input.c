#include "client/rpc/background_input.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "base/cleanup.h"

#define LINE_BYTES 4096

/* The user's terminal has echoed the input already. */
static bool turn_echo_off(int terminal)
{
    struct termios settings;
    if (tcgetattr(terminal, &settings) < 0)
        return false;
    settings.c_lflag &= ~(tcflag_t)ECHO;
    return tcsetattr(terminal, TCSANOW, &settings) == 0;
}

int background_input_open(struct background_input *b)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    if (foreground < 0 || foreground == getpgrp())
        return STDIN_FILENO;
    const int flags = O_RDWR | O_NOCTTY | O_CLOEXEC;
    auto_close int master = posix_openpt(flags | O_NONBLOCK);
    auto_close int slave = unlockpt(master) == 0 ? ioctl(master, TIOCGPTPEER, flags) : -1;
    if (!turn_echo_off(slave)) /* the host has no terminal left */
        return STDIN_FILENO;
    *b = (struct background_input){ true, take_fd(master), take_fd(slave) };
    return b->slave;
}

bool background_input_is_due(const struct background_input *b)
{
    return b->active && tcgetpgrp(STDIN_FILENO) == getpgrp();
}

void background_input_forward(const struct background_input *b)
{
    char line[LINE_BYTES];
    ssize_t len = background_input_is_due(b) ? read(STDIN_FILENO, line, sizeof line) : -1;
    if (len == 0)
        line[len++] = CEOF;
    if (len > 0) /* as on any terminal, input is lost if nothing reads it for long */
        (void)!write(b->master, line, (size_t)len);
}

void background_input_done(struct background_input *b)
{
    if (!b->active)
        return;
    (void)close(b->master); /* nothing is buffered */
    (void)close(b->slave);
    b->active = false;
}
