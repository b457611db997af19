/* Formats a reason clause by clause, and provides the values that the templates use. */
#include "core/messages/reason.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "base/macros.h"
#include "base/cleanup.h"
#include "core/gpu/gpu_model_match.h"
#include "core/messages/health.h"
#include "core/messages/texts.h"

/* Sizes are shown to a tenth of a GiB. */
#define LOOKS_EQUAL_BYTES ((UINT64_C(1) << 30) / 10)

struct formatter {
    const struct reason *reason;
    const struct reason_clause *clause; /* the present one; it points into `reason` */
    const char *server;                 /* "gpu02:" or "", for the job IDs in suggested commands */
    struct reader reader;
    struct now now;
    uint32_t listed_gpus; /* by {next_gpu} */
};

static void add_clause(struct text *t, struct formatter *f, const char *template);

static bool is_chinese(const struct formatter *f)
{
    return f->reader.language == LANGUAGE_CHINESE;
}

static const char *template_of(const struct formatter *f)
{
    return reason_texts[f->clause->code][f->reader.language];
}

/* ---- neighbouring clauses ---- */

/* Returns the clause at this distance from the present one, or an empty clause. */
static const struct reason_clause *neighbour(const struct formatter *f, ptrdiff_t distance)
{
    static const struct reason_clause none;
    ptrdiff_t i = f->clause - f->reason->clauses + distance;
    return i >= 0 && i < (ptrdiff_t)f->reason->count ? &f->reason->clauses[i] : &none;
}

/* An item is part of a list in the sentence of an earlier clause. */
static bool is_item(enum reason_code code)
{
    return code == REASON_GPU_FITS || code == REASON_GPU_TYPE || code == REASON_PROFILES ||
           code == REASON_ALLOCATION_USED;
}

static uint32_t count_items(const struct formatter *f)
{
    uint32_t n = 0;
    while (is_item(neighbour(f, n + 1)->code))
        n++;
    return n;
}

/* A NULL template stands for that of each item. */
static void add_list(struct text *t, const struct formatter *f, const char *template)
{
    static const char *const commas[LANGUAGES] = { ", ", "、" };
    static const char *const semicolons[LANGUAGES] = { "; ", "；" };
    const char *const *separators = f->clause->code == REASON_UNKNOWN_PROFILE ? semicolons : commas;
    struct formatter item = *f;
    while (is_item(neighbour(&item, 1)->code)) {
        text_add(t, item.clause++ == f->clause ? "" : separators[f->reader.language]);
        add_clause(t, &item, template ? template : template_of(&item));
    }
}

static void add_items(struct text *t, void *arg)
{
    add_list(t, arg, NULL);
}

static void add_item_texts(struct text *t, void *arg)
{
    add_list(t, arg, "{text}");
}

/* True if the clause continues what the previous one says about its GPU. */
static bool continues_gpu(const struct formatter *f)
{
    enum reason_code before = neighbour(f, -1)->code;
    if (neighbour(f, -1)->gpu != f->clause->gpu)
        return false;
    if (f->clause->code != REASON_GPU_HELD)
        return before == REASON_GPU_USED;
    return before == REASON_GPU_SHARED || before == REASON_GPU_COMPUTE ||
           before == REASON_GPU_UNSCHEDULED || before == REASON_GPU_GUARANTEED ||
           before == REASON_GPU_ONE_USER || before == REASON_GPU_MPS_FULL ||
           before == REASON_GPU_EXCLUSIVE || before == REASON_GPU_BATCH_FULL;
}

static void add_next_gpu(struct text *t, void *arg)
{
    struct formatter *f = arg;
    static const char *const marks[LANGUAGES][2] = { { ": ", "; " }, { "：", "；" } };
    text_addf(t, "%sgpu%" PRIu64, marks[f->reader.language][f->listed_gpus++ > 0], f->clause->gpu);
}

/* ---- jobs, holders and limits ---- */

