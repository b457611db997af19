#include "cmd/top/view/phrases.h"

#define GAP 2

enum { FULL, BRIEF, OMITTED = -1 };

void phrases_done(struct phrases *p)
{
    for (size_t i = 0; i < p->count; i++) {
        free(p->items[i].key);
        free(p->items[i].forms[FULL]);
        free(p->items[i].forms[BRIEF]);
    }
}

static void add(struct phrases *p, int importance, unsigned style, const char *key,
                const char *full, const char *brief)
{
    if (full[0] && p->count < PHRASES_MAX)
        p->items[p->count++] = (struct phrases_item){
            importance, style, text_dup(key), { text_dup(full), text_dup(brief) }, OMITTED
        };
}

void phrases_add(struct phrases *p, int importance, unsigned style, const char *full,
                 const char *brief)
{
    add(p, importance, style, NULL, full, brief ? brief : full);
}

void phrases_add_key(struct phrases *p, int importance, bool enabled, const char *key,
                     const char *label)
{
    add(p, importance, enabled ? STYLE_PLAIN : STYLE_DIM, key, label, label);
}

static int width_of(const struct phrases_item *phrase, int form)
{
    int key = phrase->key ? canvas_text_width(phrase->key) + 1 : 0;
    return form == OMITTED ? 0 : key + canvas_text_width(phrase->forms[form]) + GAP;
}

/* Gives phrases the form `to` while there is space, most important first. Returns what is left. */
static int promote(struct phrases *p, int from, int to, int space)
{
    bool tried[PHRASES_MAX] = { false };
    for (size_t n = 0; n < p->count; n++) {
        size_t best = p->count;
        for (size_t i = 0; i < p->count; i++)
            if (!tried[i] &&
                (best == p->count || p->items[i].importance > p->items[best].importance))
                best = i;
        struct phrases_item *phrase = &p->items[best];
        int more = width_of(phrase, to) - width_of(phrase, from);
        tried[best] = true;
        /* The most important one appears in any case, truncated if necessary. */
        if (phrase->form == from && (more <= space || (!n && from == OMITTED))) {
            phrase->form = to;
            space -= more;
        }
    }
    return space;
}

int phrases_draw(struct phrases *p, struct canvas *c, int x, int y, int width)
{
    int end = x + width;
    (void)promote(p, BRIEF, FULL, promote(p, OMITTED, BRIEF, width + GAP));
    for (const struct phrases_item *phrase = p->items; phrase < p->items + p->count; phrase++) {
        unsigned key_style = phrase->style == STYLE_DIM ? STYLE_DIM : STYLE_ACCENT | STYLE_STRONG;
        if (phrase->form == OMITTED)
            continue;
        if (phrase->key)
            x = canvas_put(c, x, y, end - x, key_style, phrase->key) + 1;
        x = canvas_put(c, x, y, end - x, phrase->style, phrase->forms[phrase->form]) + GAP;
    }
    return x;
}
