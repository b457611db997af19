#include "cmd/top/view/gpu_map.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/macros.h"
#include "base/parse/json_fields.h"
#include "client/render/gpus_view.h"
#include "client/render/terminal_capabilities.h"
#include "cmd/top/model/short_text.h"
#include "cmd/top/view/sparkline.h"

#define NODE_WIDTH_MAX 16
#define UNITS 8          /* the map's width is a multiple of this, so slices have equal columns */
#define SENSORS_WIDTH 24 /* " 54/79 GiB  61°  504 W " */
#define SHARE_WIDTH_MIN 6
#define PADDED_FROM 24    /* columns of a tile */
#define TWO_LINES_FROM 30 /* terminal lines */

struct geometry {
    int left, width; /* the columns of the first bar, and from there to the last */
    int sparkline;   /* its width; 0: a narrow terminal, without sensors */
    int node;        /* the width of the node names before the labels; 0: a single server */
    bool two_lines;
};

/* Where one tile's text goes. */
struct box {
    struct canvas *canvas;
    int x, y, width;
    unsigned style;
};

static struct geometry geometry_for(const struct server_state *s, int width)
{
    struct geometry g = { .left = 3 };
    int right = 1;
    for (size_t i = 0; s->cluster && i < s->inventory.gpu_count; i++) {
        int needed = canvas_text_width(server_state_node(s, i)) + 1;
        g.node = needed > NODE_WIDTH_MAX ? NODE_WIDTH_MAX : needed > g.node ? needed : g.node;
    }
    if (width >= MODEL_WIDE_COLUMNS) {
        g.left = width >= 160 ? 23 : 12;
        g.sparkline = width >= 190 ? 30 : width >= 140 ? 15 : 10;
        right += SENSORS_WIDTH + g.sparkline;
    }
    g.left += g.node;
    g.width = (width - g.left - right) / UNITS * UNITS;
    return g;
}

/* Why a held tile has no load to show, or NULL. */
static const char *rest_word(const struct tile *tile)
{
    if (tile->paused)
        return "paused";
    return tile->idle_since_wall_us ? "idle" : NULL;
}

static unsigned style_of(const struct tile *tile)
{
    switch (tile->kind) {
    case TILE_HELD:
        return rest_word(tile) ? STYLE_IDLE : tile->mine ? STYLE_YOURS : STYLE_IN_USE;
    case TILE_FREE:
        return STYLE_GOOD;
    case TILE_FAILED:
        return STYLE_FAILED;
    default:
        return STYLE_DIM;
    }
}

/* ---- the text of a tile ---- */

enum note { NOTE_TAG = 1, NOTE_USE = 2, NOTE_TIME = 4 };

/* The right-hand part of a held tile: "service 87% 1h39m". */
static void add_notes(struct text *t, const struct tile *tile, unsigned notes, int64_t now_wall_us)
{
    const char *rest = rest_word(tile);
    if (notes & NOTE_TAG && tile->who[0])
        text_add(t, tile->tag);
    if (notes & NOTE_USE && (rest || tile->load_percent >= 0)) {
        short_separate(t, " ");
        if (rest)
            text_add(t, rest);
        else
            text_addf(t, "%s%" PRId64 "%%", tile->load_joint ? "MPS " : "", tile->load_percent);
    }
    if (notes & NOTE_TIME && tile->until_wall_us) {
        /* "idle 2h" would read as the time that it has been idle. */
        short_separate(t, rest ? ", " : " ");
        short_add_duration(t, tile->until_wall_us - now_wall_us);
        text_add(t, rest ? " left" : "");
    }
}

