/*
 * children.h - reaps divvyd's child processes, and reports those that crash.
 *
 * Each crash is logged once, with the process and the signal, and added to the crash log
 * (base/crashes/crash_log.h). A module that starts a child need not do anything for that. It can
 * name the child, and ask for the cause when the child's socket closes:
 *
 *     children_name(pid, "the job history process");
 *     ...
 *     if (children_check(pid, e) == 0)
 *         err_set(e, -EIO, "the job history process exited before it replied");
 *
 * A child without a name is reported under its program's name, if that is one of Divvy's. As PID 1
 * of a container, divvyd also inherits other programs' orphans.
 *
 * The state belongs to the process, not to struct daemon, because children outlive a reload.
 */
#ifndef DIVVY_DAEMON_CHILDREN_CHILDREN_H
#define DIVVY_DAEMON_CHILDREN_CHILDREN_H

#include <systemd/sd-event.h>

#include "base/subprocess.h"

/* Blocks SIGCHLD, and reaps children from `loop`. */
int children_open(sd_event *loop, const char *state_dir, struct err *e);
void children_close(void);

/* Names a child that has just been started, with a noun phrase. It is copied. */
void children_name(pid_t pid, const char *name);

/*
 * Returns -EIO, with "NAME crashed with SIGSEGV", if the child has crashed lately, and otherwise 0.
 * The answer is final once the child's descriptors have closed. Does not wait.
 */
int children_check(pid_t pid, struct err *e);

/* subprocess_check_result for one of Divvy's own programs: it also reports a crash. */
int children_check_result(const struct subprocess_result *end, const char *name, struct err *e);

/* Reports a process that another one has reaped, if `status` from waitpid is that of a crash. */
void children_report(pid_t pid, const char *name, int status);

#endif
