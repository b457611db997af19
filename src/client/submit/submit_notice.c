#include "client/submit/submit_notice.h"

#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/text.h"
#include "client/command/advice.h"

#define BENEFICIARIES " for a booking, a scheduled service, maintenance or an earlier reservation"

static const struct {
    const char *full, *brief;
} phrases[] = {
    { " (a job with a short --time starts sooner). Without --time, the job",
      "; without --time, it" },
    { "; a job with a short --time starts sooner. Without --time, the job",
      "; without --time, it" },
    { ", or after your booking," BENEFICIARIES, " or your booking" },
    { BENEFICIARIES, "" },
};

void submit_notice_print(const char *note)
{
    if (!note)
        return;
    auto_free char *words = text_dup(note);
    for (size_t i = 0; isatty(STDERR_FILENO) && i < ARRAY_LEN(phrases); i++) {
        const char *found = strstr(words, phrases[i].full);
        if (!found)
            continue;
        auto_free char *old = words;
        words = text_fmt("%.*s%s%s", (int)(found - old), old, phrases[i].brief,
                         found + strlen(phrases[i].full));
    }
    advice_print("%s", words);
}

void submit_notice_print_hint(const char *hint)
{
    if (hint && isatty(STDERR_FILENO))
        advice_print("%s", hint);
}
