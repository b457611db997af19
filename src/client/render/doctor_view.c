/* Formats the findings of `divvy doctor` and related checks. */
#include "client/render/doctor_view.h"

#include <string.h>

#include "base/cleanup.h"
#include "client/render/table.h"

#define WIDTH 80u
#define WIDTH_MAX 100u /* longer lines are hard to read */

/* Wraps at spaces. The first line starts at column `at`, the others at `indent`. */
static void add_wrapped(struct text *t, const char *words, size_t width, size_t at, size_t indent)
{
    for (bool first = true; *words; first = false) {
        size_t len = strcspn(words, " ");
        auto_free char *word = text_fmt("%.*s", (int)len, words);
        size_t wide = text_display_width(word);
        if (!first && at + 1 + wide > width) {
            text_addf(t, "\n%*s", (int)indent, "");
            at = indent;
        } else if (!first) {
            text_add(t, " ");
            at++;
        }
        text_addn(t, words, len);
        at += wide;
        words += len + (words[len] == ' ');
    }
    text_add(t, "\n");
}

static void add_finding(const struct finding *x, const struct screen *s, size_t width,
                        struct text *t)
{
    static const enum colour colours[] = { COLOUR_DIM, COLOUR_DIM, COLOUR_WAIT, COLOUR_BAD };
    AUTO(text) struct text what = TEXT_INIT;
    const char *word = severity_name(x->severity);
    screen_add(s, t, colours[x->severity], word);
    text_add(t, ": ");
    if (x->file && x->line)
        text_addf(&what, "%s:%u: ", x->file, x->line);
    else if (x->file)
        text_addf(&what, "%s: ", x->file);
    text_add(&what, x->what);
    add_wrapped(t, what.buf, width, strlen(word) + 2, 2);
    if (x->why) {
        text_add(t, "  ");
        add_wrapped(t, x->why, width, 2, 2);
    }
    for (size_t i = 0; x->next && x->next[i]; i++)
        text_addf(t, "    %s\n", x->next[i]);
}

void doctor_draw(const struct findings *f, char *const *unseen, const struct screen *s,
                 struct text *ret)
{
    doctor_draw_after(NULL, f, unseen, s, ret);
}

void doctor_draw_after(char *const *warnings, const struct findings *f, char *const *unseen,
                       const struct screen *s, struct text *ret)
{
    size_t width = !s->width ? WIDTH : s->width > WIDTH_MAX ? WIDTH_MAX : s->width;
    for (size_t i = 0; i < f->count; i++) {
        text_add(ret, i ? "\n" : "");
        add_finding(&f->list[i], s, width, ret);
    }
    if (!f->count)
        text_add(ret, warnings && warnings[0] ? "nothing else found\n" : "nothing found\n");
    if (unseen && unseen[0])
        text_add(ret, "\nnot checked:\n");
    for (size_t i = 0; unseen && unseen[i]; i++) {
        text_add(ret, "  ");
        add_wrapped(ret, unseen[i], width, 2, 4);
    }
}
