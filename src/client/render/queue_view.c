/* Formats the job table of `divvy queue` and the job details of `divvy show`. */
#include "client/render/queue_view.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/location/id_prefix.h"
#include "base/macros.h"
#include "base/parse/shell_quote.h"
#include "client/render/job_name.h"
#include "client/render/job_status_message.h"
#include "client/render/load_view.h"
#include "client/render/share_format.h"
#include "client/render/table_fit.h"
#include "core/job/charge.h"
#include "core/job/job_array.h"
#include "core/job/job_field_table.h"
#include "core/job/job_time.h"
#include "core/messages/reason.h"
#include "core/messages/share_usage.h"
#include "core/job/output/job_notes.h"
#include "core/messages/size_reason.h"

#define REASON_COLUMNS_MIN ((size_t)20) /* as table_draw clips the last column */

static enum colour state_colour(enum job_state s)
{
    if (s == JOB_RUNNING || s == JOB_COMPLETED)
        return COLOUR_GOOD;
    if (s < JOB_RUNNING || s == JOB_ENDING)
        return COLOUR_WAIT;
    return COLOUR_BAD;
}

/* The time that a job has run, or has waited, adds up over its runs. */
static int64_t state_since(const struct job_view *v, int64_t now_wall_us)
{
    if (job_state_ended(v->state))
        return v->end_wall_us;
    int64_t run_us = job_view_run_us(v, now_wall_us);
    if (v->start_wall_us && v->state >= JOB_RUNNING)
        return now_wall_us - run_us;
    return v->submit_wall_us + run_us;
}

static const char *memory_kill_text(const struct job_view *v)
{
    /* Only a GPU memory kill has a reason, which gives the usage and the limit. */
    bool gpu = v->state == JOB_OOM && v->reason;
    return gpu ? "GPU memory limit exceeded" : "RAM limit exceeded";
}

/* Appends "exit 3", "killed by signal 9 (Killed)" and so on; nothing if the job has not ended. */
static void job_add_end(struct text *t, const struct job_view *v)
{
    const struct job_exit *x = &v->exit;
    switch (x->kind) {
    case EXIT_NONE:
        break;
    case EXIT_CODE:
        text_addf(t, "exit %d", x->value);
        break;
    case EXIT_SIGNAL:
        text_addf(t, "killed by signal %d (%s)", x->value, strsignal(x->value));
        break;
    case EXIT_OOM:
        text_add(t, memory_kill_text(v));
        break;
    case EXIT_TIMEOUT:
        text_add(t, "reached its time limit");
        if (v->limit_us) {
            text_add(t, " of ");
            text_add_limit(t, v->limit_us);
        }
        break;
    case EXIT_CANCELLED:
        text_add(t, "cancelled");
        break;
    case EXIT_NOT_STARTED:
        text_addf(t, "could not be started%s%s", x->text[0] ? ": " : "", x->text);
        break;
    case EXIT_LOST:
        text_addf(t, "exit status unknown%s%s", x->text[0] ? ": " : "", x->text);
        break;
    case EXIT_INTERRUPTED:
        text_add(t, x->text[0] ? x->text : "interrupted");
        break;
    }
}

/* Avoids "cancelled: cancelled by bob", "cancelled" for a preempted job, and a loss's cause twice. */
static void add_end_and_reason(struct text *t, const struct job_view *v)
{
    bool reason = v->reason && v->state != JOB_COMPLETED &&
                  !(v->state == JOB_LOST && v->exit.text[0] && strstr(v->reason, v->exit.text));
    bool has_cause = reason && (v->state == JOB_PREEMPTED || text_starts(v->reason, "cancelled"));
    if (!has_cause || v->exit.kind != EXIT_CANCELLED)
        job_add_end(t, v);
    if (reason)
        text_addf(t, "%s%s", t->len ? ": " : "", v->reason);
}

const char *job_reason_without_request(const struct job_view *v)
{
    AUTO(text) struct text begin = TEXT_INIT;
    text_add(&begin, "waiting for ");
    request_add_text(&begin, &v->request);
    text_add(&begin, ": ");
    return v->reason + (text_starts(v->reason, begin.buf) ? begin.len : 0);
}

