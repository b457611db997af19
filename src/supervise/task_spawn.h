/*
 * task_spawn.h - starts the process of one task, and holds it before exec.
 *
 * The child sets itself up, and runs no user code until it is released. If the supervisor dies, the
 * release socket closes and the child exits.
 *
 *     task_spawn(&p, &child, e);
 *     task_confirm(&child, may_wait, dir, until_us, e);
 *     … write `started` …
 *     task_release(&child, streams, terminal, e);
 *     … waitpid …; if (task_report(&child, &exit)) it failed before exec
 *
 * The setup order is: cgroups, setsid, oom_score_adj, the CUDA shim, PAM limits, capability bounding
 * set, groups, GID, UID (verified), no_new_privs, descriptors, working directory, output. The user's
 * files are opened as the user. base/subprocess.h does none of this: it runs programs as the caller,
 * outside the job.
 *
 * Unless the site allows setuid programs, the bounding set loses SYS_ADMIN, MKNOD, SYS_MODULE,
 * SYS_RAWIO, BPF, PERFMON, SYS_PTRACE and SYS_BOOT, even for root. SYS_ADMIN would bypass the
 * capability nodes that isolate slices, and mknod, modules or BPF programs would bypass the device
 * filter. Rootless podman keeps SYS_ADMIN in the set, because newuidmap needs it.
 */
#ifndef DIVVY_SUPERVISE_TASK_SPAWN_H
#define DIVVY_SUPERVISE_TASK_SPAWN_H

#include "host/cgroup/cgroup.h"
#include "host/jobdir/jobdir.h"

struct container_host;
struct session;

struct task_setup {
    const struct jobdir_spec *spec;
    unsigned task;
    const struct session *session; /* NULL: none */
    const struct cgroup *cgroup;   /* kind CGROUP_NONE: no cgroup to join */
    bool together;                 /* other tasks share its output file; see task_await */
    bool confirmed;                /* task_confirm will be called */
    int dir;                       /* the job directory, for a script that dockerd mounts */
    /* For container jobs: */
    bool inside; /* run the command in the existing container */
    /* if set, the spec's argv is already a command of this runtime */
    const struct container_host *runtime;
};

struct task_process {
    pid_t pid;         /* 0: none */
    int go;            /* release socket; -1 once released */
    int error_pipe;    /* error pipe for failures before exec */
    bool in_setup;     /* it is still to report the end of its setup */
    bool lacks_script; /* it has reported CHILD_NO_SCRIPT */
};

#define TASK_PROCESS_INIT { .go = -1, .error_pipe = -1 }

int task_spawn(const struct task_setup *p, struct task_process *ret, struct err *e);

/*
 * Waits until a child spawned with `together` is ready or has failed. Wait for all of them before
 * releasing any, because each truncates the output file when it opens it.
 */
void task_await(struct task_process *c);

/*
 * Waits until a child spawned with `confirmed` has entered its directory and opened its output.
 * -ETIMEDOUT: it is still trying at the boot time `until_us`. -ECANCELED: the job directory `dir` has
 * a stop request. -EAGAIN: the host prevents it, and the job `may_wait`. Other failures are left for
 * task_report.
 */
int task_confirm(struct task_process *c, bool may_wait, int dir, int64_t until_us, struct err *e);

/* Waits until `fd` is readable or closed, as when a child has ended. Fails as task_confirm does. */
int task_await_file_system(int fd, int dir, int64_t until_us, struct err *e);

/* Bounds these waits, since a hung file system would keep the GPUs and block the other tasks. */
#define TASK_SETUP_US (30 * CLOCK_SECOND)

/*
 * Lets the child exec. `streams` are its stdin, stdout and stderr (borrowed), or NULL to use the
 * spec's output files. With `terminal`, stdin becomes its controlling terminal.
 */
int task_release(struct task_process *c, const int streams[3], bool terminal, struct err *e);

/* Closes the release socket. A child that was not released exits without running anything. */
void task_drop(struct task_process *c);

/* Call after reaping. Returns true and fills `ret` if it failed before exec. Closes the pipe. */
bool task_report(struct task_process *c, struct job_exit *ret);

/* Builds a task's environment: the job's, then the task's, then the variables of env_tracking.h. */
char **task_environment(const struct jobdir_spec *s, unsigned task);

#endif
