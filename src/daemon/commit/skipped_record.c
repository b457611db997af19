#include "daemon/commit/skipped_record.h"

#include <errno.h>

#include "base/log.h"
#include "daemon/daemon.h"
#include "daemon/store/key_value.h"

int record_skip(struct daemon *d, const char *meta_key, struct err *e)
{
    if (!d->event)
        return -EILSEQ;
    log_line(LOG_ERROR, "skipping a damaged record of %s/divvy.db: %s", d->paths.state, e->text);
    if (meta_key && commit_begin_write(d))
        (void)store_delete_meta(d->store, meta_key, NULL); /* the commit reports a failure */
    *e = (struct err)ERR_INIT;
    return 0;
}