static void add_preempted(struct text *t, const struct job_preempted *p, int64_t now_wall_us)
{
    if (p->times > 1)
        text_addf(t, "%u times, the last ", p->times);
    text_add(t, "at ");
    screen_add_timestamp(t, p->wall_us, now_wall_us);
    text_add(t, p->by ? " for " : "");
    job_preempted_add_by(t, p);
}

static void add_where_or_why(struct text *t, const struct job_view *v, int64_t now_wall_us)
{
    if (job_state_ended(v->state)) {
        add_end_and_reason(t, v);
        return;
    }
    if (v->nodes) {
        text_addf(t, "%s%s%s", v->nodes, v->reason ? "; " : "", v->reason ? v->reason : "");
        return;
    }
    if (v->place.count) {
        placement_add_text(t, &v->place);
        format_share_compute(t, ", ", &v->place.items[0].terms);
        if (v->state != JOB_STARTING && v->reason)
            text_addf(t, "; %s", v->reason);
        return;
    }
    if (v->state != JOB_PENDING && v->paused) { /* its reason has the GPU and the estimate */
        text_add(t, v->reason ? v->reason : "");
        return;
    }
    if (v->expected_start_wall_us) {
        text_add(t, "starts by ");
        screen_add_timestamp(t, v->expected_start_wall_us, now_wall_us);
        if (v->expected_placement && v->expected_placement[0])
            text_addf(t, " on %s", v->expected_placement);
    }
    if (v->reason)
        text_addf(t, "%s%s", t->len ? ": " : "", job_reason_without_request(v));
    if (v->preempted.times) {
        text_add(t, t->len ? "; preempted " : "preempted ");
        add_preempted(t, &v->preempted, now_wall_us);
    }
}

enum section { SECTION_HOLDS, SECTION_WAITS, SECTION_ENDED, SECTIONS };

static enum section section_of(const struct job_view *v)
{
    if (job_state_ended(v->state))
        return SECTION_ENDED;
    return v->state == JOB_PENDING && job_awaits_first_run(&v->facts) ? SECTION_WAITS
                                                                      : SECTION_HOLDS;
}

/* Only the amount: "2 GPUs", "3x1g.10gb" or "18G". */
static void add_brief_request(struct text *t, const struct request *r)
{
    const double gib = 1 << 30;
    bool is_per_task = r->kind == REQUEST_SLICES || r->kind == REQUEST_BY_SIZE;
    if (is_per_task && r->count > 1)
        text_addf(t, "%ux", r->count);
    if (r->kind == REQUEST_NOTHING)
        text_add(t, "no GPU");
    else if (r->kind == REQUEST_GPUS)
        text_addf(t, "%u GPU%s", r->count, r->count == 1 ? "" : "s");
    else if (r->kind == REQUEST_SLICES)
        text_add(t, r->profile);
    else if (r->mem_bytes)
        text_addf(t, "%.3gG", (double)r->mem_bytes / gib);
    else
        text_addf(t, "%.0f%%", r->compute_ppm * 100.0 / PPM);
}

void queue_table_add(struct queue_table *q, const struct job_view *v, int64_t now_wall_us)
{
    struct table *t = &q->parts[section_of(v)];
    AUTO(text) struct text asks = TEXT_INIT;
    AUTO(text) struct text since = TEXT_INIT;
    AUTO(text) struct text where = TEXT_INIT;
    AUTO(text) struct text id = TEXT_INIT;
    auto_free char *name = job_name_in_table(v, &q->screen);
    request_add_text(&asks, &v->request);
    job_view_add_node_count(&asks, v);
    screen_add_elapsed(&since, state_since(v, now_wall_us), now_wall_us);
    add_where_or_why(&where, v, now_wall_us);
    text_add(&id, id_prefix(""));
    job_view_add_id(&id, v);
    table_cell(t, id.buf);
    table_cell(t, v->user);
    table_cell(t, v->account);
    q->has_accounts |= v->account && !text_same(v->account, v->user);
    q->has_others |= v->uid != getuid();
    table_cell(t, name);
    table_cell(t, asks.buf);
    text_clear(&asks);
    add_brief_request(&asks, &v->request);
    job_view_add_node_count(&asks, v);
    table_cell(t, asks.buf);
    table_cell(t, job_state_word(v));
    table_set_colour(t, v->paused ? COLOUR_WAIT : state_colour(v->state));
    table_cell(t, since.buf);
    table_cell(t, where.buf);
}

