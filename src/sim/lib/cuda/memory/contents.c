#include "sim/lib/cuda/memory/contents.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"

void contents_done(struct contents *c)
{
    void *chunk;
    for (size_t i = 0; (chunk = map_next(&c->chunks, &i));)
        free(chunk);
    map_done(&c->chunks);
}

/* The part of a range that is in its first chunk. */
static uint64_t first_part(uint64_t offset, uint64_t bytes)
{
    uint64_t room = CONTENTS_CHUNK_BYTES - offset % CONTENTS_CHUNK_BYTES;
    return bytes < room ? bytes : room;
}

void contents_read(const struct contents *c, uint64_t offset, void *ret, uint64_t bytes)
{
    for (uint64_t done = 0, part; done < bytes; done += part, offset += part) {
        const char *chunk = map_get(&c->chunks, offset / CONTENTS_CHUNK_BYTES);
        part = first_part(offset, bytes - done);
        if (chunk)
            memcpy((char *)ret + done, chunk + offset % CONTENTS_CHUNK_BYTES, part);
        else
            memset((char *)ret + done, 0, part);
    }
}

static void write_zeros(struct contents *c, uint64_t offset, uint64_t bytes)
{
    for (uint64_t part; bytes && c->chunks.count; bytes -= part, offset += part) {
        char *chunk = map_get(&c->chunks, offset / CONTENTS_CHUNK_BYTES);
        part = first_part(offset, bytes);
        if (chunk && part == CONTENTS_CHUNK_BYTES)
            free(map_remove(&c->chunks, offset / CONTENTS_CHUNK_BYTES));
        else if (chunk)
            memset(chunk + offset % CONTENTS_CHUNK_BYTES, 0, part);
    }
}

void contents_write(struct contents *c, uint64_t offset, const void *data, uint64_t bytes)
{
    if (!data) {
        write_zeros(c, offset, bytes);
        return;
    }
    for (uint64_t done = 0, part; done < bytes; done += part, offset += part) {
        char *chunk = map_get(&c->chunks, offset / CONTENTS_CHUNK_BYTES);
        part = first_part(offset, bytes - done);
        if (!chunk) {
            chunk = mem_new(CONTENTS_CHUNK_BYTES);
            map_put(&c->chunks, offset / CONTENTS_CHUNK_BYTES, chunk);
        }
        memcpy(chunk + offset % CONTENTS_CHUNK_BYTES, (const char *)data + done, part);
    }
}

size_t contents_move_out(struct contents *c, struct saved_chunk *ret)
{
    size_t count = 0;
    for (size_t i = 0; i < c->chunks.alloc; i++) {
        const struct map_entry *chunk = &c->chunks.entries[i];
        if (!chunk->value)
            continue;
        ret[count].owner = c;
        ret[count].offset = chunk->key * CONTENTS_CHUNK_BYTES;
        memcpy(ret[count++].data, chunk->value, CONTENTS_CHUNK_BYTES);
    }
    contents_done(c);
    *c = (struct contents){};
    return count;
}
