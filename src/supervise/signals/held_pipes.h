/*
 * held_pipes.h - keeps the output of a program writable after its reader has died.
 *
 * A launcher that captures a program's output, as `result=$(train)` does, dies of the signal that
 * asks the program to save. It cannot be spared, because it would go on to its next command. So the
 * supervisor holds the pipe open, or the program would fail at its next line of output.
 *
 * Nothing is read, since the pipe may still have a reader. It is released when it is half full, so
 * the program never waits for the supervisor.
 */
#ifndef DIVVY_SUPERVISE_SIGNALS_HELD_PIPES_H
#define DIVVY_SUPERVISE_SIGNALS_HELD_PIPES_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define HELD_PIPES_MAX 64

struct held_pipes {
    struct {
        int fd;
        uint64_t inode;
    } all[HELD_PIPES_MAX];
    size_t count;
};

void held_pipes_done(struct held_pipes *h);

/* Holds descriptor `fd` of the process if it still is the pipe `inode`. A failure is ignored. */
void held_pipes_add(struct held_pipes *h, pid_t pid, int fd, uint64_t inode);
/* Releases those that are half full. Call it regularly while h->count is not 0. */
void held_pipes_poll(struct held_pipes *h);

#endif
