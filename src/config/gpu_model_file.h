/*
 * gpu_model_file.h - lookup and parsing of GPU model files (boards/NAME.yaml).
 *
 * A model file describes a GPU and its MIG profiles for the simulator and for planning without
 * hardware. boards/README.md documents the fields.
 *
 * The search path is DIVVY_BOARDS (separated by ":"). If that is unset, it is the source tree's
 * boards/ for a program in its build tree, then the installed data directory. The first KEY.yaml
 * found is used.
 *
 *     struct gpu_model b;
 *     r = gpu_model_find("a100-80gb", &b, e);
 */
#ifndef DIVVY_CONFIG_GPU_MODEL_FILE_H
#define DIVVY_CONFIG_GPU_MODEL_FILE_H

#include "config/yaml_fields.h"
#include "core/gpu/gpu_model.h"

/* The values of `arch` and `brand`. */
extern const struct field_choice gpu_model_archs[], gpu_model_brands[];

/* The same from text; `file` names it in messages. */
int gpu_model_parse(const char *file, const char *text, size_t len, struct gpu_model *ret,
                    struct err *e);

/* Reads the model named `key`. Returns -ENOENT, with a message that lists the known keys. */
int gpu_model_find(const char *key, struct gpu_model *ret, struct err *e);

/* The file that gpu_model_find reads; the caller frees the path. -ENOENT as above. */
int gpu_model_path(const char *key, char **ret_path, struct err *e);

/*
 * Finds the model of a real GPU by PCI ID (device << 16 | vendor, as in NVML) or by name, with or
 * without "NVIDIA ". -ENOENT. Reads every model file, so avoid calling it in a loop.
 */
int gpu_model_find_device(const char *name, uint32_t pci_device_id, struct gpu_model *ret,
                          struct err *e);

/*
 * Completes a model queried from the driver with data from its file: the key, the compute instance
 * profiles of GPU instances that do not exist now, and a missing PCI ID.
 */
void gpu_model_merge_file(struct gpu_model *own, const struct gpu_model *file);

/* Lists all model keys, sorted and unique. Release `ret` with field_strings_done. */
int gpu_model_keys(struct field_strings *ret, struct err *e);

#endif
