#include "core/messages/share_usage.h"

#include <string.h>

#include "base/cleanup.h"

void words_add_share(struct text *t, uint64_t used_bytes, uint64_t promised_bytes)
{
    AUTO(text) struct text used = TEXT_INIT;
    AUTO(text) struct text promised = TEXT_INIT;
    text_add_size(&used, used_bytes);
    text_add_size(&promised, promised_bytes);
    /* What is rounded away is not worth a word. */
    bool more = used_bytes > promised_bytes && strcmp(used.buf, promised.buf) != 0;
    text_addf(t, more ? "%s, more than the %s promised" : "%s of %s", used.buf, promised.buf);
}
