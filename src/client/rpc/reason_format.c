/* Formats reasons on the client from their structured form. */
#include "client/rpc/reason_format.h"

#include "base/cleanup.h"
#include "core/messages/reason.h"

static enum wording wording = WORDING_RELEASED;

void client_set_wording(enum wording w)
{
    wording = w;
}

/* Returns false if there are no facts, or if this version does not know one of their codes. */
static bool read_facts(json_t *facts, struct reason *ret)
{
    size_t count = json_array_size(facts);
    return count && reason_from_json(facts, ret, NULL) == 0 && ret->count == count;
}

/* Returns NULL if divvyd's text should be kept. */
static char *format_facts(json_t *facts, struct now now)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct reason r;
    if (!read_facts(facts, &r))
        return NULL;
    format_reason_as(&t, &r, wording, now);
    return t.len ? text_take(&t) : NULL;
}

void client_format_job_reason(struct job_view *v)
{
    v->wording = wording;
    if (v->reason)
        v->said = format_facts(json_object_get(v->json, "reason_facts"), clock_now());
    if (v->said)
        v->reason = v->said;
}

void client_format_why_reason(struct why_view *v)
{
    AUTO(text) struct text summary = TEXT_INIT;
    struct now now = clock_now();
    struct reason r;
    if (read_facts(v->facts, &r)) {
        format_wait_reason(&summary, v->id, &r, wording, now);
        v->summary = v->said = text_take(&summary);
    }
    for (size_t i = 0; i < v->term_count; i++) {
        struct why_term *term = &v->terms[i];
        term->said = format_facts(term->facts, now);
        if (term->said)
            term->text = term->said;
    }
}
