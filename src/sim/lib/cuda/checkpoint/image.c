#include "sim/lib/cuda/checkpoint/image.h"

#include <string.h>
#include <sys/mman.h>

#include "sim/lib/cuda/memory/virtual_memory.h"

struct walk {
    size_t allocation, physical;
};

static struct contents *next_contents(struct walk *w)
{
    struct allocation *a = object_next(&allocation_type, &w->allocation);
    return a ? &a->contents : physical_memory_next_contents(&w->physical);
}

bool image_open(size_t padding_bytes, struct image *ret)
{
    size_t count = 1; /* a mapping cannot be empty */
    struct walk w = {};
    for (const struct contents *c; (c = next_contents(&w));)
        count += c->chunks.count;
    size_t bytes = count * sizeof(struct saved_chunk) + padding_bytes;
    void *map = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (map == MAP_FAILED)
        return false;
    (void)madvise(map, bytes, MADV_DONTFORK); /* otherwise a child only wastes memory */
    *ret = (struct image){ .chunks = map, .bytes = bytes };
    return true;
}

void image_grow(struct image *image, uint32_t percent)
{
    size_t end = image->bytes * percent / 100;
    memset((char *)image->chunks + image->resident_bytes, 1, end - image->resident_bytes);
    image->resident_bytes = end;
}

void image_save(struct image *image)
{
    struct walk w = {};
    for (struct contents *c; (c = next_contents(&w));)
        image->chunk_count += contents_move_out(c, image->chunks + image->chunk_count);
}

void image_load(struct image *image, bool corrupt)
{
    for (struct saved_chunk *c = image->chunks; c < image->chunks + image->chunk_count; c++) {
        c->data[0] ^= corrupt;
        contents_write(c->owner, c->offset, c->data, sizeof c->data);
    }
}

void image_close(struct image *image)
{
    (void)munmap(image->chunks, image->bytes); /* our own mapping */
    *image = (struct image){};
}
