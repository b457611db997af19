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
 */
#ifndef DIVVY_SUPERVISE_CONTAINER_WRAPPER_H
#define DIVVY_SUPERVISE_CONTAINER_WRAPPER_H

/* Returns only if this program was not started through such a link. */
void wrapper_run_if_called(char **argv);

#endif
