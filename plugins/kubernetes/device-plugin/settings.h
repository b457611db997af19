/*
 * settings.h - what an administrator says: options, environment, and a file.
 *
 * All of it is as NVIDIA's device plugin has it, so that its configuration can stay: the
 * same options, variables and version 1 of the file; an option wins over a variable, and
 * that over the file. What NVIDIA's plugin reads and then leaves aside works here
 * (`resources`). Unknown keys and unsupported settings are added to `warnings`; invalid
 * values and `sharing.mps` are errors. Settings that only tell
 * NVIDIA's program where its own parts are have nothing to say here, and are taken without a
 * word.
 *
 *     AUTO(settings) struct settings s = SETTINGS_INIT;
 *     r = settings_set(&s, "mig-strategy", "mixed", e);
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_SETTINGS_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/text.h"

enum mig_strategy { STRATEGY_NONE = 0, STRATEGY_SINGLE, STRATEGY_MIXED };

/* How a container is told its devices; several may be on. */
enum list_strategy {
    LIST_CDI_CRI = 1,         /* CDI names in the answer */
    LIST_CDI_ANNOTATIONS = 2, /* the same as annotations, for older kubelets */
    LIST_ENVVAR = 4,          /* NVIDIA_VISIBLE_DEVICES, for NVIDIA's runtime */
    LIST_VOLUME_MOUNTS = 8,   /* the same by mounts, which users cannot write */
};

/* Devices that match get this resource: "1g.10gb" or "*" */
struct resource_name {
    bool slice; /* the pattern is for profiles; else for names of cards */
    char *pattern, *name;
};

/* Keeps the list of 56 MIG devices below the kubelet's message limit of 4 MiB. */
#define REPLICAS_MAX 1000u

/* sharing.timeSlicing; see replicas.h. */
struct time_slicing {
    struct replicated {
        char *resource; /* "nvidia.com/gpu" */
        uint32_t replicas;
    } * list;
    size_t count, alloc;
    bool rename;   /* renameByDefault */
    bool only_one; /* failRequestsGreaterThanOne */
    bool packed;   /* fill one device before the next */
};

struct settings {
    enum mig_strategy strategy;
    unsigned lists;  /* of enum list_strategy */
    bool by_address; /* CDI names have the address, not the UUID */
    bool nodes;    /* containers are to have device nodes whatever the runtime does; CDI has them */
    bool features; /* the node's labels say what its cards are */
    bool spread;   /* several slices for one container come from different cards */
    char *cdi_prefix;
    char *kubelet; /* its folder, without a slash at the end */
    char *root;    /* Divvy's; "": this machine's own */
    char *node;    /* this machine's name in the cluster; NULL: as it calls itself */
    char *layouts; /* a file with the layouts that the node's label names; NULL: it says nothing */
    int64_t cut_after_us;      /* a pod has waited for a slice; 0: nothing is cut for pods */
    char *kubeconfig, *server; /* how to reach the API server; NULL: as a pod does, or not at all */
    uint64_t share_bytes; /* cards in mode shared are offered in parts of this size; 0: whole */
    struct resource_name *names;
    size_t name_count, name_alloc;
    struct time_slicing time_slicing;
    bool gdrcopy, gds, mofed; /* requested from NVIDIA's container runtime */
    struct text warnings;     /* one per line */
};

/* Of what IMEX would need, in both places where it can be asked for. */
#define SETTINGS_IMEX "channels come from NVIDIA's DRA driver"

#define SETTINGS_INIT                                                                              \
    {                                                                                              \
        .strategy = STRATEGY_MIXED, .lists = LIST_CDI_CRI, .features = true, .warnings = TEXT_INIT \
    }
void settings_done(struct settings *s);

/* One of them by the name of its option, without the dashes. -ENOENT: there is no such one; -EINVAL. */
int settings_set(struct settings *s, const char *option, const char *value, struct err *e);

/* The option for a key under `flags` in the file, in any case; NULL: unknown. */
const char *settings_option_of_key(const char *key);

/*
 * The i-th for a command line; NULL: there are no more. `ret_arg` NULL: it may stand without a value,
 * which is "true" then. `ret_doc` NULL: it is not worth a line of --help.
 */
const char *settings_option(size_t i, const char **ret_arg, const char **ret_doc);

/* Reads the file. -EINVAL with file, line and column. */
int settings_read(struct settings *s, const char *path, struct err *e);

/* Those that have a variable with a value. `get` is getenv. */
int settings_from_environment(struct settings *s, char *(*get)(const char *name), struct err *e);

/* What goes together, and folders that were not named. */
void settings_finish(struct settings *s);

#endif
