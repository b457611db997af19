#include "cmd/top/view/frame.h"

#include "cmd/top/view/footer.h"
#include "cmd/top/view/gpu_map.h"
#include "cmd/top/view/job_list.h"
#include "cmd/top/view/pages.h"
#include "cmd/top/view/summary.h"

#define MAP_WIDTH_MIN 52
#define MAP_HEIGHT_MIN 12
#define MAP_PERCENT 40 /* of the lines, at most */
#define PANEL_LINES 12
#define UNLIMITED 100000

static void draw_document(struct model *m, struct canvas *c)
{
    static void (*const pages[])(const struct model *, struct canvas *) = {
        [PAGE_GPUS] = page_draw_gpus,         [PAGE_USERS] = page_draw_users,
        [PAGE_SERVICES] = page_draw_services, [PAGE_DETAILS] = page_draw_details,
        [PAGE_WHY] = page_draw_why,           [PAGE_HELP] = page_draw_help,
    };
    AUTO(canvas) struct canvas page = canvas_make(c->width, 0, c->charset);
    int lines = c->height - 3;
    pages[m->page](m, &page);
    if (m->page_scroll > page.height - lines)
        m->page_scroll = page.height > lines ? page.height - lines : 0;
    canvas_copy(c, 2, &page, m->page_scroll, lines);
    if (page.height > lines) {
        auto_free char *position =
            text_fmt("lines %d-%d of %d", m->page_scroll + 1, m->page_scroll + lines, page.height);
        (void)canvas_put_right(c, c->width, 1, STYLE_DIM, position);
    }
}

static void draw_panel(const struct model *m, struct canvas *c, int y)
{
    AUTO(canvas) struct canvas page = canvas_make(c->width, 0, c->charset);
    AUTO(text) struct text title = TEXT_INIT;
    const struct row *row = model_selected_row(m);
    canvas_fill(c, 0, y, c->width, STYLE_DIM, "─");
    if (!row)
        return;
    text_add(&title, row->waiting ? " why " : " ");
    row_add_title(&title, row);
    text_addf(&title, " %s ", row->cells[COLUMN_NAME]);
    (void)canvas_put(c, 2, y, c->width - 4, STYLE_STRONG, title.buf);
    page_draw_why(m, &page);
    canvas_copy(c, y + 1, &page, 0, PANEL_LINES);
    if (page.height > PANEL_LINES)
        (void)canvas_put_right(c, c->width - 2, y, STYLE_DIM, " w shows all ");
}

/* Returns the next line. */
static int draw_map(struct model *m, struct canvas *c)
{
    m->map_shown =
        m->tiles.count && c->width >= MAP_WIDTH_MIN && (m->once || c->height >= MAP_HEIGHT_MIN);
    if (m->map_shown)
        return gpu_map_draw(m, c, 1, m->once ? UNLIMITED : c->height * MAP_PERCENT / 100);
    m->map_focused = false;
    if (m->tiles.count)
        return 1;
    AUTO(canvas) struct canvas page = canvas_make(c->width, 0, c->charset);
    auto_free char *text = page_no_gpus_text(m);
    int lines = m->once ? UNLIMITED : c->height / 3;
    page_add_text(&page, COLOUR_BAD, text);
    canvas_copy(c, 1, &page, 0, lines);
    return 1 + (page.height < lines ? page.height : lines);
}

static void draw_jobs(struct model *m, struct canvas *c)
{
    bool panel = !m->once && c->height >= MODEL_TALL_LINES && m->rows.count &&
                 m->server.source == SOURCE_DAEMON;
    int end = m->once ? UNLIMITED : c->height - 1 - (panel ? 1 + PANEL_LINES : 0);
    int y = draw_map(m, c);
    if (m->server.source == SOURCE_DRIVER && !m->tiles.count)
        return;
    y += !m->once && (c->height >= 30 || (m->map_shown && y <= c->height / 4));
    summary_draw_list(m, c, y++);
    job_list_draw(m, c, y, end - y);
    if (panel)
        draw_panel(m, c, end);
}

/* An outdated picture must not look like a current one. */
static void dim_body(struct canvas *c)
{
    for (int y = 1; y < c->height; y++)
        canvas_restyle(c, 0, y, c->width, STYLE_DIM);
}

static void draw_body(struct model *m, struct canvas *c)
{
    const struct server_state *s = &m->server;
    if (s->source == SOURCE_NONE && m->page != PAGE_HELP)
        (void)canvas_put(c, 1, 2, CANVAS_REST, STYLE_DIM,
                         s->cluster ? s->down_since_wall_us ? s->daemon_error.text : "Loading…"
                         : s->down_since_wall_us ? "Waiting for the NVIDIA driver…"
                                                 : "Waiting for divvyd…");
    else if (m->page == PAGE_JOBS)
        draw_jobs(m, c);
    else
        draw_document(m, c);
    bool stale = s->source == SOURCE_DAEMON ? s->down_since_wall_us != 0
                                            : s->driver_error.code && m->tiles.count;
    if (stale && m->page != PAGE_HELP)
        dim_body(c);
}

struct canvas frame_draw(struct model *m, enum charset charset)
{
    struct canvas c = canvas_make(m->width, m->once ? 0 : m->height, charset);
    if (m->width < FRAME_WIDTH_MIN || (!m->once && m->height < FRAME_HEIGHT_MIN)) {
        auto_free char *text = text_fmt("Too small: min %dx%d", FRAME_WIDTH_MIN, FRAME_HEIGHT_MIN);
        (void)canvas_put(&c, 0, 0, CANVAS_REST, STYLE_PLAIN, text);
        return c;
    }
    summary_draw_server(m, &c);
    draw_body(m, &c);
    if (!m->once)
        footer_draw(m, &c);
    return c;
}
