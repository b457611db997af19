#include "cmd/divvy/verify/verify_report.h"

#include <string.h>

#include "client/render/table.h"
#include "cmd/divvy/verify/verify_torch.h"

void verify_report_done(struct verify_report *r)
{
    for (int i = 0; i < VERIFY_ROW_COUNT; i++)
        verify_finding_done(&r->findings[i]);
}

static bool is_listed(const struct verify_report *r, enum verify_check i)
{
    if (i == VERIFY_OUTSIDE)
        return r->has_filter;
    if (i == VERIFY_PAUSE)
        return r->has_pause;
    if (verify_torch_is_check(i))
        return r->has_torch;
    return i < VERIFY_CHECK_COUNT || r->bundle;
}

/* That is no fault of the host, so it gets a remark instead of a row. */
static bool lacks_pause(const struct verify_report *r)
{
    return !verify_finding_applies(&r->findings[VERIFY_PAUSE]);
}

static const char *result_of(const struct verify_finding *f)
{
    return verify_finding_applies(f) ? verify_result_text(f->result) : "does not apply";
}

static json_t *finding_json(const struct verify_report *r, enum verify_check i)
{
    const struct verify_check_info *w = verify_check_info(i);
    const struct verify_finding *f = &r->findings[i];
    AUTO(text) struct text seen = TEXT_INIT;
    json_t *one = json_object();
    verify_finding_add_text(&seen, f);
    json_put_text(one, "id", w->id);
    json_put_text(one, "promise", w->guarantee);
    json_put_text(one, "page", w->page);
    json_put_text(one, "result", result_of(f));
    json_put_text(one, "seen", seen.buf);
    json_put(one, "parts", json_strv(f->parts));
    json_put(one, "broken", json_strv(f->broken));
    json_put(one, "not_proved", json_strv(f->missed));
    return one;
}

json_t *verify_report_checks(const struct verify_report *r)
{
    json_t *list = json_array();
    for (enum verify_check i = 0; i < VERIFY_ROW_COUNT; i++)
        if (is_listed(r, i))
            json_add(list, finding_json(r, i));
    return list;
}

static int print_json(const struct verify_report *r)
{
    auto_json json_t *j = json_object();
    json_put(j, "promises", verify_report_checks(r));
    json_put(j, "kernel", finding_json(r, VERIFY_KERNEL));
    if (lacks_pause(r))
        json_put(j, "pause", finding_json(r, VERIFY_PAUSE));
    if (r->bundle)
        json_put_text(j, "bundle", r->bundle);
    return subcommand_print_json(j);
}

static void add_row(struct table *t, const struct verify_report *r, enum verify_check i)
{
    const struct verify_check_info *w = verify_check_info(i);
    const struct verify_finding *f = &r->findings[i];
    AUTO(text) struct text seen = TEXT_INIT;
    verify_finding_add_text(&seen, f);
    bool of_job = i < VERIFY_SESSION && !verify_torch_is_check(i);
    auto_free char *sentence = text_fmt("%s%s", r->bundle && of_job ? "a job " : "", w->guarantee);
    table_cell(t, w->id);
    table_cell(t, sentence);
    if (!r->bundle) /* its longer rows leave no room */
        table_cell(t, strrchr(w->page, '/') + 1);
    table_cell(t, result_of(f));
    if (verify_finding_applies(f))
        table_set_colour(t, f->result == VERIFY_PROVED   ? COLOUR_GOOD
                            : f->result == VERIFY_BROKEN ? COLOUR_BAD
                                                         : COLOUR_WAIT);
    table_cell(t, seen.buf);
}

static void note_pause(const struct verify_report *r)
{
    AUTO(text) struct text why = TEXT_INIT;
    verify_finding_add_text(&why, &r->findings[VERIFY_PAUSE]);
    subcommand_note("a paused job cannot leave its GPU: %s", why.buf);
}

static int print_table(const struct session *s, const struct verify_report *r)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text out = TEXT_INIT;
    table_column(&t, "CHECK", 0);
    table_column(&t, r->bundle ? "GUARANTEE" : "A JOB ON A GPU", 0);
    if (!r->bundle)
        table_column(&t, "PAGE", 0);
    table_column(&t, "RESULT", 0);
    table_column(&t, "SEEN", TABLE_BELOW);
    for (enum verify_check i = 0; i < VERIFY_ROW_COUNT; i++)
        if (is_listed(r, i))
            add_row(&t, r, i);
    table_draw(&t, &s->screen, &out);
    int status = subcommand_print(&out);
    if (lacks_pause(r))
        note_pause(r);
    return status;
}

static bool is_inconclusive(enum verify_check check, const struct verify_finding *f)
{
    bool lacks_only_runtime = check == VERIFY_SHIM && f->parts; /* a host need not have PyTorch */
    return f->result == VERIFY_NOT_PROVED && !lacks_only_runtime;
}

int verify_report_print(const struct session *s, const struct verify_report *r)
{
    bool broken = false, inconclusive = false;
    int status = s->json ? print_json(r) : print_table(s, r);
    for (enum verify_check i = 0; i < VERIFY_ROW_COUNT; i++) {
        const struct verify_finding *f = &r->findings[i];
        if (!is_listed(r, i) || !verify_finding_applies(f))
            continue;
        broken = broken || f->result == VERIFY_BROKEN;
        inconclusive = inconclusive || is_inconclusive(i, f);
    }
    if (status != STATUS_OK)
        return status;
    return broken ? VERIFY_STATUS_BROKEN : inconclusive ? VERIFY_STATUS_NOT_PROVED : STATUS_OK;
}
