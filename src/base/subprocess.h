/*
 * subprocess.h - running another program, and learning how it ended.
 *
 * It begins with a clean slate, whatever the caller did to itself: no signal is
 * blocked or ignored (SIGCHLD neither), no descriptor is open but 0 to 2, it reads
 * /dev/null, and it leads a session and a process group of its own. What it writes
 * never makes it wait: the last `keep_bytes` are kept, the rest is read and dropped.
 *
 *     struct subprocess r = { .argv = argv, .limit_us = CLOCK_MINUTE, .keep_bytes = 1024 };
 *     AUTO(run_end) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
 *     int code = subprocess_run(&r, &end, e);
 *     if (code == 0)
 *         code = subprocess_check_result(&end, "the reset command", e);
 *
 * A small process between the two (the watcher) starts the program, keeps its time
 * limit and tells how it ended. So that is learnt even where the caller ignores
 * SIGCHLD. The program has ended when the process itself has: what it started and left
 * behind runs on, and may go on writing.
 */
#ifndef DIVVY_BASE_SUBPROCESS_H
#define DIVVY_BASE_SUBPROCESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"

#define SUBPROCESS_OUTPUT_MAX 65536u

struct subprocess {
    char *const *argv; /* argv[0]: a path, or a name that is looked for along the caller's PATH */
    char *const *env;  /* NULL: the caller's */
    const char *dir;   /* where it runs; NULL: where the caller does */
    int64_t limit_us;  /* then its group gets TERM, and KILL within 2 s; 0: no limit */
    size_t keep_bytes; /* of the end of what it writes to 1 and 2; at most SUBPROCESS_OUTPUT_MAX */
    bool shown;        /* it writes where the caller does, instead; nothing is kept */
    bool tied;         /* ends when the caller does, as at its limit; else it runs on */
    bool swept;        /* what it leaves behind in its group is killed */
};

struct subprocess_result {
    int status; /* what it exited with; 128 and the signal that killed it */
    int signal; /* that killed it; 0: none did */
    bool late;  /* it was ended at its limit, or by subprocess_stop */
    bool alive; /* but does not die: it hangs in the kernel, in a driver or on a disk. It is left */
    char *said; /* with a NUL at its end; never NULL once it is read */
    size_t output_len;
};

#define SUBPROCESS_RESULT_INIT                                                                     \
    {                                                                                              \
        .status = -1, .said = NULL                                                                 \
    }

/*
 * Runs it and waits for its end, however long that takes. 0 says only that it ran;
 * see subprocess_check_result. Negative, with a text that names it: it could not be started
 * (-ENOENT: there is no such program), or its watcher was killed (-EIO).
 */
int subprocess_run(const struct subprocess *r, struct subprocess_result *ret, struct err *e);

/*
 * For an event loop: starts it and returns at once. *ret_fd becomes readable when it
 * has ended, or could not be started; then subprocess_read_result does not block. The caller
 * closes it, earlier if it does not want to know. `r` is not needed afterwards.
 */
int subprocess_start(const struct subprocess *r, int *ret_fd, struct err *e);

/* Ends one that is `tied`, as at its limit. How it ended is read as ever. */
void subprocess_stop(int fd);

/* How it ended; once. Codes as for subprocess_run. Reaps the watcher. */
int subprocess_read_result(int fd, struct subprocess_result *ret, struct err *e);

/*
 * 0 when it exited with 0. Else what happened, with the last line that it wrote:
 * "`who` ended with 3: no such service". -ETIMEDOUT at its limit, else -EIO.
 */
int subprocess_check_result(const struct subprocess_result *end, const char *who, struct err *e);

void subprocess_result_done(struct subprocess_result *end);

/*
 * For a process that the caller talks to, or that outlives it: starts argv[0], a path,
 * and leaves it alone. No signal is blocked or ignored there, and it leads a session of
 * its own. The `count` descriptors of `fds` become its 0, 1, 2 ... (-1: /dev/null; none may be
 * below its own place); standard error stays where `count` is 2, and what else the caller
 * has open must be close-on-exec. Costs the same however much memory the caller has,
 * which a fork does not. *ret (or NULL) is its pid; unless the caller ignores SIGCHLD,
 * he reaps it.
 */
int subprocess_spawn(char *const *argv, char *const *env, const int *fds, size_t count, pid_t *ret,
                     struct err *e);

#endif
