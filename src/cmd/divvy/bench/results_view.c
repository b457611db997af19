#include "cmd/divvy/bench/results_view.h"

#include <string.h>

#include "base/macros.h"
#include "base/strv.h"
#include "client/render/table.h"

#define FEW_RUNS 100u /* below this, p99 is the longest run */

void bench_add_number(struct text *t, double n)
{
    text_addf(t, n >= 99.95 ? "%.0f" : n >= 9.995 ? "%.1f" : n >= 0.1 ? "%.2f" : "%.2g", n);
}

void bench_add_latency(struct text *t, double ns)
{
    bench_add_number(t, ns / (ns >= 1e9 ? 1e9 : ns >= 1e6 ? 1e6 : 1e3));
    text_add(t, ns >= 1e9 ? "s" : ns >= 1e6 ? "ms" : "us");
}

void bench_add_heading(struct text *t, const struct bench_report *r)
{
    auto_free char *work =
        r->kernel ? text_fmt("%s kernel", r->kernel) : text_sanitize_for_terminal(r->command[0]);
    text_addf(t, "gpu%u (%s): %s, %u tenants, %g s per measurement", r->gpu->gpu.ordinal,
              gpu_model_short_name(&r->gpu->gpu.gpu_model), work, r->tenants,
              (double)r->duration_us / CLOCK_SECOND);
}

static char *describe_outcome(const struct bench_result *r)
{
    if (r->outcome == BENCH_MEASURED)
        return text_fmt("each tenant had %s", r->allocation);
    if (r->outcome == BENCH_FAILED && r->allocation[0])
        return text_fmt("failed with %s: %s", r->allocation, r->reason);
    return text_fmt("%s: %s", r->outcome == BENCH_FAILED ? "failed" : "unavailable", r->reason);
}

static void add_note(char ***notes, enum bench_mode m, const char *words)
{
    auto_free char *line = text_fmt("%s: %s", bench_mode_title(m), words);
    strv_add(notes, line);
}

char **bench_notes(const struct bench_report *r)
{
    char **notes = NULL;
    for (enum bench_mode m = BENCH_ALONE; m < BENCH_MODES; m++) {
        auto_free char *outcome = describe_outcome(&r->results[m]);
        char **caveats = bench_caveats(m, r->gpu, &r->results[m]);
        if (m != BENCH_ALONE)
            add_note(&notes, m, outcome);
        for (size_t i = 0; i < strv_count(caveats); i++)
            add_note(&notes, m, caveats[i]);
        strv_free(caveats);
    }
    return notes;
}

/* ---- text ---- */

static void add_cell(struct table *t, void (*format)(struct text *, double), double value)
{
    AUTO(text) struct text cell = TEXT_INIT;
    format(&cell, value);
    table_cell(t, cell.buf);
}

/* One number if the tenants agree to the digits shown, otherwise the lowest and the highest. */
static void add_range_cell(struct table *t, const struct bench_result *r)
{
    AUTO(text) struct text low = TEXT_INIT, high = TEXT_INIT;
    double least = r->tenants[0].per_second, most = least;
    for (uint32_t i = 1; i < r->tenant_count; i++) {
        least = r->tenants[i].per_second < least ? r->tenants[i].per_second : least;
        most = r->tenants[i].per_second > most ? r->tenants[i].per_second : most;
    }
    bench_add_number(&low, least);
    bench_add_number(&high, most);
    if (!text_same(low.buf, high.buf))
        text_addf(&low, "-%s", high.buf);
    table_cell(t, low.buf);
}

static double relative_total(const struct bench_report *r, enum bench_mode m)
{
    return r->results[m].total.per_second / r->results[BENCH_ALONE].total.per_second;
}

static void add_row(struct table *t, const struct bench_report *report, enum bench_mode m)
{
    const struct bench_result *r = &report->results[m];
    table_cell(t, bench_mode_title(m));
    add_range_cell(t, r);
    add_cell(t, bench_add_number, r->total.per_second);
    table_cellf(t, "%.2fx", relative_total(report, m));
    add_cell(t, bench_add_latency, r->total.p50_ns);
    add_cell(t, bench_add_latency, r->total.p99_ns);
    if (r->total.runs > 1)
        add_cell(t, bench_add_latency, r->total.stddev_ns);
    else
        table_cell(t, NULL);
    if (m != BENCH_ALONE)
        table_cellf(t, "%.2fx", bench_slowdown(r));
    else
        table_cell(t, NULL);
}

