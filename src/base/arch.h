/* arch.h - the CPU architecture of this build, as `uname -m` and Debian's library paths name it. */
#ifndef DIVVY_BASE_ARCH_H
#define DIVVY_BASE_ARCH_H

/* NVIDIA's current drivers exist for these two. */
#ifdef __aarch64__
#define ARCH_NAME "aarch64"
#else
#define ARCH_NAME "x86_64"
#endif

#endif
