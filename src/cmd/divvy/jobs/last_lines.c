#include "cmd/divvy/jobs/last_lines.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"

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

void drop_overwritten(struct text *line)
{
    size_t len = line->len;
    while (len && (line->buf[len - 1] == '\r' || line->buf[len - 1] == '\n'))
        len--;
    const char *last = memrchr(line->buf, '\r', len);
    if (!last)
        return;
    line->len -= (size_t)(last + 1 - line->buf);
    memmove(line->buf, last + 1, line->len + 1);
}

/* Continues the incomplete `line` with `data`, and moves each line that is complete to `out`. */
static void add_lines(struct text *line, const char *data, size_t len, struct text *out)
{
    for (const char *end = data + len; data < end;) {
        const char *newline = memchr(data, '\n', (size_t)(end - data));
        const char *next = newline ? newline + 1 : end;
        text_addn(line, data, (size_t)(next - data));
        data = next;
        drop_overwritten(line);
        if (newline || line->len >= BUFFER_BYTES) {
            text_addn(out, line->buf, line->len);
            text_clear(line);
        }
    }
}

int print_visible_lines(int fd, struct err *e)
{
    AUTO(text) struct text unprinted = TEXT_INIT;
    char buf[BUFFER_BYTES];
    ssize_t n;
    while ((n = read(fd, buf, sizeof buf)) > 0) {
        AUTO(text) struct text out = TEXT_INIT;
        add_lines(&unprinted, buf, (size_t)n, &out);
        if (file_write_all(STDOUT_FILENO, out.buf, out.len, e) < 0)
            return e->code;
    }
    if (n < 0)
        return err_sys(e, "cannot read the output");
    return file_write_all(STDOUT_FILENO, unprinted.buf, unprinted.len, e);
}
