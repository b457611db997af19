/*
 * shim_internal.h - the state behind shim_manager.h. Include it only within sharing/.
 */
#ifndef DIVVY_DAEMON_SHARING_SHIM_INTERNAL_H
#define DIVVY_DAEMON_SHARING_SHIM_INTERNAL_H

#include "core/gpu/gpu.h"
#include "core/sharing/shim_libraries.h"
#include "daemon/sharing/shim_manager.h"
#include "host/shimdir/shimdir.h"

struct inventory_gpu;

/* A process that has GPU memory and is not in the ledger. */
struct shim_bypass {
    struct gpu_process process; /* pid 0: none */
    uint32_t ordinal;
    bool confirmed; /* seen at two checks in a row */
};

/* What divvyd knows about one GPU of a directory. */
struct shim_share {
    char gpu_uuid[GPU_UUID_SIZE];
    struct shimdir_limits limits; /* as in the file */
    bool failed;                  /* an error was logged */
    struct shim_bypass bypass;
};

struct shim_directory {
    char *name;
    uint64_t job_id;
    uint32_t attempt;
    struct shim_share *shares; /* those that have been looked at */
    size_t share_count, share_alloc;
    bool bypass_noted; /* in the job's notes */
};

struct shim_state {
    char *root;
    struct shim_directory *directories;
    size_t directory_count, directory_alloc;
    struct shim_libraries libraries; /* unset until they are found */
    char **container_paths;  /* where a container has the driver files that proxies replace */
    struct err problem;      /* why they were not found; code 0: they were, or not sought */
    char driver_version[32]; /* for which they were sought */
    int64_t next_check_boot_us;
};

/* ---- shim_availability.c ---- */

/* Finds the libraries, unless those found before still exist. -ENOTSUP with a message. */
int shim_find_libraries(struct daemon *d, struct err *e);
/* With each snapshot: notices libraries that appear, vanish or are upgraded. */
void shim_check_availability(struct daemon *d);
/* Sets `shim_available`, and `enforced_by` of each share. */
void shim_mark(const struct daemon *d, struct inventory_gpu *c);

/* ---- shim_directories.c ---- */

/* Reads which directories exist. */
void shim_open(struct daemon *d);
/* Leaves them in place. */
void shim_close(struct daemon *d);
/* The directory of the job's attempt, or NULL. Valid until one is added or removed. */
struct shim_directory *shim_job_directory(const struct job *j);
/* Finds or adds the record of a GPU. */
struct shim_share *shim_directory_share(struct shim_directory *dir, const char *gpu_uuid);

/* ---- shim_bypass.c ---- */

/*
 * Once a second, for a job's share: compares the driver's processes with the ledger, and reports or
 * ends the job. `may_note` is false while the job's output is getting another note.
 */
void shim_check_bypass(struct job *j, const char *gpu_uuid, bool may_note);
bool shim_is_bypassed(const struct job *j);

#endif