enum { USER_COLUMN = 1, ACCOUNT_COLUMN, NAME_COLUMN, REQUEST_COLUMN, BRIEF_REQUEST_COLUMN };

static void add_columns(struct table *t)
{
    table_column(t, "ID", 0);
    table_column(t, "USER", TABLE_TRUNCATE);
    table_column(t, "ACCOUNT", TABLE_TRUNCATE);
    table_column(t, "NAME", TABLE_TRUNCATE | TABLE_ELIDE_COMMON);
    table_column(t, "REQUEST", TABLE_TRUNCATE_LAST);
    table_column(t, "REQUEST", TABLE_HIDDEN);
    table_column(t, "STATE", 0);
    table_column(t, "SINCE", 0);
    table_column(t, "WHERE / WHY", TABLE_CLIP);
}

void queue_table_init(struct queue_table *q, const struct screen *s)
{
    q->has_accounts = q->has_others = q->is_personal = false;
    q->screen = *s;
    for (size_t i = 0; i < SECTIONS; i++) {
        q->parts[i] = (struct table)TABLE_INIT;
        add_columns(&q->parts[i]);
    }
}

void queue_table_done(struct queue_table *q)
{
    for (size_t i = 0; i < SECTIONS; i++)
        table_done(&q->parts[i]);
}

/* True if the table is too wide even with only the beginning of each reason. */
static bool cuts_names(const struct table *t, size_t width)
{
    size_t reasons = table_column_width(t, t->column_count - 1);
    return width && table_width(t) - reasons + MIN_OF(reasons, REASON_COLUMNS_MIN) > width;
}

/* The names tell the jobs apart and the reasons answer the question, so the rest goes first. */
static void fit_columns(const struct queue_table *q, struct table *t, size_t width)
{
    if (q->is_personal || !q->has_accounts)
        t->flags[ACCOUNT_COLUMN] = TABLE_HIDDEN;
    if (q->is_personal)
        t->flags[USER_COLUMN] = TABLE_HIDDEN;
    table_fit_hide_constant(t, ACCOUNT_COLUMN, width);
    if (!q->has_others)
        table_fit_hide(t, USER_COLUMN, width);
    table_fit_omit_common(t, NAME_COLUMN, width);
    table_fit_hide_constant(t, REQUEST_COLUMN, width);
    if (t->flags[REQUEST_COLUMN] != TABLE_HIDDEN && cuts_names(t, width)) {
        t->flags[BRIEF_REQUEST_COLUMN] = t->flags[REQUEST_COLUMN];
        t->flags[REQUEST_COLUMN] = TABLE_HIDDEN;
    }
    if (cuts_names(t, width))
        t->flags[ACCOUNT_COLUMN] = TABLE_HIDDEN;
}

void queue_table_draw(struct queue_table *q, const struct screen *s, struct text *ret)
{
    struct table *all = &q->parts[0];
    for (size_t i = 1; i < SECTIONS; i++)
        table_take_rows(all, &q->parts[i]);
    fit_columns(q, all, s->width);
    table_draw(all, s, ret);
    if (s->tty && strstr(ret->buf, "…\n"))
        screen_add(s, ret, COLOUR_DIM, "For a whole reason: divvy why ID\n");
}

/* ---- one job ---- */

static void row(struct table *t, const char *what, const char *words)
{
    if (!words || !words[0])
        return;
    table_cell(t, what);
    table_cell(t, words);
}

static void row_time(struct table *t, const char *what, int64_t wall_us, int64_t now_wall_us)
{
    AUTO(text) struct text words = TEXT_INIT;
    if (!wall_us)
        return;
    screen_add_timestamp(&words, wall_us, now_wall_us);
    if (wall_us <= now_wall_us) {
        text_add(&words, ", ");
        screen_add_elapsed(&words, wall_us, now_wall_us);
        text_add(&words, " ago");
    }
    row(t, what, words.buf);
}

