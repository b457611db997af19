/* The results as bar charts: throughput, latency and slowdown, with one row for each mode. */
#include "cmd/divvy/bench/results_view.h"

#include "base/macros.h"
#include "base/strv.h"
#include "client/render/table.h"

#define WIDTH 760
#define MARGIN 16
#define BAR_X 110
#define BAR_WIDTH 420
#define BAR_HEIGHT 16
#define LINE 22
#define LINE_COLUMNS 104
#define DARK "#1f5fa8"
#define LIGHT "#9cc1e8"

struct chart {
    const struct bench_report *report;
    struct text body;
    int y; /* the baseline of the last line */
};

static void add_escaped(struct text *t, const char *s)
{
    for (; *s; s++) {
        const char *entity = *s == '<' ? "&lt;" : *s == '>' ? "&gt;" : *s == '&' ? "&amp;" : NULL;
        if (entity)
            text_add(t, entity);
        else
            text_addn(t, s, 1);
    }
}

static void add_label(struct chart *c, int x, const char *attributes, const char *words)
{
    text_addf(&c->body, "<text x=\"%d\" y=\"%d\"%s>", x, c->y, attributes);
    add_escaped(&c->body, words);
    text_add(&c->body, "</text>\n");
}

static void add_line(struct chart *c, const char *attributes, const char *words)
{
    AUTO(text) struct text fitted = TEXT_INIT;
    text_add_truncated(&fitted, words, LINE_COLUMNS);
    c->y += LINE;
    add_label(c, MARGIN, attributes, fitted.buf);
}

/* `from` and `to` are fractions of the full width. */
static void add_bar(struct chart *c, double from, double to, const char *colour)
{
    text_addf(
        &c->body,
        "<rect x=\"%.1f\" y=\"%d\" width=\"%.1f\" height=\"%d\" fill=\"%s\" stroke=\"#fff\"/>\n",
        BAR_X + from * BAR_WIDTH, c->y - BAR_HEIGHT + 3, (to - from) * BAR_WIDTH, BAR_HEIGHT,
        colour);
}

/* One of the three charts. */
struct panel {
    const char *title;
    double (*length)(const struct bench_result *r); /* of the whole bar; 0: no row */
    void (*draw)(struct chart *c, const struct bench_result *r, double full, struct text *label);
};

static double throughput(const struct bench_result *r)
{
    return r->total.per_second;
}

static void draw_throughput(struct chart *c, const struct bench_result *r, double full,
                            struct text *label)
{
    double sum = 0;
    for (uint32_t i = 0; i < r->tenant_count; i++) {
        add_bar(c, sum / full, (sum + r->tenants[i].per_second) / full, DARK);
        sum += r->tenants[i].per_second;
    }
    bench_add_number(label, r->total.per_second);
}

static double latency(const struct bench_result *r)
{
    return r->total.p99_ns;
}

static void draw_latency(struct chart *c, const struct bench_result *r, double full,
                         struct text *label)
{
    add_bar(c, 0, r->total.p99_ns / full, LIGHT);
    add_bar(c, 0, r->total.p50_ns / full, DARK);
    bench_add_latency(label, r->total.p50_ns);
    text_add(label, " / ");
    bench_add_latency(label, r->total.p99_ns);
    if (r->total.runs > 1) {
        text_add(label, ", σ ");
        bench_add_latency(label, r->total.stddev_ns);
    }
}

static void draw_slowdown(struct chart *c, const struct bench_result *r, double full,
                          struct text *label)
{
    add_bar(c, 0, bench_slowdown(r) / full, DARK);
    text_addf(label, "%.2fx", bench_slowdown(r));
}

static double length_of(const struct panel *p, const struct bench_result *r)
{
    return r->outcome == BENCH_MEASURED ? p->length(r) : 0;
}

static void add_panel(struct chart *c, const struct panel *p)
{
    const struct bench_result *results = c->report->results;
    double full = 0;
    for (enum bench_mode m = BENCH_ALONE; m < BENCH_MODES; m++)
        full = length_of(p, &results[m]) > full ? length_of(p, &results[m]) : full;
    if (full <= 0)
        return;
    c->y += LINE / 2;
    add_line(c, " font-weight=\"bold\"", p->title);
    for (enum bench_mode m = BENCH_ALONE; m < BENCH_MODES; m++) {
        AUTO(text) struct text label = TEXT_INIT;
        double length = length_of(p, &results[m]);
        if (length <= 0)
            continue;
        add_line(c, "", bench_mode_title(m));
        p->draw(c, &results[m], full, &label);
        add_label(c, BAR_X + (int)(length / full * BAR_WIDTH) + 6, "", label.buf);
    }
}

static void add_notes(struct chart *c)
{
    char **notes = bench_notes(c->report);
    c->y += LINE / 2;
    for (size_t i = 0; i < strv_count(notes); i++)
        add_line(c, " fill=\"#555\" font-size=\"12\"", notes[i]);
    strv_free(notes);
}

void bench_report_add_svg(const struct bench_report *r, struct text *ret)
{
    static const struct panel panels[] = {
        { "Runs per second, one segment for each tenant (more is better)", throughput,
          draw_throughput },
        { "Latency, p50 / p99 (less is better)", latency, draw_latency },
        { "Slowdown by a noisy neighbour (1 is none)", bench_slowdown, draw_slowdown },
    };
    AUTO(text) struct text heading = TEXT_INIT;
    struct chart c = { .report = r, .body = TEXT_INIT };
    if (r->simulated)
        add_line(&c, " font-weight=\"bold\" fill=\"#b00020\"", BENCH_SIMULATED_TEXT);
    bench_add_heading(&heading, r);
    add_line(&c, "", heading.buf);
    for (size_t i = 0; i < ARRAY_LEN(panels); i++)
        add_panel(&c, &panels[i]);
    add_notes(&c);
    text_addf(ret,
              "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" "
              "viewBox=\"0 0 %d %d\" font-family=\"sans-serif\" font-size=\"13\">\n"
              "<rect width=\"100%%\" height=\"100%%\" fill=\"#fff\"/>\n%s</svg>\n",
              WIDTH, c.y + MARGIN, WIDTH, c.y + MARGIN, c.body.buf);
    text_done(&c.body);
}
