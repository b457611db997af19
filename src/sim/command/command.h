/*
 * command.h - the subcommands of divvy-sim.
 *
 * Each subcommand gets its arguments and options in a struct call and prints to standard output. It
 * returns 0, or a negative errno with a message for the user.
 */
#ifndef DIVVY_SIM_COMMAND_COMMAND_H
#define DIVVY_SIM_COMMAND_COMMAND_H

#include <jansson.h>
#include <sys/types.h>

#include "config/gpu_model_file.h"
#include "sim/machine.h"
#include "sim/gpu_process_registry.h"

#define COMMAND_ARGS_MAX 512
#define COMMAND_DIFFERENT 10 /* returned by conform, and its exit status */

struct recording;

struct call {
    const char *dir;    /* --dir, else NULL */
    const char *driver; /* --driver, else NULL */
    const char *owner;  /* --owner, else NULL */
    const char *server; /* --server, else NULL */
    const char *with;   /* --with, else NULL */
    const char *bundle; /* --bundle, else NULL */
    const char *output; /* --output, else NULL */
    const char *vgpu;   /* --vgpu, else NULL */
    uint64_t seed;
    const struct recording *recording; /* up: the state to restore, else NULL */
    bool quiet;                        /* up: print nothing */
    bool json;
    bool force;
    bool kill;
    char *words[COMMAND_ARGS_MAX]; /* the arguments after the subcommand */
    size_t count;
};

int command_up(const struct call *c, struct err *e);
/* As command_up; with --bundle, the machine is the recorded one. */
int command_up_or_restore(const struct call *c, struct err *e);
int command_gpu_model(const struct call *c, struct err *e);
/* A GPU without a model file counts as one difference, unless it did not respond. */
int command_conform(const struct call *c, struct err *e);
int command_down(const struct call *c, struct err *e);
int command_status(const struct call *c, struct err *e);
int command_gpu_models(const struct call *c, struct err *e);
int command_env(const struct call *c, struct err *e);
int command_fault(const struct call *c, struct err *e);
int command_answer(const struct call *c, struct err *e);
int command_reboot(const struct call *c, struct err *e);
int command_install(const struct call *c, struct err *e);
int command_reload(const struct call *c, struct err *e);
int command_reset(const struct call *c, struct err *e);
int command_vm(const struct call *c, struct err *e);

/* The vGPU part of `status` for one GPU. The JSON is NULL for a GPU that hosts no vGPUs. */
json_t *command_vgpu_json(const struct machine *m, const struct sim_state *st, uint32_t gpu);
void command_vgpu_print(const struct machine *m, const struct sim_state *st, uint32_t gpu);

/*
 * Converts a parsed GPU model file to the simulated driver's form, and validates it. -EINVAL: it is
 * invalid, or has more profiles than the driver's state can hold.
 */
int command_compile_gpu_model(const struct gpu_model *b, struct sim_gpu_model *ret, struct err *e);

/* The same, or "all", as a mask of ordinals. */
int command_parse_gpu_mask(const struct machine *m, const char *word, uint32_t *ret_gpus,
                           struct err *e);

/* Adds a GPU model file's `answers:` (NULL: none) for these GPUs. -EINVAL with file:line:column. */
int command_read_overrides(const struct yaml_node *map, uint32_t gpus, struct sim_overrides *all,
                           struct err *e);

/* The directory of the simulated libraries. The caller frees it. */
char *command_library_dir(void);

/* Prints `value` to standard output as one shell word. */
void command_print_quoted(const char *value);

#endif