static void draw_held(const struct box *b, const struct tile *tile, unsigned wanted,
                      int64_t now_wall_us)
{
    static const unsigned choices[] = { NOTE_TAG | NOTE_USE | NOTE_TIME, NOTE_TAG | NOTE_USE,
                                        NOTE_TAG, NOTE_USE, 0 };
    AUTO(text) struct text notes = TEXT_INIT;
    const char *who = tile->who[0] ? tile->who : tile->tag; /* a pod has no user */
    int who_width = canvas_text_width(who), space = b->width;
    for (size_t i = 0; i < ARRAY_LEN(choices); i++) {
        int name_width = i ? 0 : 5; /* the start of the name is worth more than the time */
        text_clear(&notes);
        add_notes(&notes, tile, choices[i] & wanted, now_wall_us);
        space = b->width - (notes.len ? (int)notes.len + 1 : 0);
        if (notes.len && space >= who_width + name_width)
            break;
    }
    const char *rest = wanted & NOTE_USE ? rest_word(tile) : NULL;
    int rest_width = rest ? canvas_text_width(rest) : 0;
    if (!notes.len && rest && b->width >= rest_width + 2) {
        /* This state must not depend on colour, so the user's name gives way: "gra…idle". */
        auto_free char *cut = text_fmt("%s  ", who);
        (void)canvas_put(b->canvas, b->x, b->y, b->width - rest_width, b->style | STYLE_STRONG,
                         cut);
        (void)canvas_put_right(b->canvas, b->x + b->width, b->y, b->style, rest);
        return;
    }
    int x = canvas_put(b->canvas, b->x, b->y, space, b->style | STYLE_STRONG, who) + 1;
    if (b->x + space - x >= 4 || b->x + space - x >= canvas_text_width(tile->what))
        (void)canvas_put(b->canvas, x, b->y, b->x + space - x, b->style, tile->what);
    (void)canvas_put_right(b->canvas, b->x + b->width, b->y, b->style, notes.buf);
}

/* "1g.10gb" or "6 GiB"; if `brief`, "1g" or "6G". */
static void add_size(struct text *t, const struct tile *tile, bool brief)
{
    if (tile->allocation == ALLOCATION_SLICE) {
        text_addn(t, tile->profile, strcspn(tile->profile, brief ? "." : ""));
    } else if (tile->total_bytes >= 0) {
        short_add_gib(t, (uint64_t)tile->total_bytes);
        text_add(t, brief ? "G" : " GiB");
    }
}

static void draw_free(const struct box *b, const struct tile *tile, int64_t now_wall_us)
{
    AUTO(text) struct text t = TEXT_INIT, until = TEXT_INIT;
    for (int form = 0; form < 3 && (!form || (int)t.len > b->width); form++) {
        text_clear(&t);
        text_add(&t, "free");
        if (form < 2 && tile->allocation == ALLOCATION_GPU)
            text_add(&t, tile->total_bytes >= 0 ? " GPU," : " GPU");
        text_add(&t, form < 2 ? " " : "");
        if (form < 2)
            add_size(&t, tile, form);
    }
    int x = canvas_put(b->canvas, b->x, b->y, b->width, b->style | STYLE_STRONG, t.buf) + 1;
    int end = b->x + b->width;
    if (tile->until_wall_us) {
        text_add(&until, " until ");
        screen_add_timestamp(&until, tile->until_wall_us, now_wall_us);
    }
    if (end - x >= (int)until.len - 1)
        end = canvas_put_right(b->canvas, end, b->y, b->style, until.buf);
    canvas_fill(b->canvas, x, b->y, end - x, b->style, "╌");
}

static void draw_failed(const struct box *b, const struct tile *tile)
{
    char word[USER_NAME_SIZE] = "";
    for (size_t i = 0; tile->who[i]; i++)
        word[i] = (char)toupper((unsigned char)tile->who[i]);
    int x = canvas_put(b->canvas, b->x, b->y, b->width, b->style | STYLE_STRONG, word) + 2;
    (void)canvas_put(b->canvas, x, b->y, b->x + b->width - x, b->style, tile->what);
}

static void draw_closed(const struct box *b, const struct tile *tile, int64_t now_wall_us)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (tile->profile[0] && canvas_text_width(tile->what) + 10 <= b->width)
        text_addf(&t, "%s, ", tile->profile);
    text_add(&t, tile->profile[0] && canvas_text_width(tile->what) > b->width ? tile->profile
                                                                              : tile->what);
    if (tile->until_wall_us) {
        text_add(&t, " until ");
        screen_add_timestamp(&t, tile->until_wall_us, now_wall_us);
    }
    (void)canvas_put(b->canvas, b->x, b->y, b->width, b->style, t.buf);
}

