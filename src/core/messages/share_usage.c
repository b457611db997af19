#include "core/messages/share_usage.h"

#include <string.h>

#include "base/cleanup.h"

void format_share_usage(struct text *t, uint64_t used_bytes, uint64_t share_limit_bytes)
{
    AUTO(text) struct text used = TEXT_INIT;
    AUTO(text) struct text promised = TEXT_INIT;
    text_add_size(&used, used_bytes);
    text_add_size(&promised, share_limit_bytes);
    /* What is rounded away is not worth a word. */
    bool more = used_bytes > share_limit_bytes && strcmp(used.buf, promised.buf) != 0;
    text_addf(t, more ? "%s, more than the %s promised" : "%s of %s", used.buf, promised.buf);
}
