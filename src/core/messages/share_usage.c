/* Memory usage of a GPU share, compared with its limit. */
#include "core/messages/share_usage.h"

#include <string.h>

#include "base/cleanup.h"

void format_share_usage(struct text *t, uint64_t used_bytes, uint64_t share_limit_bytes)
{
    AUTO(text) struct text used = TEXT_INIT;
    AUTO(text) struct text limit = TEXT_INIT;
    text_add_size(&used, used_bytes);
    text_add_size(&limit, share_limit_bytes);
    /* Ignore an excess that disappears in rounding. */
    bool more = used_bytes > share_limit_bytes && strcmp(used.buf, limit.buf) != 0;
    text_addf(t, more ? "%s, over its limit of %s" : "%s of %s", used.buf, limit.buf);
}
