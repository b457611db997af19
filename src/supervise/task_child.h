/*
 * task_child.h - the child's side of task_spawn.h: the setup between fork and exec.
 */
#ifndef DIVVY_SUPERVISE_TASK_CHILD_H
#define DIVVY_SUPERVISE_TASK_CHILD_H

#include "supervise/child/user.h"
#include "supervise/pam/session.h"

#define CHILD_STARTED 'b'   /* the child's first message on `go` */
#define CHILD_READY 'r'     /* its second, with `reports_ready`: its setup is over */
#define CHILD_LATER 'l'     /* or else: the host keeps it from starting, and its report says how */
#define CHILD_NO_SCRIPT 'n' /* or else: it is ready, but its interpreter's script is missing */
#define CHILD_GO 'g'
#define CHILD_GO_TERMINAL 't'
#define CHILD_PROCS_MAX 16

struct child {
    const struct jobdir_spec *spec;
    unsigned task;
    const struct session *session; /* NULL: none */
    char **env;
    int script; /* memfd to execute instead of argv[0], or to pass to the runtime; -1: none */
    char **runtime_argv; /* argv of the container runtime, with an absolute path; NULL: job.argv */
    bool reports_ready;  /* send CHILD_READY; only if it is read, or the close would reset */
    bool is_task;        /* and not a command that runs in the job later */
    bool client;         /* it is the docker client, run as root outside the job (docker.h) */
    char **reach;        /* with `client`: paths that the user must be able to access */
    char **cache_argv;   /* with `client`: see docker_add_linker_cache; or NULL */
    char **secrets;      /* files whose contents become stdin (container/replica.h), or NULL */
    int go, error_pipe;  /* child's ends of the release socket and the error pipe */
    const int *procs;    /* cgroup.procs files to write "0" to */
    int procs_count;
};

/* Written to the error pipe if exec fails. Smaller than PIPE_BUF, so the write is atomic. */
struct child_report {
    int value; /* 127: no such program; 126: anything else */
    char text[240];
};

_Noreturn void child_run(struct child *c);

#endif