static void add_share_time(struct text *t, const struct job_view *v)
{
    struct reason_clause growth = job_limit_growth(v);
    format_clause(t, &growth, (struct now){});
}

static void add_default_time(struct text *t, const struct job_view *v)
{
    int64_t default_us = job_nominal_us(&v->facts);
    text_add(t, " (it has no --time");
    if (job_can_yield(&v->facts, v->booking)) {
        text_add(t, ", and can be stopped after ");
        if (v->booking)
            text_add(t, "its booking");
        else
            text_add_limit(t, default_us);
    }
    text_add(t, ")");
}

static void rows_request(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text who = TEXT_INIT;
    AUTO(text) struct text asks = TEXT_INIT;
    AUTO(text) struct text limit = TEXT_INIT;
    text_addf(&who, "%s (%u)", v->user, (unsigned)v->uid);
    if (v->account)
        text_addf(&who, ", account %s", v->account);
    if (v->qos && v->qos[0])
        text_addf(&who, ", QOS %s", v->qos);
    row(t, "user", who.buf);
    request_add_text(&asks, &v->request);
    job_view_add_node_count(&asks, v);
    if (v->request.spread)
        text_add(&asks, ", on different GPUs");
    text_add(&asks, v->request.exact || v->request.no_mig ? ", exactly" : "");
    text_add(&asks, v->request.or_7g ? ", or full slices" : "");
    row(t, "request", asks.buf);
    if (v->limit_us)
        text_add_limit(&limit, v->limit_us);
    else
        text_add(&limit, "none");
    if ((v->soft_time || job_can_yield(&v->facts, v->booking)) && !job_state_ended(v->state))
        add_default_time(&limit, v);
    if (v->bound_us)
        add_share_time(&limit, v);
    row(t, "time limit", limit.buf);
}

/* Marks a limit that was requested but that the kernel does not enforce. */
static void add_limit(struct text *t, const struct job_view *v, const char *words, int bit)
{
    text_addf(t, "%s%s", t->len ? ", " : "", words);
    if (v->enforced >= 0 && !(v->enforced & bit))
        text_add(t, " (not enforced)");
}

static const char *cpu_unit(uint64_t cpu_milli)
{
    return cpu_milli == 1000 ? "CPU" : "CPUs";
}

static void rows_limits(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text limits = TEXT_INIT;
    if (v->mem_bytes) {
        AUTO(text) struct text size = TEXT_INIT;
        text_add_size(&size, v->mem_bytes);
        text_add(&size, " of RAM");
        if (v->soft_mem)
            text_add(&size, " (more while the server has free RAM)");
        add_limit(&limits, v, size.buf, JOB_ENFORCES_MEMORY);
    }
    if (v->cpu_milli) {
        auto_free char *cpus = text_fmt("%g %s", v->cpu_milli / 1000.0, cpu_unit(v->cpu_milli));
        add_limit(&limits, v, cpus, JOB_ENFORCES_CPU);
    } else if (v->cpu_weight_milli) {
        text_addf(&limits, "%sidle CPUs (weight %.3g)", limits.len ? ", " : "",
                  v->cpu_weight_milli / 1000.0);
    }
    if (v->cpus && v->enforced >= 0) {
        auto_free char *near = text_fmt("CPUs %s", v->cpus);
        add_limit(&limits, v, near, JOB_ENFORCES_CPUS);
    }
    if (v->pids && v->enforced >= 0) {
        auto_free char *pids = text_fmt("%u processes", (unsigned)v->pids);
        add_limit(&limits, v, pids, JOB_ENFORCES_PIDS);
    }
    if (limits.len && v->tasks > 1)
        text_add(&limits, " for each task");
    row(t, "limits", limits.buf);
}

/* Less than a second is normal while a program starts. */
static void row_throttled(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text text = TEXT_INIT;
    if (v->exit.cpu_throttled_us < CLOCK_SECOND)
        return;
    text_add(&text, "for ");
    text_add_duration(&text, v->exit.cpu_throttled_us);
    text_add(&text, " by its CPU limit; raise --cpus, or use fewer threads");
    row(t, "throttled", text.buf);
}

static void add_usage(struct text *t, uint64_t ppm)
{
    text_addf(t, "; counts as %.2f GPUs toward fair-share usage", (double)ppm / PPM);
}

