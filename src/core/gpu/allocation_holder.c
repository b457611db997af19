#include "core/gpu/allocation_holder.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/parse/string_table.h"

static const char *const kind_words[] = { "none", "job", "lease", "foreign", "unknown" };

const char *holder_kind_name(enum holder_kind k)
{
    return kind_words[k];
}

enum holder_kind holder_kind_parse(const char *word)
{
    int i = STRING_TABLE_FIND(word, kind_words);
    return i < 0 ? HOLDER_UNKNOWN : (enum holder_kind)i;
}

bool holder_has_limit(const struct holder *h)
{
    return (h->kind == HOLDER_JOB || h->kind == HOLDER_LEASE) && h->until_boot_us;
}

bool holder_may_remain_at(const struct holder *h, int64_t at_boot_us)
{
    return h->kind != HOLDER_NOBODY && (!holder_has_limit(h) || h->until_boot_us > at_boot_us);
}

struct job_label job_label_of(uint64_t id, uint64_t array_id, uint32_t array_index)
{
    struct job_label label; /* large enough for both forms */
    if (array_id)
        (void)snprintf(label.text, sizeof label.text, "%" PRIu64 "_%" PRIu32, array_id,
                       array_index);
    else
        (void)snprintf(label.text, sizeof label.text, "%" PRIu64, id);
    return label;
}

void holder_add_text(struct text *t, const struct holder *h, struct now now)
{
    if (h->kind == HOLDER_NOBODY)
        return;
    if (h->kind == HOLDER_JOB || h->kind == HOLDER_LEASE)
        text_addf(t, "%s%s%s%s%s%s", h->kind == HOLDER_JOB ? "#" : "lease ",
                  job_label_of(h->job_id, h->array_id, h->array_index).text, h->user[0] ? " " : "",
                  h->user, h->name[0] ? " " : "", h->name);
    else
        text_addf(t, "pid %d%s%s, not a Divvy job", (int)h->pid, h->name[0] ? " " : "", h->name);
    if (h->since_boot_us > 0 && now.boot_us > h->since_boot_us) {
        text_add(t, ", ");
        text_add_duration(t, now.boot_us - h->since_boot_us);
    }
}