/* The second line of a held tile: its load and time on the right, its size where that fits. */
static void draw_held_details(const struct box *b, const struct tile *tile, int64_t now_wall_us)
{
    AUTO(text) struct text notes = TEXT_INIT, t = TEXT_INIT;
    add_notes(&notes, tile, NOTE_USE | NOTE_TIME, now_wall_us);
    if (tile->until_wall_us && !rest_word(tile) && b->width >= 40)
        text_add(&notes, " left");
    if ((int)notes.len > b->width) {
        text_clear(&notes);
        add_notes(&notes, tile, NOTE_USE, now_wall_us);
    }
    int space = b->width - (int)notes.len - 1;
    text_add(&t, tile->profile);
    short_separate(&t, "  ");
    short_add_memory(&t, tile->used_bytes, tile->total_bytes);
    for (int brief = 0; brief < 2 && (int)t.len > space; brief++) {
        text_clear(&t);
        add_size(&t, tile, brief);
    }
    if ((int)t.len <= space)
        (void)canvas_put(b->canvas, b->x, b->y, space, b->style, t.buf);
    if ((int)notes.len <= b->width)
        (void)canvas_put_right(b->canvas, b->x + b->width, b->y, b->style, notes.buf);
}

static void draw_tile(struct box b, const struct tile *tile, bool two_lines, int64_t now_wall_us)
{
    for (int line = 0; line <= two_lines; line++)
        canvas_fill(b.canvas, b.x, b.y + line, b.width, b.style, " ");
    if (two_lines && b.width >= PADDED_FROM && tile->kind != TILE_GAP) {
        b.x++;
        b.width -= 2;
    }
    if (tile->kind == TILE_HELD)
        draw_held(&b, tile, two_lines ? NOTE_TAG : ~0u, now_wall_us);
    else if (tile->kind == TILE_FREE)
        draw_free(&b, tile, now_wall_us);
    else if (tile->kind == TILE_FAILED)
        draw_failed(&b, tile);
    else if (tile->kind == TILE_CLOSED)
        draw_closed(&b, tile, now_wall_us);
    b.y += two_lines;
    if (tile->kind == TILE_GAP)
        canvas_fill(b.canvas, b.x, b.y, b.width, b.style, "─");
    else if (two_lines && tile->kind == TILE_HELD)
        draw_held_details(&b, tile, now_wall_us);
    else if (two_lines && tile->kind == TILE_FREE)
        canvas_fill(b.canvas, b.x, b.y, b.width, b.style, "╌");
}

/* ---- the row of a GPU ---- */

/* Fills count + 1 columns. A small share is widened at the expense of large ones. */
static void place_bars(const struct tile *tiles, int count, int width, int *ret)
{
    int least = tiles[0].allocation == ALLOCATION_SHARE ? SHARE_WIDTH_MIN : 1;
    least = least * count <= width ? least : width / count;
    ret[0] = 0;
    for (int i = 1; i < count; i++) {
        int x = (int)(((int64_t)tiles[i].from_ppm * width + PPM / 2) / PPM);
        ret[i] = x > ret[i - 1] + least ? x : ret[i - 1] + least;
    }
    ret[count] = width;
    for (int i = count - 1; i > 0; i--) {
        int limit = ret[i + 1] - (tiles[i].kind == TILE_GAP ? 0 : least);
        ret[i] = ret[i] < limit ? ret[i] : limit;
    }
}

static void draw_tiles(const struct model *m, struct canvas *c, const struct geometry *g,
                       size_t gpu, int y)
{
    size_t first, count = tiles_of_gpu(&m->tiles, gpu, &first);
    auto_free int *bars = mem_new((count + 1) * sizeof *bars);
    place_bars(&m->tiles.items[first], (int)count, g->width, bars);
    for (size_t i = 0; i <= count; i++)
        for (int line = 0; line <= g->two_lines; line++)
            canvas_fill(c, g->left + bars[i], y + line, 1, STYLE_DIM, "│");
    for (size_t i = 0; i < count; i++) {
        const struct tile *tile = &m->tiles.items[first + i];
        struct box b = { c, g->left + bars[i] + 1, y, bars[i + 1] - bars[i] - 1, style_of(tile) };
        if (m->map_focused && m->tile == first + i) {
            b.style = STYLE_SELECTED;
            canvas_fill(c, b.x - 1, y, 1, STYLE_STRONG, "▶");
        }
        if (b.width > 0)
            draw_tile(b, tile, g->two_lines, m->server.now.wall_us);
    }
}

