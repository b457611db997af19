/*
 * note_pipes.h - carries notes from Divvy's code inside a job to its supervisor.
 *
 * The PyTorch hook and the container wrapper run as the user, and each has a FIFO in its directory.
 * A note is one line, written at once. Nothing blocks, and a note that nobody reads is lost. Any
 * process of the user can write there, so the supervisor closes a FIFO that brings too much.
 *
 *     note_pipe_send(path, "-m is ignored");              // in the job
 *     while ((text = note_pipe_next(&pipes[i]))) ...      // in the supervisor
 */
#ifndef DIVVY_SUPERVISE_NOTES_NOTE_PIPES_H
#define DIVVY_SUPERVISE_NOTES_NOTE_PIPES_H

#include "host/jobdir/jobdir.h"

enum { NOTE_PIPE_HOOK, NOTE_PIPE_WRAPPER, NOTE_PIPES };

struct note_pipe {
    int fd; /* -1: none */
    size_t read_bytes;
    struct text line; /* so far */
    char **seen;      /* the different notes */
};

/* Opens the FIFOs that the attempt has. Call it before the tasks are released. */
void note_pipes_open(const struct jobdir_spec *s, struct note_pipe ret[NOTE_PIPES]);
void note_pipes_done(struct note_pipe pipes[NOTE_PIPES]);

/* Returns the next note that is not a repetition, borrowed, or NULL if there is none now. */
const char *note_pipe_next(struct note_pipe *p);

void note_pipe_send(const char *path, const char *text);

#endif
