#include "client/command/advice.h"

#include <stdarg.h>
#include <unistd.h>

#include "client/command/subcommand.h"

bool advice_needs_terminal;

bool advice_is_wanted(void)
{
    return !advice_needs_terminal || isatty(STDERR_FILENO);
}

void advice_print(const char *fmt, ...)
{
    va_list ap;
    if (!advice_is_wanted())
        return;
    va_start(ap, fmt);
    auto_free char *words = text_vfmt(fmt, ap);
    va_end(ap);
    subcommand_note("%s", words);
}
