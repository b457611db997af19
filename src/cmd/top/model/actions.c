#include "cmd/top/model/actions.h"

#include <inttypes.h>

#include "cmd/top/model/short_text.h"

static bool uses_marks(const struct model *m, enum action a)
{
    return m->mark_count && m->page == PAGE_JOBS && a != ACTION_LOGS && a != ACTION_SHELL;
}

static bool applies_to(const struct model *m, enum action a, const struct row *row)
{
    return uses_marks(m, a) ? model_is_marked(m, row->item) : item_same(row->item, m->selected);
}

static int check_row(const struct model *m, enum action a, const struct row *row, struct err *e)
{
    AUTO(text) struct text title = TEXT_INIT;
    row_add_title(&title, row);
    if (row->item.kind == ITEM_LEASE)
        return err_set(e, -EINVAL,
                       "This is a lease, not a job. To end it: divvy lease end %" PRIu64,
                       row->item.id);
    if (row->item.kind == ITEM_PROCESS)
        return err_set(e, -EINVAL, "Process %" PRIu64 " is not a Divvy job.", row->item.id);
    if (!row->mine && !server_state_is_operator(&m->server))
        return err_set(e, -EACCES, "%s belongs to %s.", title.buf, row->cells[COLUMN_USER]);
    if (a == ACTION_RELEASE && !row->held)
        return err_set(e, -EALREADY, "%s is not held%s.", title.buf,
                       row->paused ? ", but paused; divvy resume continues it" : "");
    if ((a == ACTION_LOGS || a == ACTION_SHELL) && row->waiting)
        return err_set(e, -EBUSY, "%s %s.", title.buf,
                       row->has_started ? "is between two runs" : "has not started");
    return 0;
}

int action_check(const struct model *m, enum action a, struct err *e)
{
    bool found = false;
    if (m->server.cluster && (a != ACTION_LOGS || m->server.cluster != CLUSTER_SLURM))
        return err_set(e, -EROFS, "The view of a cluster is read-only.");
    if (m->readonly && a != ACTION_LOGS)
        return err_set(e, -EROFS, "This key is disabled by --readonly.");
    if (!server_state_is_live(&m->server))
        return err_set(e, -EHOSTDOWN, "This needs divvyd, which does not answer.");
    for (size_t i = 0; i < m->rows.count; i++) {
        if (!applies_to(m, a, &m->rows.items[i]))
            continue;
        int r = check_row(m, a, &m->rows.items[i], e);
        if (r < 0)
            return r;
        found = true;
    }
    if (found || (a == ACTION_LOGS && m->selected.kind == ITEM_JOB))
        return 0; /* a job that has ended still has its log */
    if (m->selected.kind == ITEM_NONE)
        return err_set(e, -ENOENT, "No job is selected.");
    return err_set(e, -ENOENT, "It has ended, or the filter hides it.");
}

/* Returns how many of the jobs have never started. */
static uint64_t add_targets(const struct model *m, enum action a, bool waiting, struct targets *ret)
{
    uint64_t waiting_jobs = 0;
    for (size_t i = 0; i < m->rows.count; i++) {
        const struct row *row = &m->rows.items[i];
        if (row->waiting != waiting || !applies_to(m, a, row))
            continue;
        ARRAY_ROOM(ret->items, ret->alloc, ret->count + 1);
        /* The ID of an array's first task would select the whole array. */
        ret->items[ret->count++] =
            (struct target){ row->array_id ? row->array_id : row->item.id, text_dup(row->indices) };
        ret->jobs += row->jobs;
        ret->has_started |= row->has_started;
        waiting_jobs += row->has_started ? 0 : row->jobs;
    }
    return waiting_jobs;
}

static void describe_row(const struct model *m, const struct row *row, struct targets *ret)
{
    struct text title = TEXT_INIT, loss = TEXT_INIT;
    row_add_title(&title, row);
    text_addf(&title, " %s of %s", row->cells[COLUMN_NAME], row->cells[COLUMN_USER]);
    if (row->replica) {
        text_add(&loss, "It belongs to a service, which will start a replacement.");
    } else if (row->jobs > 1) {
        text_addf(&loss, "These %u tasks have not started. They leave the queue.", row->jobs);
    } else if (!row->has_started) {
        text_add(&loss, "It has not started. It loses its position in the queue.");
    } else if (!row->run_us) {
        text_add(&loss, "It is starting. Unsaved work is lost.");
    } else {
        text_add(&loss, "It has run for ");
        short_add_duration(&loss, row->run_us);
        for (size_t i = 0, found = 0; i < m->tiles.count; i++)
            if (item_same(m->tiles.items[i].item, row->item))
                text_addf(&loss, "%s%s", found++ ? ", " : " on ", m->tiles.items[i].address);
        text_add(&loss, ". Unsaved work is lost.");
    }
    ret->title = text_take(&title);
    ret->loss = text_take(&loss);
}

void action_targets(const struct model *m, enum action a, struct targets *ret)
{
    /* Queued jobs are first, so that none starts on a GPU that the others release. */
    uint64_t waiting = add_targets(m, a, true, ret);
    waiting += add_targets(m, a, false, ret);
    if (ret->count == 1) {
        describe_row(m, rows_find(&m->rows, uses_marks(m, a) ? m->marks[0] : m->selected), ret);
        return;
    }
    ret->title = text_fmt("%" PRIu64 " marked jobs", ret->jobs);
    ret->loss = text_fmt("%" PRIu64 " running, %" PRIu64 " waiting.%s", ret->jobs - waiting,
                         waiting, ret->jobs > waiting ? " Unsaved work is lost." : "");
}
