#include "libdivvy/response_head.h"

#include <errno.h>
#include <stdbool.h>
#include <string.h>
#include <strings.h>

#include "libdivvy/divvy.h"

/* Digits, as many as there are, up to `end`. False: none, or more than `max`. */
static bool read_count(const char *p, const char *end, size_t max, size_t *ret)
{
    size_t n = 0;
    const char *from = p;
    for (; p < end && *p >= '0' && *p <= '9'; p++) {
        n = n * 10 + (size_t)(*p - '0');
        if (n > max)
            return false;
    }
    *ret = n;
    return p > from && p == end;
}

/* "HTTP/1.1 200 OK" */
static bool read_status(const char *line, const char *end, unsigned *ret)
{
    size_t status = 0;
    if (end - line < 12 || memcmp(line, "HTTP/1.", 7) != 0 || line[8] != ' ' ||
        !read_count(line + 9, line + 12, 599, &status) || status < 200)
        return false;
    *ret = (unsigned)status;
    return true;
}

int response_head_parse(const char *text, size_t len, struct response_head *ret)
{
    static const char name[] = "Content-Length:";
    const char *blank = memmem(text, len, "\r\n\r\n", 4);
    if (!blank)
        return len >= RESPONSE_HEAD_MAX ? -EPROTO : 0;
    struct response_head h = { .size = (size_t)(blank - text) + 4 };
    bool counted = false;
    const char *end = memmem(text, len, "\r\n", 2);
    if (!read_status(text, end, &h.status))
        return -EPROTO;
    while (end < blank) {
        const char *line = end + 2;
        end = memmem(line, (size_t)(blank + 2 - line), "\r\n", 2);
        if ((size_t)(end - line) < sizeof name || strncasecmp(line, name, sizeof name - 1) != 0)
            continue;
        line += sizeof name - 1;
        while (line < end && *line == ' ')
            line++;
        if (counted)
            return -EPROTO;
        if (!read_count(line, end, DIVVY_ANSWER_MAX, &h.body_length))
            return line < end && *line >= '0' && *line <= '9' ? -EFBIG : -EPROTO;
        counted = true;
    }
    if (!counted)
        return -EPROTO;
    *ret = h;
    return 1;
}
