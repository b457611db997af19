/*
 * gpu_model_file.h - board files (boards/NAME.yaml) into struct gpu_model.
 *
 * A board file tells the geometry of a GPU model where no driver can be
 * asked: for the simulated driver and for planning without hardware.
 * boards/README.md explains each field.
 *
 * Files are looked for in the directories of DIVVY_BOARDS (separated by ":"),
 * or, where that is not set, in the source tree's boards/ when the program
 * runs from its build tree, then in the installed data directory. The first
 * file called KEY.yaml wins.
 *
 *     struct gpu_model b;
 *     r = gpu_model_find("a100-80gb", &b, e);
 */
#ifndef DIVVY_CONFIG_GPU_MODEL_FILE_H
#define DIVVY_CONFIG_GPU_MODEL_FILE_H

#include "config/yaml_fields.h"
#include "core/gpu/gpu_model.h"

/* The words of `arch` and `brand`. */
extern const struct field_choice gpu_model_archs[], gpu_model_brands[];

/*
 * Reads and checks one file: units, starts and orders lie within the card,
 * ids and names are single, compute instances fit. `ret` is written only on
 * success. -ENOENT, -EINVAL with file:line:column.
 */
int gpu_model_read(const char *path, struct gpu_model *ret, struct err *e);

/* The same from text; `file` names it in messages. */
int gpu_model_parse(const char *file, const char *text, size_t len, struct gpu_model *ret,
                    struct err *e);

/*
 * The board called `key`. -ENOENT when there is none; the text then names the
 * nearest keys. Reads files.
 */
int gpu_model_find(const char *key, struct gpu_model *ret, struct err *e);

/* The file that gpu_model_find reads; the caller frees the path. -ENOENT as above. */
int gpu_model_path(const char *key, char **ret_path, struct err *e);

/*
 * The board of a card that is there, by its PCI device id (device << 16 |
 * vendor, as NVML gives it) or by its name as NVML writes it, with or without
 * "NVIDIA " in front. -ENOENT. Reads every board file: for a start, not a loop.
 */
int gpu_model_find_device(const char *name, uint32_t pci_device_id, struct gpu_model *ret,
                          struct err *e);

/*
 * Takes over from a board file what a driver does not tell about `own`: its key,
 * compute instances of profiles that are not cut now, a missing device id.
 */
void gpu_model_merge_file(struct gpu_model *own, const struct gpu_model *file);

/* All keys that gpu_model_find knows, sorted, each once; caller calls field_strings_done. */
int gpu_model_keys(struct field_strings *ret, struct err *e);

#endif
