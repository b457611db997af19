/* divvy-share, the arbiter of one shared GPU. divvyd starts it; people do not. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/fds.h"
#include "base/log.h"
#include "cmd/share/arbiter.h"

#define EXIT_USAGE 2
#define EXIT_DUPLICATE 3

int main(int argc, char **argv)
{
    struct err e = ERR_INIT;
    if (argc != 3 || argv[1][0] == '-') {
        (void)fputs("usage: divvy-share SHIM-DIRECTORY GPU-UUID\n", stderr); /* exiting anyway */
        return EXIT_USAGE;
    }
    log_init("divvy-share", LOG_NOTE);
    (void)signal(SIGPIPE, SIG_IGN); /* it outlives divvyd, and perhaps the reader of its log */
    fds_raise_limit();              /* each holder takes three descriptors */
    int r = arbiter_run(argv[1], argv[2], &e);
    if (r < 0)
        log_line(LOG_ERROR, "%s", e.text);
    return r == -EBUSY ? EXIT_DUPLICATE : r < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
