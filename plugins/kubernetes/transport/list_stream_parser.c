/* Incremental splitting of a Kubernetes list into items. */
#include "kubernetes/transport/list_stream_parser.h"

#define ARRAY_DEPTH 2u /* inside {"items": [ */

static bool in_item(const struct list_split *s)
{
    return s->in_array && s->depth > ARRAY_DEPTH;
}

void list_split_feed(struct list_split *s, const char *data, size_t len, struct text *lines,
                     struct text *envelope)
{
    size_t from = 0;
    for (size_t i = 0; i < len; i++) {
        char c = data[i];
        if (s->quoted) {
            s->quoted = s->escaped || c != '"';
            s->escaped = !s->escaped && c == '\\';
        } else if (c == '"') {
            s->quoted = true;
        } else if (c == '{' || c == '[') {
            if (s->in_array && s->depth == ARRAY_DEPTH) {
                text_addn(envelope, data + from, i - from);
                text_add(envelope, "0");
                from = i;
            }
            if (++s->depth == ARRAY_DEPTH)
                s->in_array = c == '[';
        } else if ((c == '}' || c == ']') && s->depth) {
            if (--s->depth == ARRAY_DEPTH && s->in_array) {
                text_addn(lines, data + from, i + 1 - from);
                text_add(lines, "\n");
                from = i + 1;
            }
        } else if (c == '\n' && in_item(s)) {
            text_addn(lines, data + from, i - from);
            from = i + 1;
        }
    }
    text_addn(in_item(s) ? lines : envelope, data + from, len - from);
}
