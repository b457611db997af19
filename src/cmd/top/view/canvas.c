#include "cmd/top/view/canvas.h"

#include <string.h>

#include "base/macros.h"
#include "client/render/table.h"

static const struct cell blank = { " ", 1, STYLE_PLAIN };

static void grow(struct canvas *c, int height)
{
    size_t count = (size_t)c->width * (size_t)height;
    ARRAY_ROOM(c->cells, c->alloc, count + 1);
    for (size_t i = (size_t)c->width * (size_t)c->height; i < count; i++)
        c->cells[i] = blank;
    c->height = height;
}

struct canvas canvas_make(int width, int height, enum charset charset)
{
    struct canvas c = { .width = width, .charset = charset, .grows = height == 0 };
    grow(&c, height);
    return c;
}

void canvas_done(struct canvas *c)
{
    free(c->cells);
}

struct cell *canvas_cell(const struct canvas *c, int x, int y)
{
    return &c->cells[(size_t)y * (size_t)c->width + (size_t)x];
}

int canvas_text_width(const char *text)
{
    return (int)text_display_width(text);
}

static bool has_line(struct canvas *c, int y)
{
    if (c->grows && y >= c->height)
        grow(c, y + 1);
    return y >= 0 && y < c->height;
}

/* Returns the stand-in for one of the views' own characters, or NULL for any other. */
static const char *ascii_for(const char *character)
{
    static const char *const pairs[][2] = {
        { "…", "~" }, { "│", "|" }, { "─", "-" }, { "╌", "-" }, { "·", " " }, { "°", "C" },
        { "×", "x" }, { "▶", ">" }, { "▁", "_" }, { "▂", "_" }, { "▃", "." }, { "▄", "-" },
        { "▅", "=" }, { "▆", "#" }, { "▇", "%" }, { "█", "@" }, { "━", "=" },
    };
    for (size_t i = 0; i < ARRAY_LEN(pairs); i++)
        if (strcmp(pairs[i][0], character) == 0)
            return pairs[i][1];
    return NULL;
}

/* Overwriting half of a wide character erases the other half. */
static void set_cell(struct canvas *c, int x, int y, struct cell cell)
{
    struct cell *at = canvas_cell(c, x, y);
    if (at->width == 0 && cell.width && x > 0)
        at[-1] = (struct cell){ " ", 1, at[-1].style };
    if (at->width == 2)
        at[1] = (struct cell){ " ", 1, at[1].style };
    *at = cell;
}

static void add_combining_mark(struct canvas *c, int x, int y, const char *mark)
{
    if (x < 1 || c->charset == CHARSET_ASCII)
        return;
    struct cell *base = canvas_cell(c, x - 1, y);
    size_t len = strlen(base->text);
    if (len && len + strlen(mark) < sizeof base->text)
        memcpy(base->text + len, mark, strlen(mark) + 1);
}

/* Returns its width. The caller has checked that it fits. */
static int put_character(struct canvas *c, int x, int y, struct cell cell)
{
    int width = (unsigned char)cell.text[0] < 0x80 ? 1 : canvas_text_width(cell.text);
    if (!width) {
        add_combining_mark(c, x, y, cell.text);
        return 0;
    }
    cell.width = (uint8_t)width;
    if (c->charset != CHARSET_UTF8 && (unsigned char)cell.text[0] >= 0x80) {
        const char *ascii = ascii_for(cell.text);
        if (ascii || c->charset == CHARSET_ASCII)
            cell = (struct cell){ { ascii ? ascii[0] : (char)'?' }, 1, cell.style };
    }
    set_cell(c, x, y, cell);
    if (width == 2)
        set_cell(c, x + 1, y, cell.width == 2 ? (struct cell){ "", 0, cell.style } : cell);
    return width;
}

int canvas_put(struct canvas *c, int x, int y, int width, unsigned style, const char *text)
{
    width = width < c->width - x ? width : c->width - x;
    if (x < 0 || width <= 0 || !has_line(c, y))
        return x;
    auto_free char *clean = text_sanitize_for_terminal(text);
    AUTO(text) struct text shown = TEXT_INIT;
    text_add_truncated(&shown, clean, (size_t)width);
    for (const char *p = shown.buf; *p;) {
        struct cell cell = { .style = (uint8_t)style };
        size_t len = 1;
        while (((unsigned char)p[len] & 0xc0) == 0x80)
            len++;
        memcpy(cell.text, p, len);
        x += put_character(c, x, y, cell);
        p += len;
    }
    return x;
}

int canvas_put_right(struct canvas *c, int end, int y, unsigned style, const char *text)
{
    int x = end - canvas_text_width(text);
    x = x > 0 ? x : 0;
    (void)canvas_put(c, x, y, end - x, style, text);
    return x;
}

void canvas_fill(struct canvas *c, int x, int y, int width, unsigned style, const char *character)
{
    struct cell cell = { .style = (uint8_t)style };
    text_fit(cell.text, sizeof cell.text, character);
    for (int i = x > 0 ? x : 0; i < x + width && i < c->width && has_line(c, y); i++)
        (void)put_character(c, i, y, cell);
}

void canvas_restyle(struct canvas *c, int x, int y, int width, unsigned style)
{
    for (int i = x > 0 ? x : 0; i < x + width && i < c->width && has_line(c, y); i++)
        canvas_cell(c, i, y)->style = (uint8_t)style;
}

/* The escape sequences of screen_add. */
static unsigned style_of_code(long code)
{
    static const uint8_t styles[] = { [1] = STYLE_STRONG,
                                      [2] = STYLE_DIM,
                                      [31] = STYLE_BAD,
                                      [32] = STYLE_GOOD,
                                      [33] = STYLE_WARNING };
    return code >= 0 && code < (long)sizeof styles ? styles[code] : STYLE_PLAIN;
}

int canvas_put_rendered(struct canvas *c, int y, const char *rendered)
{
    unsigned style = STYLE_PLAIN;
    int x = 1;
    for (const char *p = rendered; *p;) {
        size_t len = strcspn(p, "\n\033");
        auto_free char *run = text_fmt("%.*s", (int)len, p);
        x = canvas_put(c, x, y, CANVAS_REST, style, run);
        p += len;
        if (*p == '\n') {
            y++;
            x = 1;
        } else if (text_starts(p, "\033[")) {
            char *end;
            style = style_of_code(strtol(p + 2, &end, 10));
            p = end;
        }
        p += *p != '\0';
    }
    return y + (x > 1);
}

void canvas_copy(struct canvas *c, int y, const struct canvas *from, int from_y, int lines)
{
    for (int i = 0; i < lines && from_y + i < from->height && has_line(c, y + i); i++)
        memcpy(canvas_cell(c, 0, y + i), canvas_cell(from, 0, from_y + i),
               (size_t)c->width * sizeof(struct cell));
}

void canvas_add_text(struct text *t, const struct canvas *c)
{
    for (int y = 0; y < c->height; y++) {
        int end = c->width;
        while (end > 0 && text_same(canvas_cell(c, end - 1, y)->text, " "))
            end--;
        for (int x = 0; x < end; x++)
            text_add(t, canvas_cell(c, x, y)->text);
        text_add(t, "\n");
    }
}