/* The RAM and CPUs that the scheduler counts for the job. */
static void row_needs(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text needs = TEXT_INIT;
    if (v->needs_mem_bytes) {
        text_add_size(&needs, v->needs_mem_bytes);
        text_add(&needs, " of RAM");
    }
    if (v->needs_cpu_milli)
        text_addf(&needs, "%s%.3g %s", needs.len ? " and " : "", (double)v->needs_cpu_milli / 1000,
                  cpu_unit(v->needs_cpu_milli));
    if (v->counts_as_ppm && v->account)
        add_usage(&needs, v->counts_as_ppm);
    row(t, "reserved", needs.len ? needs.buf : NULL);
}

static void row_sharing(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text has = TEXT_INIT;
    bool known = job_format_share_usage(&has, v);
    AUTO(text) struct text words = TEXT_INIT;
    text_addf(&words, "%s%s%s", format_sharing_mode(v->sharing), known ? "; it " : "",
              known ? has.buf : "");
    share_format_load(&words, "; ", v->share_load);
    row(t, "sharing", words.buf);
}

/* The size of a slice or GPU that a request by size gets varies with the load. */
static void row_granted(struct table *t, const struct job_view *v)
{
    if (v->request.kind != REQUEST_BY_SIZE || !v->place.count ||
        v->place.items[0].kind == ALLOCATION_SHARE)
        return;
    const struct placement_item *p = v->place.items;
    AUTO(text) struct text words = TEXT_INIT;
    uint64_t charged_ppm = v->counts_as_ppm ? v->counts_as_ppm : charge_dominant_ppm(&v->place);
    text_addf(&words, "%.0f%% of a GPU's compute and %.0f%% of its memory%s",
              p->compute_ppm * 100.0 / PPM, p->mem_ppm * 100.0 / PPM,
              v->place.count > 1 ? " for each task" : "");
    if (v->account)
        add_usage(&words, charged_ppm);
    row(t, "granted", words.buf);
}

static void rows_placement(struct table *t, const struct job_view *v)
{
    for (size_t i = 0; i < v->place.count; i++) {
        const struct placement_item *p = &v->place.items[i];
        AUTO(text) struct text words = TEXT_INIT;
        allocation_add_text(&words, &p->part);
        text_addf(&words, "  %s", p->uuid);
        if (v->tasks > 1)
            text_addf(&words, "  task %u", p->task);
        format_share_compute(&words, "  ", &p->terms);
        row(t, i ? "" : "placement", words.buf);
    }
    if (v->place.count)
        row(t, "size", size_reason_text(size_reason_parse(v->size_reason)));
    row(t, "nodes", v->nodes);
    row_granted(t, v);
    row(t, "GPU type", v->gpu_model);
    if (v->sharing) {
        row_sharing(t, v); /* jobs on a shared GPU are not isolated */
    } else if (v->isolation) {
        bool explain = !text_same(v->isolation, "none");
        const char *meaning = explain ? " (the job can open only its own GPUs)" : "";
        auto_free char *words = text_fmt("%s%s%s", v->isolation, v->isolation_why ? ": " : "",
                                         v->isolation_why ? v->isolation_why : meaning);
        row(t, "isolation", words);
    }
}

/* The rows "started" and "ended" cover only the job's last run. */
static void row_all_runs(struct table *t, const struct job_view *v, int64_t now_wall_us)
{
    AUTO(text) struct text total = TEXT_INIT;
    int64_t runs = json_get_integer(v->json, "runs");
    bool with_reruns = v->rerun.id && runs > 1 && job_state_ended(v->rerun.state);
    if (!with_reruns && !v->has_run && !v->off_gpu_us && !v->left_wall_us)
        return;
    text_add_duration(&total, with_reruns ? json_get_integer(v->json, "ended_runs_us")
                                          : job_view_run_us(v, now_wall_us));
    if (runs > 1 && (with_reruns || !v->rerun.id))
        text_addf(&total, " in %" PRId64 " runs%s", runs, with_reruns ? ", with its reruns" : "");
    row(t, "ran", total.buf);
}

