/*
 * cdi.h - cards and slices as a CDI specification: what a container runtime
 * (podman, docker, containerd, CRI-O) has to put into a container for each.
 *
 * The Container Device Interface gives devices the name VENDOR/CLASS=NAME.
 * Ours are of the kind divvy/gpu, so that they never collide with those that
 * NVIDIA's own toolkit writes for nvidia.com/gpu; each is there by its address,
 * by its UUID and by the name that this toolkit gives it ("1", "0:2"), and "all"
 * is everything. CDI allows neither '/' nor '@' nor '+' in a name:
 * gpu0/2g.20gb@4 is called gpu0:2g.20gb:4, and 1g.10gb+me 1g.10gb.me.
 *
 * Invariants. Version 0.5.0, the least that has what is used here, so that old
 * runtimes read it. A card with MIG on is never there as a whole, a slice never
 * without both its capability nodes; what cannot be described whole is left
 * out. Numbers of nodes are written down, so that nothing depends on the /dev
 * of whoever reads it. A specification gives no right: it names nodes, and who
 * may open them is decided elsewhere (docs/user/containers.md).
 *
 *     AUTO(cdi_facts) struct cdi_facts f = CDI_FACTS_INIT;
 *     cdi_facts_read("/", inv.driver_version, &f, e);
 *     json_t *j = cdi_spec(&inv, &f, CDI_KIND);      // NULL: nothing to describe
 *
 * cdi_spec is pure; cdi_facts_read reads files.
 */
#ifndef DIVVY_HOST_GRANT_CDI_H
#define DIVVY_HOST_GRANT_CDI_H

#include <jansson.h>

#include "host/grant/grant.h"
#include "host/grant/graphics.h"
#include "core/gpu/inventory.h"

#define CDI_VERSION "0.5.0"
#define CDI_KIND "divvy/gpu"
#define CDI_OWN_HOOK "divvy-cdi-hook"
/* Debian and Ubuntu search this directory, and other distributions /usr/lib64. */
#ifdef __aarch64__
#define CDI_MULTIARCH "/usr/lib/aarch64-linux-gnu"
#else
#define CDI_MULTIARCH "/usr/lib/x86_64-linux-gnu"
#endif

/* A file of the driver that containers need; both paths below the driver's root. */
struct cdi_file {
    char *path; /* under which name: "/usr/lib/x86_64-linux-gnu/libcuda.so.1" */
    char *real; /* what that is, with all links followed */
};

/* What the driver's installation says, beside the cards. */
struct cdi_facts {
    char *driver_root; /* as container runtimes see it */
    struct device_numbers numbers;
    struct graphics_nodes graphics;
    bool modeset; /* /dev/nvidia-modeset is there */
    char *hook;   /* updates the linker cache: NVIDIA's hook, else CDI_OWN_HOOK, else NULL */
    struct cdi_file *files;
    size_t file_count, file_alloc;
};

#define CDI_FACTS_INIT                                                                             \
    {                                                                                              \
        .driver_root = NULL                                                                        \
    }
void cdi_facts_done(struct cdi_facts *f);

/*
 * Reads them below `driver_root`. Files are those of that very driver version
 * ("" finds none). -ENODEV: no NVIDIA driver is loaded there. `ret` is filled
 * only on success. Where container runtimes see the driver's root elsewhere, because divvyd
 * runs in a container itself, the environment's DIVVY_CDI_ROOT says where.
 * Each library is listed in both CDI_MULTIARCH and /usr/lib64, so that any image finds it.
 */
int cdi_facts_read(const char *driver_root, const char *driver_version, struct cdi_facts *ret,
                   struct err *e);

/*
 * Appends a fingerprint that changes when a kernel module, a device node, a library or a hook
 * appears or disappears. Much cheaper than cdi_facts_read.
 */
void cdi_facts_fingerprint(const char *driver_root, struct text *t);

/*
 * The specification of all healthy cards with MIG off and all slices of those
 * with MIG on. NULL when that is none: CDI has no empty specification. Caller
 * decrefs.
 */
json_t *cdi_spec(const struct inventory *inv, const struct cdi_facts *f, const char *kind);

/* VENDOR/CLASS: letters, digits, '_', '-' and '.', from a letter to a letter or digit. -EINVAL. */
int cdi_check_kind(const char *kind, struct err *e);

#endif
