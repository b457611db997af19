#include "daemon/jobs/saved_preemptions.h"

#include <stdlib.h>

#include "base/parse/json_fields.h"
#include "core/sched/preemption_backoff.h"
#include "daemon/jobs/internal.h"
#include "daemon/store/key_value.h"

#define KEY "preemptions" /* {"boot", "list"} */

void saved_preemptions_restore(struct daemon *d)
{
    auto_json json_t *stored = NULL;
    (void)store_meta_json(d->store, KEY, KEY, &stored, NULL); /* a damaged record is empty */
    d->jobs->preemptions_serial = 0;
    if (stored && text_same(json_get_text(stored, "boot"), clock_boot_id()))
        sched_restore_preemptions(d->sched, json_object_get(stored, "list"), clock_now().boot_us);
}

void saved_preemptions_update(struct daemon *d)
{
    uint64_t serial = sched_preemptions_serial(d->sched);
    if (serial == d->jobs->preemptions_serial || !commit_begin_write(d))
        return;
    d->jobs->preemptions_serial = serial;
    auto_json json_t *record = json_object();
    json_put_text(record, "boot", clock_boot_id());
    json_put(record, "list", sched_save_preemptions(d->sched));
    auto_free char *text = json_dumps(record, JSON_COMPACT);
    (void)store_set_meta(d->store, KEY, text, NULL); /* the commit reports a failure */
}