static void rows_times(struct table *t, const struct job_view *v, int64_t now_wall_us)
{
    if (v->array_id) {
        auto_free char *tasks = v->array ? text_fmt("_[%s]", v->array) : text_dup("");
        auto_free char *array =
            text_fmt("%" PRIu64 "%s, this is job %" PRIu64, v->array_id, tasks, v->id);
        row(t, "array", array);
    }
    row(t, "after", v->dependency);
    row_time(t, "begins", v->begin_wall_us, now_wall_us);
    row_time(t, "deadline", v->deadline_wall_us, now_wall_us);
    row_time(t, "submitted", v->submit_wall_us, now_wall_us);
    if (!v->paused) { /* otherwise its reason says when it continues */
        row_time(t, "expected by", v->expected_start_wall_us, now_wall_us);
        row(t, "expected on", v->expected_placement);
    }
    row_time(t, "started", v->start_wall_us, now_wall_us);
    row_time(t, "ended", v->end_wall_us, now_wall_us);
    if (v->attempt > 1) {
        auto_free char *attempt = text_fmt("%u", (unsigned)v->attempt);
        row(t, "attempt", attempt);
    }
    row_all_runs(t, v, now_wall_us);
}

/* The generic fields of core/job/job_field_table.h. */
static void rows_fields(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    const char *what;
    for (size_t i = 0; (what = job_fields_show(v, &i, &words)); text_clear(&words))
        row(t, what, words.buf);
    row(t, "recall signal", v->recall_signal);
    row(t, "changed by", v->changed_by);
}

/* The reason of a pending job names its hold. */
static void row_later_hold(struct table *t, const struct job_view *v)
{
    if (!v->hold || (v->state == JOB_PENDING && !v->moving) || job_state_ended(v->state))
        return;
    row(t, "held",
        v->hold == JOB_HOLD_OPERATOR ? "by an operator, if it returns to the queue"
                                     : "if it returns to the queue");
}

/* Likewise for a pause. */
static void row_pause(struct table *t, const struct job_view *v)
{
    if (!v->paused || v->state == JOB_PENDING || v->reason)
        return;
    auto_free char *words =
        text_fmt("until divvy resume %s%s", id_prefix(""), job_label(&v->facts).text);
    row(t, "paused", words);
}

static void row_preempted(struct table *t, const struct job_view *v, int64_t now_wall_us)
{
    AUTO(text) struct text words = TEXT_INIT;
    if (!v->preempted.times)
        return;
    add_preempted(&words, &v->preempted, now_wall_us);
    row(t, "preempted", words.buf);
}

static void row_gpu_use(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text used = TEXT_INIT;
    const struct job_exit *x = &v->exit;
    if (!v->place.count || !v->start_wall_us || x->kind == EXIT_NONE)
        return;
    text_add(&used, "GPU memory ");
    if (x->gpu_mem_peak_bytes) {
        text_add(&used, "at most ");
        text_add_size(&used, x->gpu_mem_peak_bytes);
    } else {
        text_add(&used, "n/a (never seen on its GPU)");
    }
    if (x->gpu_load_known)
        text_addf(&used, ", busy for %u%% of the time%s", (unsigned)x->gpu_load_percent,
                  v->load_joint ? " " LOAD_JOINT_TEXT : "");
    else
        text_addf(&used, ", activity n/a%s",
                  v->place.items[0].kind == ALLOCATION_SLICE ? " (not reported for slices)" : "");
    row(t, "", used.buf);
}

static void rows_size_notes(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    row(t, "next time", v->suggested_request);
    if (v->request.auto_mem && v->state == JOB_COMPLETED && !v->exit.gpu_mem_peak_bytes)
        row(t, "note",
            "--gpu-mem auto measured nothing: the job used no GPU memory, ended too soon, or the "
            "driver does not report its use. To share a GPU, give a size");
    if (v->request.auto_mem && v->gpu_estimate.uneven)
        row(t, "note",
            "the tasks differ in size or ran out of memory, so --gpu-mem auto gives the waiting "
            "tasks whole GPUs");
    if (job_format_slice_timeout(&words, v))
        row(t, "note", words.buf);
    if (!v->request.mem_bytes || !v->place.count || v->place.items[0].kind == ALLOCATION_SHARE)
        return;
    uint64_t each_bytes = v->exit.gpu_mem_peak_bytes / v->place.count;
    if (each_bytes <= v->request.mem_bytes || v->request.auto_mem)
        return;
    auto_free char *note =
        text_fmt("it used more GPU memory than it requested, so it may fail on a "
                 "smaller slice; request --gpu-mem %" PRIu64 "G",
                 ((each_bytes - 1) >> 30) + 1);
    row(t, "note", note);
}