static void add_notes(struct text *t, const struct bench_report *report)
{
    bool few = false;
    char **notes = bench_notes(report);
    text_add(t,
             "\nEACH and TOTAL are runs per second. SLOWDOWN is caused by one noisy neighbour.\n");
    for (enum bench_mode m = BENCH_ALONE; m < BENCH_MODES; m++) {
        const struct bench_result *r = &report->results[m];
        few = few || (r->outcome == BENCH_MEASURED && r->total.runs < FEW_RUNS);
    }
    for (size_t i = 0; i < strv_count(notes); i++)
        text_addf(t, "%s\n", notes[i]);
    strv_free(notes);
    if (few)
        text_addf(t, "With fewer than %u runs, P99 is the longest run; raise --seconds.\n",
                  FEW_RUNS);
}

void bench_report_draw(const struct bench_report *r, const struct screen *screen, struct text *ret)
{
    static const char *const titles[] = { "EACH", "TOTAL",  "VS_ALONE", "P50",
                                          "P99",  "STDDEV", "SLOWDOWN" };
    AUTO(table) struct table t = TABLE_INIT;
    if (r->simulated)
        text_add(ret, BENCH_SIMULATED_TEXT "\n");
    bench_add_heading(ret, r);
    text_add(ret, "\n\n");
    table_column(&t, "MODE", 0);
    for (size_t i = 0; i < ARRAY_LEN(titles); i++)
        table_column(&t, titles[i], TABLE_RIGHT);
    for (enum bench_mode m = BENCH_ALONE; m < BENCH_MODES; m++)
        if (r->results[m].outcome == BENCH_MEASURED)
            add_row(&t, r, m);
    table_draw(&t, screen, ret);
    add_notes(ret, r);
}

/* ---- JSON ---- */

static json_t *figures_json(const struct bench_figures *f)
{
    json_t *j = json_object();
    json_put_u64(j, "runs", f->runs);
    json_put(j, "per_second", json_real(f->per_second));
    json_put(j, "mean_us", json_real(f->mean_ns / 1e3));
    json_put(j, "p50_us", json_real(f->p50_ns / 1e3));
    json_put(j, "p99_us", json_real(f->p99_ns / 1e3));
    json_put(j, "stddev_us", f->runs > 1 ? json_real(f->stddev_ns / 1e3) : json_null());
    return j;
}

static json_t *neighbour_json(const struct bench_result *r)
{
    json_t *j = json_object();
    json_put(j, "slowdown", json_real(bench_slowdown(r)));
    json_put(j, "quiet", figures_json(&r->quiet));
    json_put(j, "noisy", figures_json(&r->noisy));
    return j;
}

static json_t *result_json(const struct bench_report *report, enum bench_mode m)
{
    static const char *const outcomes[] = { "measured", "unavailable", "failed" };
    const struct bench_result *r = &report->results[m];
    json_t *j = json_object();
    json_put_text(j, "mode", bench_mode_name(m));
    json_put_text(j, "result", outcomes[r->outcome]);
    json_put_text(j, "reason", r->outcome == BENCH_MEASURED ? NULL : r->reason);
    json_put_text(j, "allocation", r->allocation[0] ? r->allocation : NULL);
    if (r->outcome != BENCH_MEASURED)
        return j;
    json_t *tenants = json_array();
    for (uint32_t i = 0; i < r->tenant_count; i++)
        json_add(tenants, figures_json(&r->tenants[i]));
    char **caveats = bench_caveats(m, report->gpu, r);
    json_put(j, "caveats", caveats ? json_strv(caveats) : json_array());
    strv_free(caveats);
    json_put(j, "under_mps", r->mps_known ? json_boolean(r->under_mps) : json_null());
    json_put(j, "tenants", tenants);
    json_put(j, "total", figures_json(&r->total));
    json_put(j, "vs_alone", json_real(relative_total(report, m)));
    json_put(j, "neighbour", m == BENCH_ALONE ? json_null() : neighbour_json(r));
    return j;
}

json_t *bench_report_to_json(const struct bench_report *r)
{
    json_t *j = json_object(), *modes = json_array();
    for (enum bench_mode m = BENCH_ALONE; m < BENCH_MODES; m++)
        json_add(modes, result_json(r, m));
    json_put_bool(j, "simulated", r->simulated);
    json_put_u64(j, "gpu", r->gpu->gpu.ordinal);
    json_put_text(j, "gpu_uuid", r->gpu->gpu.uuid);
    json_put_text(j, "gpu_name", r->gpu->gpu.gpu_model.name);
    json_put_text(j, "driver_version", r->driver_version);
    json_put_text(j, "kernel", r->kernel);
    json_put(j, "command", r->command ? json_strv(r->command) : json_null());
    json_put_u64(j, "tenants", r->tenants);
    json_put_i64(j, "duration_us", r->duration_us);
    json_put(j, "modes", modes);
    return j;
}