static void add_job(struct text *t, void *arg)
{
    const struct reason_clause *c = ((struct formatter *)arg)->clause;
    text_add(t, job_label_of(c->job, c->array_id, c->array_index).text);
}

static void add_holder_id(struct text *t, void *arg)
{
    const struct reason_clause *c = ((struct formatter *)arg)->clause;
    if (c->holder.kind == HOLDER_JOB)
        text_addf(t, "#%s", job_label_of(c->holder.job_id, c->array_id, c->array_index).text);
    else
        text_addf(t, "%s %" PRIu64, is_chinese(arg) ? "租约" : "lease", c->holder.lease_id);
}

/* The holder is named as an array task only if the clause says so. */
static void add_holder(struct text *t, void *arg)
{
    const struct reason_clause *c = ((struct formatter *)arg)->clause;
    struct holder holder = c->holder;
    holder.array_id = c->array_id;
    holder.array_index = c->array_index;
    if (is_chinese(arg))
        add_clause(t, arg, chinese_holder_text);
    else
        holder_add_text(t, &holder, (struct now){});
}

static void add_scope_and_limit(struct text *t, void *arg)
{
    struct formatter *f = arg;
    add_clause(t, f, scope_texts[f->clause->scope][f->reader.language]);
    add_clause(t, f, limit_texts[f->clause->limit][f->reader.language]);
}

static void add_signal(struct text *t, void *arg)
{
    text_add(t, strsignal((int)((struct formatter *)arg)->clause->count));
}

static void add_xid(struct text *t, void *arg)
{
    format_fault(t, FAULT_XID, ((struct formatter *)arg)->clause->count);
}

static void add_fault(struct text *t, void *arg)
{
    const struct formatter *f = arg;
    format_health_clause(t, f->reader.language, f->clause);
}

/* ---- requests ---- */

static void add_chinese_request(struct text *t, const struct formatter *f, const struct request *r,
                                const char *template)
{
    template_expand(
        t, template,
        TEMPLATE_VALUES(
            { "any", .number = r->kind != REQUEST_NOTHING },
            { "whole", .number = r->kind == REQUEST_GPUS },
            { "by_size", .number = r->kind == REQUEST_BY_SIZE }, { "count", .number = r->count },
            { "profile", .text = r->profile }, { "bytes", .number = r->mem_bytes },
            { "compute", .number = r->compute_ppm }, { "mps", .number = r->mps },
            { "no_shim", .number = r->no_shim }, { "min_bytes", .number = r->mem_min_bytes },
            { "dedicated", .number = r->dedicated }, { "auto", .number = r->auto_mem },
            { "type", .text = r->gpu }),
        f->reader, f->now, NULL);
}

/* REASON_FEW_SLICES names one slice, and REASON_TOO_LARGE the memory of one GPU. */
static void add_request(struct text *t, void *arg)
{
    const struct formatter *f = arg;
    struct request request = f->clause->request;
    if (f->clause->code == REASON_FEW_SLICES)
        request.count = 1;
    if (f->clause->code == REASON_TOO_LARGE && request.mem_min_bytes) {
        request.kind = REQUEST_BY_SIZE;
        request.mem_bytes = request.mem_min_bytes;
        request.mem_min_bytes = 0;
    }
    if (is_chinese(f))
        add_chinese_request(t, f, &request, chinese_request_text);
    else
        request_add_text(t, &request);
}

static void add_constraints(struct text *t, void *arg)
{
    const struct formatter *f = arg;
    if (is_chinese(f))
        add_chinese_request(t, f, &f->clause->request, chinese_constraints_text);
    else
        request_add_constraints(t, &f->clause->request);
}

/* ---- clauses ---- */

#define CLAUSE_VALUES_MAX 80

struct clause_values {
    struct template_value list[CLAUSE_VALUES_MAX];
    size_t count;
};

static void append_values(struct clause_values *all, const struct template_value *values,
                          size_t count)
{
    assert(all->count + count < CLAUSE_VALUES_MAX);
    memcpy(all->list + all->count, values, count * sizeof *values);
    all->count += count;
}

