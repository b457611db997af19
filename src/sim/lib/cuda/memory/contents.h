/*
 * contents.h - the bytes of a piece of device memory, stored sparsely in the process.
 *
 * Memory reads as zeros until it is written. Callers store only writes of up to
 * CONTENTS_WRITE_MAX_BYTES and zero the destination of larger ones. The sizes, indices and scalars
 * that programs read back therefore survive, while a model's weights take no host memory.
 *
 * A zeroed struct is empty contents.
 */
#ifndef DIVVY_SIM_LIB_CUDA_MEMORY_CONTENTS_H
#define DIVVY_SIM_LIB_CUDA_MEMORY_CONTENTS_H

#include "base/map.h"

#define CONTENTS_WRITE_MAX_BYTES (UINT64_C(1) << 20)
#define CONTENTS_CHUNK_BYTES UINT64_C(16384)

struct contents {
    struct map chunks; /* by number */
};

void contents_done(struct contents *c);
void contents_read(const struct contents *c, uint64_t offset, void *ret, uint64_t bytes);
/* `data` of NULL writes zeros. */
void contents_write(struct contents *c, uint64_t offset, const void *data, uint64_t bytes);

/* A chunk outside its contents. contents_write puts it back. */
struct saved_chunk {
    struct contents *owner;
    uint64_t offset;
    unsigned char data[CONTENTS_CHUNK_BYTES];
};

/* Moves all c->chunks.count chunks to `ret`, and returns their number. `c` then reads as zeros. */
size_t contents_move_out(struct contents *c, struct saved_chunk *ret);

#endif
