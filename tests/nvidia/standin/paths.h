/*
 * paths.h - which calls of the C library are the stand-in's business.
 *
 * It is in every process of the namespace, but acts only when NVIDIA's NVML or libcuda names one of
 * the driver's paths. Such a path moves below the machine's root, where Divvy looks too. The
 * simulated libraries and all other code see the namespace as it is. No function needs the mutex.
 */
#ifndef STANDIN_PATHS_H
#define STANDIN_PATHS_H

/* tests/nvidia/host puts NVIDIA's files here, in its private /etc. */
#define INSTALLED "/etc/nvidia-standin"

enum caller { CALLER_OTHER, CALLER_NVML, CALLER_CUDA };

/* The library that has this code address. */
enum caller paths_caller(const void *address);

/* The moved path, which the caller frees. NULL: the call is none of the stand-in's business. */
char *paths_move(const char *path, const void *caller_address);

#endif
