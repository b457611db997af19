/*
 * gpu_model_builtin.h - the board files of this version, read when it was built.
 *
 * A command that looks at every board would read twenty files each time, and
 * that they are YAML is most of what it costs. So the build reads them once
 * (gpu_model_table_gen.c) and keeps what came out beside the text that it came from: a
 * file whose text is the same means the same. Any other text, an
 * administrator's own board or a changed one, is read as ever; the files say
 * what counts, this only says it sooner.
 */
#ifndef DIVVY_CONFIG_GPU_MODEL_BUILTIN_H
#define DIVVY_CONFIG_GPU_MODEL_BUILTIN_H

#include <stddef.h>

#include "core/gpu/gpu_model.h"

/* Bytes of a struct gpu_model from `at` on; all others are 0. */
struct gpu_model_byte_range {
    uint32_t at, len;
    const char *bytes;
};

struct gpu_model_builtin {
    const char *text; /* of the file */
    size_t len;
    const struct gpu_model_byte_range *runs;
    size_t run_count;
};

/* Made by the build; ends with one that has no text. */
extern const struct gpu_model_builtin gpu_model_table[];

/* Fills `ret` and says true when this very text is a file of this version. */
bool gpu_model_find_builtin(const char *text, size_t len, struct gpu_model *ret);

#endif
