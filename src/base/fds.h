/*
 * fds.h - closes the file descriptors that a child process must not inherit.
 *
 * Uses close_range(2) on Linux 5.9 and later, and otherwise loops up to the open-file limit. Does
 * not need the glibc 2.34 wrapper. Safe between fork and exec.
 */
#ifndef DIVVY_BASE_FDS_H
#define DIVVY_BASE_FDS_H

/* Closes `first` to `last` inclusive. Does nothing if first > last. */
void fds_close(int first, int last);

/* Sets close-on-exec on `first` and all higher descriptors. */
void fds_close_on_exec(int first);

#endif
