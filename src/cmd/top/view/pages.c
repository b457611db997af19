/* What all pages share, and the help page. */
#include "cmd/top/view/pages.h"

#include "base/macros.h"

struct screen page_screen(const struct canvas *c)
{
    return (struct screen){ .tty = true,
                            .utf8 = c->charset == CHARSET_UTF8,
                            .colour = true,
                            .width = (unsigned)c->width - 1 };
}

void page_add_heading(struct canvas *c, const char *text)
{
    int y = c->height ? c->height + 1 : 0;
    (void)canvas_put(c, 1, y, CANVAS_REST, STYLE_ACCENT | STYLE_STRONG, text);
}

void page_add_table(struct canvas *c, const struct table *t)
{
    AUTO(text) struct text rendered = TEXT_INIT;
    struct screen screen = page_screen(c);
    int y = c->height;
    table_draw(t, &screen, &rendered);
    (void)canvas_put_rendered(c, y, rendered.buf);
    if (!t->untitled)
        canvas_restyle(c, 0, y, c->width, STYLE_DIM);
}

void page_add_text(struct canvas *c, enum colour colour, const char *text)
{
    AUTO(table) struct table t = TABLE_INIT;
    t.untitled = true;
    table_column(&t, "", TABLE_WRAP);
    table_cell(&t, text);
    table_set_colour(&t, colour);
    page_add_table(c, &t);
}

bool page_require(const struct model *m, struct canvas *c, enum resource r)
{
    const struct server_state *s = &m->server;
    if (s->json[r])
        return true;
    if (s->error[r])
        page_add_text(c, COLOUR_BAD, s->error[r]);
    else
        page_add_text(c, COLOUR_DIM, s->down_since_wall_us ? s->daemon_error.text : "Loading…");
    return false;
}

/* ---- help ---- */

static void add_legend(struct canvas *c)
{
    static const struct {
        unsigned style;
        const char *text;
    } entries[] = { { STYLE_IN_USE, " in use " }, { STYLE_YOURS, " yours " },
                    { STYLE_IDLE, " idle " },     { STYLE_GOOD | STYLE_STRONG, "free ╌╌" },
                    { STYLE_FAILED, " FAILED " }, { STYLE_DIM, "── unusable" } };
    int x = 1, y = c->height;
    for (size_t i = 0; i < ARRAY_LEN(entries); i++) {
        if (x + canvas_text_width(entries[i].text) > c->width) {
            x = 1;
            y++;
        }
        x = canvas_put(c, x, y, CANVAS_REST, entries[i].style, entries[i].text) + 2;
    }
}

void page_draw_help(const struct model *m, struct canvas *c)
{
    static const struct {
        const char *keys, *text;
        bool changes;
    } lines[] = {
        { "arrows j k", "move; also PgUp, PgDn, Home (g) and End (G)", false },
        { "Tab", "switch between the list and the map", false },
        { "Enter, w", "details of the selected job; why it waits", false },
        { "Esc", "go back; then clear the marks and the filter", false },
        { "/ F3, n", "find in the list; find the next", false },
        { "\\ F4", "filter the whole queue by name, user, account or ID", false },
        { "m, u", "only your jobs; only one user's", false },
        { "> F6, <", "sort by the next or the previous column", false },
        { "l", "follow the job's log, until Ctrl-C", false },
        { "s", "open a shell in the job", true },
        { "- F7, + F8", "hold; release", true },
        { "x F9", "cancel, after asking", true },
        { "Space", "mark jobs, to hold, release or cancel them together", true },
        { "1 2 3 4", "jobs, GPUs, users, services", false },
        { "Z", "freeze the screen, or resume", false },
        { "? h F1, q F10", "this help; quit", false },
    };
    AUTO(table) struct table t = TABLE_INIT;
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
        if (m->readonly && lines[i].changes)
            continue;
        table_cell(&t, lines[i].keys);
        table_set_colour(&t, COLOUR_BOLD);
        table_cell(&t, lines[i].text);
    }
    page_add_table(c, &t);
    page_add_heading(c, "The map");
    add_legend(c);
    page_add_text(c, COLOUR_NONE,
                  "Slices and shares are to scale, with their load (if known) and time left.");
}