static void draw_label(struct canvas *c, const struct geometry *g, const struct inventory_gpu *gpu,
                       int y)
{
    AUTO(text) struct text model = TEXT_INIT;
    auto_free char *number = text_fmt(g->sparkline ? "gpu%u" : "%2u", gpu->gpu.ordinal);
    unsigned style = gpu_failure(gpu) ? STYLE_BAD : gpu_warning(gpu) ? STYLE_WARNING : STYLE_PLAIN;
    int x = canvas_put(c, g->node, y, g->left - g->node, style | STYLE_STRONG, number);
    if (style != STYLE_PLAIN)
        (void)canvas_put(c, x, y, 1, style | STYLE_STRONG, "!");
    const char *name = gpu_model_short_name(&gpu->gpu.gpu_model);
    short_add_model(&model, &gpu->gpu.gpu_model);
    int from = g->sparkline ? g->node + 6 : g->left + g->width + 1;
    int space = g->sparkline ? g->left - from - 1 : c->width - from;
    if (g->sparkline || (int)model.len <= space)
        (void)canvas_put(c, from, y, space, STYLE_DIM,
                         canvas_text_width(name) <= space ? name : model.buf);
    auto_free char *use = text_fmt("%s, %s", gpu_pool_name(gpu->pool), gpu_mode_name(gpu->mode));
    if (g->two_lines && g->sparkline && gpu->owners_known && canvas_text_width(use) <= space)
        (void)canvas_put(c, from, y + 1, space, STYLE_DIM, use);
}

static void draw_sensors(struct canvas *c, const struct gpu *gpu, int x, int y)
{
    AUTO(text) struct text memory = TEXT_INIT;
    auto_free char *temperature = text_fmt("%u°", gpu->temperature_c);
    auto_free char *power = text_fmt("%u W", (gpu->power_mw + 500) / 1000);
    if (gpu->known & KNOWN_MEMORY)
        short_add_memory(&memory, (int64_t)gpu->mem_used_bytes, (int64_t)gpu->mem_total_bytes);
    (void)canvas_put_right(c, x + 11, y, STYLE_PLAIN, memory.buf);
    if (gpu->known & KNOWN_TEMPERATURE)
        (void)canvas_put_right(c, x + 16, y, STYLE_DIM, temperature);
    if (gpu->known & KNOWN_POWER)
        (void)canvas_put_right(c, x + 23, y, STYLE_DIM, power);
}

json_t *gpu_map_find_series(const json_t *load, const char *address)
{
    json_t *series, *last = NULL; /* a job has one for each attempt */
    size_t i;
    json_array_foreach(json_object_get(load, "series"), i, series)
    {
        if (text_same(json_get_text_or_empty(series, "address"), address))
            last = series;
    }
    return last;
}

/* That of the whole GPU, or of the selected job's slice on it. */
static const json_t *load_points(const struct model *m, size_t gpu)
{
    size_t first, count = tiles_of_gpu(&m->tiles, gpu, &first);
    auto_free char *address = text_fmt("gpu%u", m->server.inventory.gpus[gpu].gpu.ordinal);
    const json_t *series = gpu_map_find_series(m->server.json[RESOURCE_GPU_LOAD], address);
    for (size_t i = first; i < first + count; i++) {
        const struct tile *tile = &m->tiles.items[i];
        if (tile->allocation == ALLOCATION_SLICE && tile->item.kind == ITEM_JOB && !m->once &&
            item_same(tile->item, m->selected))
            series = gpu_map_find_series(m->server.json[RESOURCE_JOB_LOAD], tile->address);
    }
    return json_object_get(series, "load_percent");
}

static void draw_gpu(const struct model *m, struct canvas *c, const struct geometry *g, size_t gpu,
                     int y)
{
    int x = g->left + g->width + 1;
    if (g->node)
        (void)canvas_put(c, 0, y, g->node - 1, STYLE_STRONG, server_state_node(&m->server, gpu));
    draw_label(c, g, &m->server.inventory.gpus[gpu], y);
    draw_tiles(m, c, g, gpu, y);
    if (g->sparkline)
        draw_sensors(c, &m->server.inventory.gpus[gpu].gpu, x, y);
    if (g->sparkline && m->server.source == SOURCE_DAEMON && !g->node)
        sparkline_draw(c, x + SENSORS_WIDTH, y, g->sparkline, load_points(m, gpu), 100);
}

