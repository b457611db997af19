/* Display width of text. Uses its own ranges, because wcwidth depends on the current locale. */
#include "client/render/table.h"

#include <string.h>

#include "base/macros.h"

static const struct range {
    uint32_t from, to;
    uint8_t wide;
} ranges[] = {
    { 0x0300, 0x036f, 0 },
    { 0x200b, 0x200f, 0 },
    { 0x20d0, 0x20ff, 0 },
    { 0xfe00, 0xfe0f, 0 },
    { 0x1100, 0x115f, 2 },
    { 0x2e80, 0x303e, 2 },
    { 0x3041, 0xa4cf, 2 },
    { 0xac00, 0xd7a3, 2 },
    { 0xf900, 0xfaff, 2 },
    { 0xfe30, 0xfe6f, 2 },
    { 0xff00, 0xff60, 2 },
    { 0xffe0, 0xffe6, 2 },
    { 0x1f300, 0x1faff, 2 },
    { 0x20000, 0x3fffd, 2 },
    /* The other emoji that Unicode calls wide */
    { 0x231a, 0x231b, 2 },
    { 0x23e9, 0x23ec, 2 },
    { 0x23f0, 0x23f0, 2 },
    { 0x23f3, 0x23f3, 2 },
    { 0x25fd, 0x25fe, 2 },
    { 0x2614, 0x2615, 2 },
    { 0x2648, 0x2653, 2 },
    { 0x267f, 0x267f, 2 },
    { 0x2693, 0x2693, 2 },
    { 0x26a1, 0x26a1, 2 },
    { 0x26aa, 0x26ab, 2 },
    { 0x26bd, 0x26be, 2 },
    { 0x26c4, 0x26c5, 2 },
    { 0x26ce, 0x26ce, 2 },
    { 0x26d4, 0x26d4, 2 },
    { 0x26ea, 0x26ea, 2 },
    { 0x26f2, 0x26f3, 2 },
    { 0x26f5, 0x26f5, 2 },
    { 0x26fa, 0x26fa, 2 },
    { 0x26fd, 0x26fd, 2 },
    { 0x2705, 0x2705, 2 },
    { 0x270a, 0x270b, 2 },
    { 0x2728, 0x2728, 2 },
    { 0x274c, 0x274c, 2 },
    { 0x274e, 0x274e, 2 },
    { 0x2753, 0x2755, 2 },
    { 0x2757, 0x2757, 2 },
    { 0x2795, 0x2797, 2 },
    { 0x27b0, 0x27b0, 2 },
    { 0x27bf, 0x27bf, 2 },
    { 0x2b1b, 0x2b1c, 2 },
    { 0x2b50, 0x2b50, 2 },
    { 0x2b55, 0x2b55, 2 },
    { 0x1f004, 0x1f004, 2 },
    { 0x1f0cf, 0x1f0cf, 2 },
    { 0x1f18e, 0x1f18e, 2 },
    { 0x1f191, 0x1f19a, 2 },
};

static size_t code_wide(uint32_t code)
{
    if (code < ranges[0].from) /* the lowest range */
        return 1;
    for (size_t i = 0; i < ARRAY_LEN(ranges); i++)
        if (code >= ranges[i].from && code <= ranges[i].to)
            return ranges[i].wide;
    return 1;
}

/* Decodes one UTF-8 sequence and returns its length; 0: invalid, or a control character. */
static size_t decode(const unsigned char *p, uint32_t *ret_code)
{
    static const uint32_t least[] = { 0, 0x20, 0x80, 0x800, 0x10000 };
    size_t n = p[0] < 0x80                    ? 1
               : p[0] >= 0xc2 && p[0] < 0xe0  ? 2
               : (p[0] & 0xf0) == 0xe0        ? 3
               : p[0] >= 0xf0 && p[0] <= 0xf4 ? 4
                                              : 0;
    uint32_t code = n == 1 ? p[0] : n ? p[0] & (0x7fu >> n) : 0;
    for (size_t i = 1; i < n; i++) {
        if ((p[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (p[i] & 0x3fu);
    }
    bool control =
        code < 0x20 || (code >= 0x7f && code < 0xa0) || (code >= 0x202a && code <= 0x202e);
    bool surrogate = code >= 0xd800 && code <= 0xdfff;
    if (!n || code < least[n] || control || surrogate || code > 0x10ffff)
        return 0;
    *ret_code = code;
    return n;
}

size_t text_display_width(const char *s)
{
    size_t wide = 0;
    uint32_t code = 0;
    for (const unsigned char *p = (const unsigned char *)s; *p;) {
        size_t n = decode(p, &code);
        wide += n ? code_wide(code) : 1;
        p += n ? n : 1;
    }
    return wide;
}

void text_add_truncated(struct text *t, const char *s, size_t wide)
{
    if (text_display_width(s) <= wide) {
        text_add(t, s);
        return;
    }
    size_t used = 0;
    uint32_t code = 0;
    for (const unsigned char *p = (const unsigned char *)s; *p;) {
        size_t n = decode(p, &code);
        size_t w = n ? code_wide(code) : 1;
        n = n ? n : 1;
        if (used + w + 1 > wide)
            break;
        text_addn(t, p, n);
        used += w;
        p += n;
    }
    if (wide)
        text_add(t, "…");
}

void text_add_repeated(struct text *t, const char *s, size_t n)
{
    for (size_t i = 0; i < n; i++)
        text_add(t, s);
}

char *text_sanitize_for_terminal(const char *s)
{
    struct text t = TEXT_INIT;
    uint32_t code = 0;
    for (const unsigned char *p = (const unsigned char *)s; *p;) {
        size_t n = decode(p, &code);
        if (n)
            text_addn(&t, p, n);
        else
            text_add(&t, "?");
        p += n ? n : 1;
    }
    return text_take(&t);
}
