#include "cmd/endpoint/merged_metrics.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"

#define BLANKS " \t"
#define NAME "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_:"

struct merged_family {
    char *name;
    struct text help, type, samples; /* whole lines */
};

void merged_metrics_done(struct merged_metrics *m)
{
    for (size_t i = 0; i < m->count; i++) {
        free(m->families[i].name);
        text_done(&m->families[i].help);
        text_done(&m->families[i].type);
        text_done(&m->families[i].samples);
    }
    free(m->families);
    json_decref(m->by_name);
    *m = (struct merged_metrics){ 0 };
}

/* The pointer is valid until the next call. */
static struct merged_family *find_or_add(struct merged_metrics *m, const char *name, size_t len)
{
    auto_free char *key = text_fmt("%.*s", (int)len, name);
    if (!m->by_name)
        m->by_name = json_object();
    const json_t *index = json_object_get(m->by_name, key);
    if (index)
        return &m->families[json_integer_value(index)];
    (void)json_object_set_new(m->by_name, key, json_integer((json_int_t)m->count)); /* ASCII */
    ARRAY_ROOM(m->families, m->alloc, m->count + 1);
    m->families[m->count] =
        (struct merged_family){ take_ptr(key), TEXT_INIT, TEXT_INIT, TEXT_INIT };
    return &m->families[m->count++];
}

static const char *skip_blanks(const char *s)
{
    return s + strspn(s, BLANKS);
}

/* `s` is at the opening quote. Returns what follows the closing one, or NULL. */
static const char *skip_quoted(const char *s)
{
    for (s++; *s && *s != '"'; s++)
        if (*s == '\\' && s[1])
            s++;
    return *s ? s + 1 : NULL;
}

/* Appends each label with a comma before it. Returns what follows the brace, or NULL. */
static const char *copy_labels(const char *s, struct text *out)
{
    while (*(s += strspn(s, "," BLANKS)) != '}') {
        size_t len = strspn(s, NAME);
        const char *equals = skip_blanks(s + len);
        const char *value = *equals == '=' ? skip_blanks(equals + 1) : "";
        const char *end = len && *value == '"' ? skip_quoted(value) : NULL;
        if (!end)
            return NULL;
        bool taken = len == strlen("replica") && text_starts(s, "replica");
        text_add(out, taken ? ",exported_" : ",");
        text_addn(out, s, (size_t)(end - s));
        s = end;
    }
    return s + 1;
}

/* Returns false if the line is no sample. */
static bool copy_sample(const char *line, uint32_t replica, struct text *out)
{
    size_t len = strspn(line, NAME);
    const char *rest = skip_blanks(line + len);
    text_addn(out, line, len);
    text_addf(out, "{replica=\"%u\"", replica);
    if (*rest == '{')
        rest = copy_labels(rest + 1, out);
    if (!len || !rest)
        return false;
    char *end = NULL;
    (void)strtod(rest, &end);
    text_addf(out, "} %s\n", skip_blanks(rest));
    return end != rest && strchr(BLANKS, *end);
}

/* The samples of a histogram or a summary have their family's name and a suffix. */
static bool belongs_to(const struct merged_family *f, const char *name, size_t len)
{
    static const char *const suffixes[] = { "", "_bucket", "_sum", "_count" };
    size_t own = strlen(f->name);
    for (size_t i = 0; i < ARRAY_LEN(suffixes); i++)
        if (len == own + strlen(suffixes[i]) && text_starts(name, f->name) &&
            text_starts(name + own, suffixes[i]))
            return true;
    return false;
}

/* Returns the family that HELP or TYPE begins; for another comment, `current`. */
static struct merged_family *add_comment(struct merged_metrics *m, const char *line,
                                         struct merged_family *current)
{
    const char *word = skip_blanks(line + 1);
    bool help = text_starts(word, "HELP ");
    if (!help && !text_starts(word, "TYPE "))
        return current;
    const char *name = skip_blanks(word + strlen("HELP "));
    struct merged_family *f = find_or_add(m, name, strspn(name, NAME));
    struct text *first = help ? &f->help : &f->type;
    if (!first->len)
        text_addf(first, "%s\n", line);
    return f;
}

/* Destroys the text at *rest. Returns NULL at its end. */
static const char *next_line(char **rest)
{
    while (*rest) {
        const char *line = skip_blanks(strsep(rest, "\r\n"));
        if (line[0])
            return line;
    }
    return NULL;
}

static bool is_text_format(const char *page)
{
    AUTO(text) struct text ignored = TEXT_INIT;
    auto_free char *copy = text_dup(page);
    char *rest = copy;
    for (const char *line; (line = next_line(&rest)); text_clear(&ignored))
        if (line[0] != '#' && !copy_sample(line, 0, &ignored))
            return false;
    return true;
}

bool merged_metrics_add(struct merged_metrics *m, uint32_t replica, const char *page)
{
    if (!is_text_format(page))
        return false;
    auto_free char *copy = text_dup(page);
    char *rest = copy;
    struct merged_family *f = NULL;
    for (const char *line; (line = next_line(&rest));) {
        if (line[0] == '#') {
            f = add_comment(m, line, f);
            continue;
        }
        size_t len = strspn(line, NAME);
        if (!f || !belongs_to(f, line, len))
            f = find_or_add(m, line, len);
        (void)copy_sample(line, replica, &f->samples); /* checked above */
    }
    return true;
}

void merged_metrics_write(const struct merged_metrics *m, struct text *out)
{
    for (size_t i = 0; i < m->count; i++) {
        text_add(out, m->families[i].help.buf);
        text_add(out, m->families[i].type.buf);
        text_add(out, m->families[i].samples.buf);
    }
}