static void rows_end(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text end = TEXT_INIT;
    AUTO(text) struct text used = TEXT_INIT;
    if (v->state == JOB_OOM && v->reason)
        text_add(&end, "killed: GPU memory limit exceeded");
    else
        job_add_end(&end, v);
    if (end.len && v->tasks > 1 && v->exit.kind != EXIT_CANCELLED)
        text_addf(&end, " (task %d)", v->exit.task);
    row(t, "end", end.buf);
    if (v->exit.cpu_us) {
        if (v->exit.cpu_us < CLOCK_SECOND)
            text_addf(&used, "%.2fs", (double)v->exit.cpu_us / (double)CLOCK_SECOND);
        else
            text_add_duration(&used, v->exit.cpu_us);
        text_add(&used, " of CPU time");
    }
    if (v->exit.mem_peak_bytes) {
        text_add(&used, used.len ? ", at most " : "at most ");
        text_add_size(&used, v->exit.mem_peak_bytes);
        text_add(&used, " of RAM");
    }
    row(t, "used", used.buf);
    row_gpu_use(t, v);
}

/* `words` is a file name pattern, which expands to one file or to one per task. */
static void rows_file(struct table *t, const struct job_view *v, const char *label,
                      const char *words)
{
    for (uint32_t task = 0; words && task < (job_output_by_task(words) ? v->tasks : 1); task++) {
        auto_free char *of_array =
            job_array_output(words, v->array_id ? v->array_id : v->id, v->array_index);
        auto_free char *path = job_output_path(of_array, v->id, task);
        row(t, task ? "" : label, path);
    }
}

static void row_commit(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text words = TEXT_INIT;
    const json_t *git = json_object_get(v->json, "git");
    const json_t *modified = json_object_get(git, "modified");
    if (!json_get_text(git, "commit"))
        return;
    text_add(&words, json_get_text(git, "commit"));
    if (!json_is_false(modified))
        text_add(&words, json_is_true(modified) ? ", with modified files" : ", changes unknown");
    row(t, "commit", words.buf);
}

static void rows_private(struct table *t, const struct job_view *v)
{
    AUTO(text) struct text command = TEXT_INIT;
    for (size_t i = 0; v->argv && v->argv[i]; i++)
        shell_quote_args(&command, v->argv + i, 1);
    row(t, v->script ? "script" : "command", command.buf);
    text_clear(&command);
    if (job_name_add_params(&command, v))
        row(t, "params", command.buf + 1);
    row(t, "directory", v->cwd);
    row_commit(t, v);
    if (v->freeze)
        row(t, "frozen", v->freeze);
    rows_file(t, v, "output", v->output);
    rows_file(t, v, "errors", v->error);
}

void job_draw(const struct job_view *v, int64_t now_wall_us, const struct screen *s,
              struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    auto_free char *name = text_sanitize_for_terminal(v->name);
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    text_add(ret, id_prefix("#"));
    job_view_add_id(ret, v);
    text_addf(ret, " %s  ", name);
    screen_add(s, ret, v->paused ? COLOUR_WAIT : state_colour(v->state), job_state_word(v));
    text_add(ret, "\n");
    row(&t, "reason", v->reason);
    row_later_hold(&t, v);
    row_pause(&t, v);
    rows_request(&t, v);
    rows_fields(&t, v);
    row_needs(&t, v);
    rows_limits(&t, v);
    row_throttled(&t, v);
    rows_placement(&t, v);
    rows_times(&t, v, now_wall_us);
    row_preempted(&t, v, now_wall_us);
    rows_end(&t, v);
    rows_size_notes(&t, v);
    for (size_t i = 0; i < json_array_size(v->notes); i++)
        row(&t, "note", job_notes_at(v->notes, i).text);
    rows_private(&t, v);
    table_draw(&t, s, ret);
}