/* The facts of the clause. */
static void list_facts(struct clause_values *all, const struct formatter *f)
{
    const struct reason_clause *c = f->clause;
    const struct request *r = &c->request;
    const struct holder *h = &c->holder;
    bool names_gpus = r->gpu[0] && gpu_patterns_name_gpus(r->gpu);
    const struct template_value values[] = {
        { "gpu", .number = c->gpu },
        { "count", .number = c->count },
        { "requested", .number = c->requested },
        { "used", .number = c->used },
        { "max", .number = c->max },
        { "each", .number = c->each },
        { "from", .us = c->from_wall_us },
        { "until", .us = c->until_wall_us },
        { "length", .us = c->length_us },
        { "text", .text = c->text },
        { "name", .text = c->name },
        { "user", .text = c->user },
        { "profile", .text = c->profile },
        { "job", .number = c->job, .add = add_job }, /* "62", or "60_2" for an array task */
        { "holder", .number = h->kind != HOLDER_NOBODY, .add = add_holder },
        { "holder.id", .number = h->kind == HOLDER_JOB || h->kind == HOLDER_LEASE,
          .add = add_holder_id },
        { "holder.kind", .text = holder_kind_name(h->kind) },
        { "holder.user", .text = h->user },
        { "holder.name", .text = h->name },
        { "holder.who",
          .text = h->user[0] || h->kind == HOLDER_JOB ? h->user : h->name }, /* a pod */
        { "holder.pid", .number = (uint64_t)h->pid },
        { "request", .number = r->kind != REQUEST_NOTHING, .add = add_request },
        { "request.count", .number = r->count },
        { "request.whole", .number = r->kind == REQUEST_GPUS },
        { "request.spread", .number = r->spread },
        { "request.type", .text = r->gpu },
        { "request.profile", .text = r->profile },
        { "request.min_bytes", .number = r->mem_min_bytes },
        { "request.names_gpus", .number = names_gpus },
        { "request.constrained", .number = names_gpus || r->mem_min_bytes },
        { "request.splits_instance", .number = strchr(r->profile, 'c') != NULL }, /* 1c.3g.40gb */
        { "request.constraints", .add = add_constraints },
    };
    append_values(all, values, ARRAY_LEN(values));
}

/* Its place in the reason. */
static void list_context(struct clause_values *all, const struct formatter *f)
{
    const struct reason_clause *c = f->clause, *before = neighbour(f, -1), *next = neighbour(f, 1);
    bool begins = !before->code || before->code == REASON_BECAUSE || before->code == REASON_ALSO;
    bool later_term = neighbour(f, -2)->code != REASON_NONE;
    const struct template_value values[] = {
        { "previous", .text = begins ? "" : reason_code_name(before->code) },
        { "next", .text = next->code ? reason_code_name(next->code) : "" },
        { "next_gpu", .add = add_next_gpu }, /* ": gpu0" for the first, then "; gpu1" */
        { "same_gpu", .number = continues_gpu(f) },
        { "items", .number = count_items(f), .add = add_items },
        { "item_texts", .add = add_item_texts },
        { "item_gpu", .number = next->gpu },
        { "later_term", .number = later_term },
        { "any_term", .number = f->reason->clauses[0].code == REASON_DEPENDENCY_ANY },
        { "same_verb", .number = later_term && !c->from_wall_us == !before->from_wall_us },
    };
    append_values(all, values, ARRAY_LEN(values));
}

static bool leaves_last_gpu(const struct reason_clause *c)
{
    return c->scope == SCOPE_LONG && c->user[0] && c->name[0];
}