/* ---- which GPUs appear ---- */

enum interest { ORDINARY, YOURS, FREE, FAULTY, SELECTED };

static enum interest interest_of(const struct model *m, size_t gpu)
{
    size_t first, count = tiles_of_gpu(&m->tiles, gpu, &first);
    enum interest most = gpu_failure(&m->server.inventory.gpus[gpu]) ? FAULTY : ORDINARY;
    for (size_t i = first; i < first + count; i++) {
        const struct tile *tile = &m->tiles.items[i];
        enum interest own = m->map_focused && m->tile == i ? SELECTED
                            : tile->kind == TILE_FREE      ? FREE
                            : tile->mine                   ? YOURS
                                                           : ORDINARY;
        most = own > most ? own : most;
    }
    return most;
}

static int draw_most_interesting(const struct model *m, struct canvas *c, const struct geometry *g,
                                 int y, int lines)
{
    size_t count = m->server.inventory.gpu_count, hidden_free = 0, hidden_in_use = 0;
    auto_free bool *shown = mem_new(count * sizeof *shown);
    int left = lines - 1;
    for (int interest = SELECTED; interest >= ORDINARY; interest--)
        for (size_t i = 0; i < count && left; i++)
            if ((int)interest_of(m, i) == interest) {
                shown[i] = true;
                left--;
            }
    for (size_t i = 0; i < count; i++) {
        if (shown[i])
            draw_gpu(m, c, g, i, y++);
        hidden_free += !shown[i] && interest_of(m, i) == FREE;
        hidden_in_use += !shown[i] && !inventory_gpu_free(&m->server.inventory.gpus[i]);
    }
    AUTO(text) struct text t = TEXT_INIT;
    size_t hidden = count - (size_t)(lines - 1);
    text_addf(&t, "and %zu more", hidden);
    if (hidden_free)
        text_addf(&t, ", %zu with free capacity", hidden_free);
    else if (hidden_in_use == hidden)
        text_add(&t, ", in use");
    (void)canvas_put(c, g->left + 1, y, CANVAS_REST, STYLE_DIM, t.buf);
    return y + 1;
}

static int draw_gpus(const struct model *m, struct canvas *c, int y, int lines)
{
    struct geometry g = geometry_for(&m->server, c->width);
    int count = (int)m->server.inventory.gpu_count;
    if (count > lines)
        return draw_most_interesting(m, c, &g, y, lines);
    g.two_lines = !m->once && m->height >= TWO_LINES_FROM && 3 * count <= lines;
    if (g.two_lines && g.sparkline && m->server.source == SOURCE_DAEMON && !g.node)
        (void)canvas_put_right(c, g.left + g.width + 1 + SENSORS_WIDTH + g.sparkline, y, STYLE_DIM,
                               "load, last 10 minutes");
    for (int i = 0; i < count; i++) {
        y += g.two_lines;
        draw_gpu(m, c, &g, (size_t)i, y);
        y += 1 + g.two_lines;
    }
    return y;
}

/* These jobs hold nothing, so they have no tile. */
static void add_paused(struct text *t, const struct server_state *s)
{
    for (size_t i = 0; i < s->inventory.gpu_count; i++) {
        const struct inventory_gpu *g = &s->inventory.gpus[i];
        if (!g->paused_count)
            continue;
        text_add(t, t->len ? "; off " : "paused off ");
        if (s->cluster)
            text_addf(t, "%s:", server_state_node(s, i));
        text_addf(t, "gpu%u: ", g->gpu.ordinal);
        gpus_add_paused(t, &s->inventory, g);
    }
}

int gpu_map_draw(const struct model *m, struct canvas *c, int y, int lines)
{
    AUTO(text) struct text paused = TEXT_INIT;
    add_paused(&paused, &m->server);
    if (!paused.len || lines < 2)
        return draw_gpus(m, c, y, lines);
    y = draw_gpus(m, c, y, lines - 1);
    int x = geometry_for(&m->server, c->width).left + 1;
    (void)canvas_put(c, x, y, CANVAS_REST, STYLE_WARNING, paused.buf);
    return y + 1;
}
