#include "core/proto/terminal_modes.h"

#include "base/macros.h"

#define ESCAPE '\033'
#define NUMBER_MAX 100000u
#define SCREEN_BITS 7u /* the first three modes */
#define KEYPAD_BIT (1u << 31)

/* xterm's private modes, which ESC [ ? NUMBER h sets and ESC [ ? NUMBER l resets. */
static const struct {
    uint32_t number;
    bool is_default;
} known[] = {
    { 47, false },   { 1047, false }, { 1049, false },                  /* alternate screen */
    { 1, false },                                                       /* cursor keys */
    { 7, true },                                                        /* line wrapping */
    { 25, true },                                                       /* visible cursor */
    { 1000, false }, { 1002, false }, { 1003, false }, { 1006, false }, /* mouse */
    { 1004, false },                                                    /* focus events */
    { 2004, false },                                                    /* bracketed paste */
};
#define KNOWN ARRAY_LEN(known)

static void end_number(struct terminal_modes *m)
{
    for (size_t i = 0; i < KNOWN; i++)
        if (known[i].number == m->number)
            m->named |= 1u << i;
    m->number = 0;
}

static void apply(struct terminal_modes *m, bool set)
{
    for (size_t i = 0; i < KNOWN; i++)
        if (m->named & 1u << i)
            m->changed =
                set == known[i].is_default ? m->changed & ~(1u << i) : m->changed | 1u << i;
}

static void read_private(struct terminal_modes *m, char c)
{
    if (c >= '0' && c <= '9') {
        m->number = m->number < NUMBER_MAX ? m->number * 10 + (uint32_t)(c - '0') : NUMBER_MAX;
        return;
    }
    end_number(m);
    if (c == 'h' || c == 'l')
        apply(m, c == 'h');
    if (c != ';')
        m->reading = TERMINAL_TEXT;
}

static void read_escape(struct terminal_modes *m, char c)
{
    if (c == 'c') /* full reset */
        m->changed = 0;
    if (c == '=' || c == '>')
        m->changed = c == '=' ? m->changed | KEYPAD_BIT : m->changed & ~KEYPAD_BIT;
    m->reading = c == '[' ? TERMINAL_CONTROL : TERMINAL_TEXT;
}

void terminal_modes_follow(struct terminal_modes *m, const char *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (bytes[i] == ESCAPE)
            *m = (struct terminal_modes){ .changed = m->changed, .reading = TERMINAL_ESCAPE };
        else if (m->reading == TERMINAL_ESCAPE)
            read_escape(m, bytes[i]);
        else if (m->reading == TERMINAL_CONTROL)
            m->reading = bytes[i] == '?' ? TERMINAL_PRIVATE : TERMINAL_TEXT;
        else if (m->reading == TERMINAL_PRIVATE)
            read_private(m, bytes[i]);
}

bool terminal_modes_full_screen(const struct terminal_modes *m)
{
    return m->changed & SCREEN_BITS;
}

static void add_changes(struct text *t, const struct terminal_modes *m, bool undo)
{
    for (size_t i = 0; i < KNOWN; i++)
        if (m->changed & 1u << i)
            text_addf(t, "\033[?%u%c", known[i].number, known[i].is_default == undo ? 'h' : 'l');
    if (m->changed & KEYPAD_BIT)
        text_add(t, undo ? "\033>" : "\033=");
}

void terminal_modes_add_setup(struct text *t, const struct terminal_modes *m)
{
    add_changes(t, m, false);
}

void terminal_modes_add_undo(struct text *t, const struct terminal_modes *m)
{
    if (terminal_modes_full_screen(m))
        text_add(t, "\033[m\033[r"); /* its colours and scrolling region */
    add_changes(t, m, true);
}
