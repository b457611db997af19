/*
 * wrapper.h - keeps the containers that a job starts itself inside the job.
 *
 * In a job's PATH, `docker` and `podman` are links to divvy-supervise (directory.h). It runs as the
 * user, adds the task's cgroup and GPUs to `run` and `create`, and executes the real program:
 *
 *     docker run --gpus all IMAGE  ->  docker run --cgroup-parent=TASK … IMAGE
 *
 * Limits, accounting and termination then follow from the cgroup. It warns about commands that it
 * cannot confine, and has the supervisor watch the Docker clients that wait for a container
 * (docker_watch.h). It prevents accidents, and is no security boundary.
 *
 * Without a terminal, -t is dropped. If the job lacks a GPU that the command lists, CUDA gets all of
 * the job's GPUs. A container without --rm remains for `logs`, `cp` and `commit`, but Docker cannot
 * start it once the task's cgroup is gone. If the job's end has killed it, podman 4.3 lists it as
 * Stopping, and cannot start it either.
 */
#ifndef DIVVY_SUPERVISE_CONTAINER_WRAPPER_H
#define DIVVY_SUPERVISE_CONTAINER_WRAPPER_H

/* Returns only if this program was not started through such a link. */
void wrapper_run_if_called(char **argv);

#endif
