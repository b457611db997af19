#include "cmd/divvy/jobs/last_lines.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#define BUFFER_BYTES 65536

int seek_last_lines(int fd, uint64_t lines, struct err *e)
{
    char buf[BUFFER_BYTES];
    off_t at = lseek(fd, 0, SEEK_END);
    uint64_t seen = 0;
    if (at < 0)
        return errno == ESPIPE ? 0 : err_sys(e, "cannot find the end of the output");
    off_t end = at;
    while (at > 0) {
        size_t n = at < BUFFER_BYTES ? (size_t)at : BUFFER_BYTES;
        ssize_t got = pread(fd, buf, n, at - (off_t)n);
        if (got < 0)
            return err_sys(e, "cannot read the output");
        for (size_t i = (size_t)got; i-- > 0;) {
            off_t here = at - (off_t)n + (off_t)i;
            /* A final newline does not start another line. */
            if (buf[i] != '\n' || here + 1 == end)
                continue;
            if (++seen == lines)
                return lseek(fd, here + 1, SEEK_SET) < 0 ? err_sys(e, "cannot seek") : 0;
        }
        at -= (off_t)n;
    }
    return lseek(fd, lines ? 0 : end, SEEK_SET) < 0 ? err_sys(e, "cannot seek") : 0;
}

size_t overwritten_bytes(const char *line, size_t len)
{
    while (len && (line[len - 1] == '\r' || line[len - 1] == '\n'))
        len--;
    const char *last = memrchr(line, '\r', len);
    return last ? (size_t)(last + 1 - line) : 0;
}

/* Appends the visible part of each whole line of `in` to `out`, and leaves that of the rest. */
static void move_lines(struct text *in, struct text *out)
{
    struct text rest = TEXT_INIT;
    for (const char *line = in->buf, *end = line + in->len; line < end;) {
        const char *newline = memchr(line, '\n', (size_t)(end - line));
        size_t len = (size_t)((newline ? newline + 1 : end) - line);
        size_t hidden = overwritten_bytes(line, len);
        bool is_whole = newline || len - hidden >= BUFFER_BYTES;
        text_addn(is_whole ? out : &rest, line + hidden, len - hidden);
        line += len;
    }
    text_done(in);
    *in = rest;
}

int print_visible_lines(int fd, struct err *e)
{
    AUTO(text) struct text unprinted = TEXT_INIT;
    char buf[BUFFER_BYTES];
    ssize_t n;
    while ((n = read(fd, buf, sizeof buf)) > 0) {
        AUTO(text) struct text out = TEXT_INIT;
        text_addn(&unprinted, buf, (size_t)n);
        move_lines(&unprinted, &out);
        if (file_write_all(STDOUT_FILENO, out.buf, out.len, e) < 0)
            return e->code;
    }
    if (n < 0)
        return err_sys(e, "cannot read the output");
    return file_write_all(STDOUT_FILENO, unprinted.buf, unprinted.len, e);
}
