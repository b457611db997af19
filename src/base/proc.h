/*
 * proc.h - the fields of /proc/PID/stat that Divvy uses (proc(5)).
 *
 *     struct proc_stat st;
 *     if (proc_stat_of(pid, &st))
 *         ... st.parent, st.start_ticks
 *
 * Each function returns false, and leaves `ret` unchanged, if the process is gone or hidden or the
 * text is malformed. None allocates memory.
 */
#ifndef DIVVY_BASE_PROC_H
#define DIVVY_BASE_PROC_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct proc_stat {
    char name[64]; /* the process chooses it, so it can hold any byte */
    pid_t parent;
    bool exiting;         /* its main thread has begun to exit, or is a zombie */
    int exit_status;      /* as from waitpid, once it is dying; 0 if the caller may not trace it */
    uint64_t cpu_ticks;   /* user and system time, in units of 1 / sysconf(_SC_CLK_TCK) seconds */
    uint64_t start_ticks; /* since boot; together with the PID it identifies a process */
};

bool proc_stat_parse(const char *text, struct proc_stat *ret);
/* Reads a stat file at `path`, relative to `dir` as in openat(2). */
bool proc_stat_read(int dir, const char *path, struct proc_stat *ret);
bool proc_stat_of(pid_t pid, struct proc_stat *ret);

#endif
