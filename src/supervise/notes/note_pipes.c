#include "supervise/notes/note_pipes.h"

#include <fcntl.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/strv.h"
#include "core/job/output/job_notes.h"
#include "host/jobdir/pytorch_hook.h"
#include "supervise/container/directory.h"

#define PIPE_NOTES_MAX (JOB_NOTES_MAX / 4) /* leaves room for the other notes */
#define PIPE_BYTES_MAX 65536               /* including repetitions */

/* With both ends open, a reader sees no hangup, and a writer gets no SIGPIPE. */
static int open_fifo(const char *path)
{
    return open(path, O_RDWR | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
}

static struct note_pipe open_in(const char *dir, const char *name)
{
    auto_free char *path = dir ? file_under(dir, name) : NULL;
    return (struct note_pipe){ .fd = path ? open_fifo(path) : -1, .line = TEXT_INIT };
}

void note_pipes_open(const struct jobdir_spec *s, struct note_pipe ret[NOTE_PIPES])
{
    auto_free char *hook = pytorch_hook_directory(s);
    ret[NOTE_PIPE_HOOK] = open_in(hook, PYTORCH_HOOK_TRIM);
    ret[NOTE_PIPE_WRAPPER] = open_in(s->container_dir, CONTAINER_DIR_NOTES);
}

static void close_fifo(struct note_pipe *p)
{
    if (p->fd >= 0)
        (void)close(take_fd(p->fd)); /* nothing was written */
}

void note_pipes_done(struct note_pipe pipes[NOTE_PIPES])
{
    for (struct note_pipe *p = pipes; p < pipes + NOTE_PIPES; p++) {
        close_fifo(p);
        text_done(&p->line);
        strv_free(p->seen);
    }
}

/* Returns NULL for a repetition. */
static const char *remember_line(struct note_pipe *p)
{
    size_t count = strv_count(p->seen);
    for (size_t i = 0; i < count; i++)
        if (text_same(p->seen[i], p->line.buf))
            return NULL;
    strv_add(&p->seen, p->line.buf);
    if (count + 1 == PIPE_NOTES_MAX)
        close_fifo(p);
    return p->seen[count];
}

const char *note_pipe_next(struct note_pipe *p)
{
    for (char byte; p->fd >= 0 && read(p->fd, &byte, 1) == 1;) {
        if (++p->read_bytes == PIPE_BYTES_MAX)
            close_fifo(p);
        if (byte != '\n') {
            text_addn(&p->line, &byte, 1);
            continue;
        }
        const char *note = remember_line(p);
        text_clear(&p->line);
        if (note)
            return note;
    }
    return NULL;
}

void note_pipe_send(const char *path, const char *text)
{
    char fitted[JOB_NOTE_SIZE]; /* less than PIPE_BUF, so the write is atomic */
    text_fit(fitted, sizeof fitted, text);
    text_make_printable(fitted);
    AUTO(text) struct text line = TEXT_INIT;
    text_addf(&line, "%s\n", fitted);
    auto_close int fd = open_fifo(path);
    if (fd >= 0)
        (void)!write(fd, line.buf, line.len); /* the job goes on without the note */
}