/* Values that follow from the facts. */
static void list_derived(struct clause_values *all, const struct formatter *f)
{
    const struct reason_clause *c = f->clause;
    const struct request *r = &c->request;
    uint64_t bytes = r->mem_min_bytes ? r->mem_min_bytes : r->mem_bytes;
    const struct template_value values[] = {
        { "free", .number = c->max > c->used ? c->max - c->used : 0 },
        { "rest", .number = c->max < PPM ? PPM - c->max : 0 },
        { "barely_more",
          .number = bytes > c->max && bytes - c->max < LOOKS_EQUAL_BYTES ? bytes : 0 },
        { "latest_start", .us = c->until_wall_us - c->length_us },
        { "retry_in", .us = c->from_wall_us - f->now.wall_us + CLOCK_SECOND },
        { "whole_minutes", .us = c->length_us / CLOCK_MINUTE * CLOCK_MINUTE },
        { "limits_gpus", .number = c->limit == LIMIT_GPUS },
        { "limits_submits", .number = c->limit == LIMIT_SUBMITS },
        { "limits_pending", .number = c->limit == LIMIT_PENDING },
        { "limits_time", .number = c->limit == LIMIT_TIME },
        { "long", .number = c->scope == SCOPE_LONG },
        { "long_jobs", .number = c->scope == SCOPE_LONG && (c->user[0] || c->name[0]) },
        { "server", .text = f->server },
        { "last_gpu", .number = leaves_last_gpu(c) },
        { "rule", .add = add_scope_and_limit },
        { "signal", .add = add_signal },
        { "xid", .add = add_xid },
        { "fault", .add = add_fault },
    };
    append_values(all, values, ARRAY_LEN(values));
}

static void add_clause(struct text *t, struct formatter *f, const char *template)
{
    struct clause_values all = {};
    list_facts(&all, f);
    list_context(&all, f);
    list_derived(&all, f);
    template_expand(t, template, all.list, f->reader, f->now, f);
}

static void add_clauses(struct text *t, struct formatter *f)
{
    const struct reason *r = f->reason;
    for (f->clause = r->clauses; f->clause < r->clauses + r->count; f->clause++)
        if (f->clause == r->clauses || !is_item(f->clause->code))
            add_clause(t, f, template_of(f));
}

void format_reason_on(struct text *t, const char *server, const struct reason *r, struct now now)
{
    add_clauses(t, &(struct formatter){ .reason = r, .server = server, .now = now });
}

void format_reason_for(struct text *t, struct reader reader, const struct reason *r, struct now now)
{
    add_clauses(t, &(struct formatter){ .reason = r, .server = "", .reader = reader, .now = now });
}

void format_reason(struct text *t, const struct reason *r, struct now now)
{
    format_reason_on(t, "", r, now);
}

void format_wait_predicate(struct text *t, const char *reason)
{
    if (text_starts(reason, "waiting ") || text_starts(reason, "paused until "))
        text_addf(t, "is %s", reason);
    else
        text_addf(t, "is waiting%s%s", reason[0] ? ": " : "", reason);
}

void format_wait_reason(struct text *t, const char *server, const char *label,
                        const struct reason *r, struct now now)
{
    AUTO(text) struct text why = TEXT_INIT;
    format_reason_on(&why, server, r, now);
    text_addf(t, "#%s ", label);
    if (!why.len)
        text_add(t, "is waiting for its turn");
    else if (text_starts(why.buf, "requests "))
        text_add(t, why.buf);
    else
        format_wait_predicate(t, why.buf);
}

void format_clause(struct text *t, const struct reason_clause *c, struct now now)
{
    struct reason r = {};
    reason_add(&r, c);
    format_reason(t, &r, now);
}

void format_reason_to_buffer(char *ret, size_t size, const struct reason *r, struct now now)
{
    AUTO(text) struct text t = TEXT_INIT;
    format_reason(&t, r, now);
    text_fit(ret, size, t.buf);
}

int format_reason_to_err(struct err *e, int code, const struct reason *r, struct now now)
{
    AUTO(text) struct text t = TEXT_INIT;
    format_reason(&t, r, now);
    return err_set(e, code, "%s", t.buf);
}
