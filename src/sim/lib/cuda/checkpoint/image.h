/*
 * image.h - the copy of a process's GPU memory in its RAM.
 *
 * Most simulated memory has no contents (sim/lib/cuda/memory/contents.h). The image holds the
 * contents that exist, and padding that stands for the rest. A forked child does not inherit it.
 *
 * The functions need the library's lock, and no CUDA call may run from image_open to image_close.
 */
#ifndef DIVVY_SIM_LIB_CUDA_CHECKPOINT_IMAGE_H
#define DIVVY_SIM_LIB_CUDA_CHECKPOINT_IMAGE_H

#include "sim/lib/cuda/memory/contents.h"

struct image {
    struct saved_chunk *chunks; /* mapped; the padding follows them */
    size_t chunk_count;
    size_t bytes, resident_bytes;
};

/* Maps an image, which takes no RAM yet. False: the address space has no room. */
bool image_open(size_t padding_bytes, struct image *ret);
/* Makes this percentage of it resident. */
void image_grow(struct image *image, uint32_t percent);
/* Moves the contents of all GPU memory into it. */
void image_save(struct image *image);
/* Writes them back. `corrupt` flips a bit in each chunk. */
void image_load(struct image *image, bool corrupt);
void image_close(struct image *image);

#endif
