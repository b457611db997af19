/*
 * gather.h - looks at the machine, and fills in the facts that doctor.h judges.
 *
 * It only reads: the driver by a child that may hang (host/driver/ipc/child.h), and files below
 * /proc, /sys, /dev, /etc, /lib and /var. With DIVVY_DRIVER_ROOT they are looked for
 * there, but for /proc/PID: processes are those of the machine that really runs.
 *
 *     char *child[] = { "/usr/bin/divvy", "doctor", "--child", NULL };
 *     struct gather_options o = { .child = child, .patience_us = 10 * CLOCK_SECOND };
 *     AUTO(facts) struct facts f = FACTS_INIT;
 *     gather(&o, &f);
 *
 * Nothing here fails: what cannot be looked at stays unknown and is named in f.unseen.
 */
#ifndef DIVVY_DOCTOR_GATHER_H
#define DIVVY_DOCTOR_GATHER_H

#include "doctor/facts.h"

struct gather_options {
    const char *driver_root; /* NULL: DIVVY_DRIVER_ROOT, else "/" */
    char *const *child;      /* a command line that ends in driver_child_main */
    int64_t patience_us;     /* so long a call to the driver may take */
    int64_t start_us;        /* limit for initializing NVML, if that is longer */
};

void gather(const struct gather_options *o, struct facts *ret);

/* ---- parts of it, each for one kind of fact ---- */

/* Cards, or how the driver failed. A card that hangs is left out and asked no more. */
void gather_driver(const struct gather_options *o, struct facts *f);
/* Who has each card open. After gather_driver. */
void gather_gpu_clients(const char *root, struct facts *f);
/* Modules, versions and device files. */
void gather_system(const char *root, struct facts *f);

/* What container runtimes, Slurm and the kubelet have been told. */
void gather_integrations(const char *root, struct facts *f);

/* The kernel's lines about GPUs; nothing where this caller may not read them. */
void gather_kernel_log(const char *root, struct text *ret);
/* Of any log those lines that are about GPUs. */
void log_filter_gpu_lines(const char *text, struct text *ret);

/* Of the file in which the kubelet keeps what device plugins offered. */
void kubelet_parse_checkpoint(const char *text, struct kubelet_facts *ret);

/*
 * Which container is a process in? `cgroup` is its /proc/PID/cgroup. Fills in id and engine
 * ("docker", "podman", "kubernetes", or "" for another), and says whether it is in one.
 */
bool container_from_cgroup(const char *cgroup, struct gpu_client *ret);

/* "550.163.01" out of /proc/driver/nvidia/version; "" when there is none. */
void module_version(const char *text, char *ret, size_t size);

/* Is an NVIDIA module among those of /lib/modules/KERNEL/modules.dep? */
bool module_listed(const char *modules_dep);

#endif
